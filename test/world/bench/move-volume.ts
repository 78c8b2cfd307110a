/** Compares the host operations of a volume's move with tar and rsync, over a real sshd. Both hosts are this machine. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { HostVolumes } from "../../../provider/adapters/host/host-volumes";
import type { CopyAction, CopyPass } from "../../../provider/adapters/host/volume-copier";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import type { VolumeDirectory } from "../../../provider/model/drains/volume-moves";
import { describeMissing } from "../support/prerequisites";
import { TestSshd } from "../support/sshd";
import { type Figure, maximum, median, notMeasured, ratio } from "./figures";
import { repeat, secondsOf } from "./measure";
import { withTempFolder } from "./setup";

const SSH = "ssh -q -F none -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oIdentitiesOnly=yes -i key";
const GOAL = { maxRatio: 1.5, unit: "s" };

type Sample = Record<"tar" | "verifiedTar" | "copy" | "whole" | "downtime" | "checksum" | "memoryMiB", number>;

/** `to` names the directory of a copy. */
interface Hosts {
    readonly ssh: string;
    readonly shell: (script: string) => Promise<unknown>;
    readonly apply: (action: CopyAction, to: string) => Promise<void>;
    /** Returns the number of bytes sent. */
    readonly runPass: (pass: CopyPass, to: string) => Promise<number>;
}

/** `scale` shrinks the volumes, for a quick run. */
export async function benchMoveVolume(runs: number, scale: number): Promise<Figure[]> {
    const missing = describeMissing("sshd", "root", "rsync");
    if (missing !== undefined) return notMeasured("moving a volume", `sshd, root and rsync; ${missing}`);
    const sshd = await TestSshd.start({ config: ["ListenAddress 127.0.0.2"] });
    try {
        const quarter = await measure(sshd, 1, { files: 2, bytes: 2 ** 28 * scale });
        const large = await measure(sshd, runs, { files: 8, bytes: 2 ** 28 * scale });
        const small = await measure(sshd, runs, { files: 100_000 * scale, bytes: 4096 });
        const [size, count] = [`${2048 * scale} MiB`, `${100_000 * scale} files`];
        const againstTar = (name: string, samples: readonly Sample[], field: keyof Sample): Figure =>
            ratio(name, median(samples, field), median(samples, "tar"), { ...GOAL, baselineName: "tar over ssh" });
        const verifiedCopy = (name: string, samples: readonly Sample[]): Figure[] => [
            ratio(name, median(samples, "whole"), median(samples, "verifiedTar"), {
                ...GOAL,
                baselineName: "tar over ssh, and openssl dgst on each host",
            }),
            { ...againstTar(name, samples, "whole"), goal: "none", isMet: true },
        ];
        return [
            againstTar(`copy ${size}`, large, "copy"),
            ...verifiedCopy(`copy and verify ${size}`, large),
            againstTar(`copy ${count}`, small, "copy"),
            ...verifiedCopy(`copy and verify ${count}`, small),
            ratio(`downtime for an unchanged ${size}`, median(large, "downtime"), median(large, "checksum"), {
                ...GOAL,
                baselineName: "openssl dgst",
            }),
            ratio(`memory for ${size}`, maximum(large, "memoryMiB"), maximum(quarter, "memoryMiB"), {
                maxRatio: 1.25,
                unit: "MiB",
                baselineName: "a quarter of it",
            }),
            ...(await withHosts(sshd, (hosts) => measureChanges(hosts, runs, scale))),
            await measureDirectories(sshd, runs, 400_000 * scale),
            await measureHoles(sshd, runs),
        ];
    } finally {
        closeAll();
        sshd.stop();
    }
}

/** Runs `work` in a temporary folder, in which it must create the volume `from`. */
function withHosts<Result>(sshd: TestSshd, work: (hosts: Hosts) => Promise<Result>): Promise<Result> {
    const connect = (address: string): HostVolumes =>
        openHost(address, sshd.connection()).bindToMachine({ machineId: "" }).volumes;
    const [source, target] = [connect("127.0.0.1"), connect("127.0.0.2")];
    const deadline = Deadline.afterSeconds(4 * 3600);
    const { signal } = new AbortController();
    return withTempFolder((folder) => {
        const directory = (name: string): VolumeDirectory => ({ path: join(folder, name), claimUid: name });
        writeFileSync(join(folder, "key"), sshd.key(), { mode: 0o600 });
        return work({
            ssh: `${SSH} -p ${sshd.port}`,
            shell: (script) => promisify(execFile)("bash", ["-eo", "pipefail", "-c", script], { cwd: folder }),
            apply: (action, to) => target.apply(action, directory(to), deadline),
            async runPass(pass, to) {
                let bytes = 0;
                const request = { from: directory("from"), to: directory(to), pass };
                await source.copyTo(target, request, { onBytes: (count) => (bytes += count), signal }, deadline);
                return bytes;
            },
        });
    });
}

async function copyFirst({ apply, runPass }: Hosts): Promise<void> {
    await apply("reserve", "to");
    await runPass("live", "to");
    await apply("checksum", "to");
}

/** A database: one large file with scattered writes of 8 KiB. */
async function measureChanges(hosts: Hosts, runs: number, scale: number): Promise<Figure[]> {
    const { ssh, shell, runPass } = hosts;
    const [mebibytes, writes] = [2048 * scale, Math.floor(200 * scale)];
    await shell(`mkdir from; head -c ${mebibytes}M /dev/urandom >from/db; cp -a from rsync`);
    await copyFirst(hosts);
    const samples = await repeat(runs, async () => {
        await shell(`shuf -i 0-${mebibytes * 128 - 1} -n ${writes} |
            xargs -I @ dd if=/dev/urandom of=from/db bs=8K seek=@ count=1 conv=notrunc status=none; sync -f .`);
        const rsync = await secondsOf(() =>
            shell(`rsync -a --inplace --checksum -e '${ssh}' from/ "root@127.0.0.2:$PWD/rsync/"; sync -f .`),
        );
        let sentMiB = 0;
        const pass = await secondsOf(async () => (sentMiB = (await runPass("final", "to")) / 2 ** 20));
        await shell("cmp from/db to/db");
        return { rsync, pass, sentMiB };
    });
    const name = `last pass after ${writes} writes to ${mebibytes} MiB`;
    return [
        ratio(`${name}: sent`, maximum(samples, "sentMiB"), mebibytes, {
            maxRatio: 0.05,
            unit: "MiB",
            baselineName: "the file",
        }),
        ratio(`${name}: time`, median(samples, "pass"), median(samples, "rsync"), {
            ...GOAL,
            baselineName: "rsync --inplace --checksum",
        }),
    ];
}

/** The seconds of a last pass over the unchanged volume that the script `fill` creates. */
function timeLastPass(sshd: TestSshd, runs: number, fill: string): Promise<number> {
    return withHosts(sshd, async (hosts) => {
        await hosts.shell(`mkdir from; ${fill}`);
        await copyFirst(hosts);
        const samples = await repeat(runs, async () => ({
            pass: await secondsOf(() => hosts.runPass("final", "to")),
        }));
        return median(samples, "pass");
    });
}

/** A thin disk image. */
async function measureHoles(sshd: TestSshd, runs: number): Promise<Figure> {
    const secondsFor = (size: string): Promise<number> =>
        timeLastPass(sshd, runs, `head -c 16M /dev/urandom >from/disk; truncate -s ${size} from/disk`);
    return ratio("last pass for 16 MiB in a sparse file of 2 GiB", await secondsFor("2G"), await secondsFor("16M"), {
        maxRatio: 3,
        unit: "s",
        baselineName: "a dense file of 16 MiB",
    });
}

/** Linear time gives a ratio of 4, and quadratic time one of 16. */
async function measureDirectories(sshd: TestSshd, runs: number, count: number): Promise<Figure> {
    const secondsFor = (directories: number): Promise<number> =>
        timeLastPass(sshd, runs, `seq -f from/object-%08g ${directories} | xargs mkdir`);
    const quarter = await secondsFor(count / 4);
    return ratio(`last pass for ${count} directories`, await secondsFor(count), quarter, {
        maxRatio: 6,
        unit: "s",
        baselineName: "a quarter of them",
    });
}

function measure(
    sshd: TestSshd,
    runs: number,
    { files, bytes }: { readonly files: number; readonly bytes: number },
): Promise<Sample[]> {
    return withHosts(sshd, async ({ ssh, shell, apply, runPass }) => {
        await shell(`mkdir from; head -c ${files * bytes} /dev/urandom | split -a 5 -b ${bytes} - from/; sync -f .`);
        let round = 0;
        // Nothing is deleted between the rounds, because ext4 is slow to allocate inodes that were freed recently.
        return repeat(runs, async () => {
            round += 1;
            const to = `to-${round}`;
            // Both copies are timed until they are on disk.
            const unpack = `mkdir $PWD/${to}-tar && tar -C $PWD/${to}-tar -x`;
            const tar = await secondsOf(() => shell(`tar -C from -c . | ${ssh} root@127.0.0.2 "${unpack}"; sync -f .`));
            let memoryMiB = 0;
            const sampler = setInterval(
                () => (memoryMiB = Math.max(memoryMiB, process.memoryUsage.rss() / 2 ** 20)),
                50,
            ).unref();
            const copy = await secondsOf(async () => {
                await apply("reserve", to);
                await runPass("live", to);
                await shell("sync -f .");
            });
            const indexing = await secondsOf(() => apply("checksum", to));
            const downtime = await secondsOf(() => runPass("final", to).then(() => runPass("confirm", to)));
            clearInterval(sampler);
            const timeChecksums = (directory: string): Promise<number> =>
                secondsOf(() => shell(`find ${directory} -type f -exec openssl dgst -sha256 {} + >/dev/null`));
            const checksum = await timeChecksums("from");
            const verifiedTar = tar + checksum + (await timeChecksums(`${to}-tar`));
            return { tar, verifiedTar, copy, whole: copy + indexing + downtime, downtime, checksum, memoryMiB };
        });
    });
}
