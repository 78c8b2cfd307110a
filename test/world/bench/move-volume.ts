/** Compares the host operations of a volume's move with `tar | ssh tar`, over a real sshd. Both hosts are this machine. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { HostVolumes } from "../../../provider/adapters/host/host-volumes";
import type { CopyPass } from "../../../provider/adapters/host/volume-copier";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import { describeMissing } from "../support/prerequisites";
import { TestSshd } from "../support/sshd";
import { type Figure, maximum, median, notMeasured, ratio } from "./figures";
import { repeat, secondsOf } from "./measure";
import { withTempFolder } from "./setup";

const SSH = "ssh -q -F none -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oIdentitiesOnly=yes -i key";
const GOAL = { maxRatio: 1.5, unit: "s" };

type Sample = Record<"tar" | "copy" | "whole" | "downtime" | "checksum" | "memoryMiB", number>;

/** `scale` shrinks the volumes, for a quick run. */
export async function benchMoveVolume(runs: number, scale: number): Promise<Figure[]> {
    const missing = describeMissing("sshd", "root");
    if (missing !== undefined) return notMeasured("moving a volume", `sshd and root; ${missing}`);
    const sshd = await TestSshd.start({ config: ["ListenAddress 127.0.0.2"] });
    try {
        const quarter = await measure(sshd, 1, { files: 2, bytes: 2 ** 28 * scale });
        const large = await measure(sshd, runs, { files: 8, bytes: 2 ** 28 * scale });
        const small = await measure(sshd, runs, { files: 100_000 * scale, bytes: 4096 });
        const [size, count] = [`${2048 * scale} MiB`, `${100_000 * scale} files`];
        const againstTar = (name: string, samples: readonly Sample[], field: keyof Sample): Figure =>
            ratio(name, median(samples, field), median(samples, "tar"), { ...GOAL, baselineName: "tar over ssh" });
        return [
            againstTar(`copy ${size}`, large, "copy"),
            againstTar(`copy and verify ${size}`, large, "whole"),
            againstTar(`copy ${count}`, small, "copy"),
            againstTar(`copy and verify ${count}`, small, "whole"),
            ratio(`downtime for an unchanged ${size}`, median(large, "downtime"), median(large, "checksum"), {
                ...GOAL,
                baselineName: "openssl dgst",
            }),
            ratio(`memory for ${size}`, maximum(large, "memoryMiB"), maximum(quarter, "memoryMiB"), {
                maxRatio: 1.25,
                unit: "MiB",
                baselineName: "a quarter of it",
            }),
        ];
    } finally {
        closeAll();
        sshd.stop();
    }
}

function measure(
    sshd: TestSshd,
    runs: number,
    { files, bytes }: { readonly files: number; readonly bytes: number },
): Promise<Sample[]> {
    const connect = (address: string): HostVolumes =>
        openHost(address, sshd.connection()).bindToMachine({ machineId: "" }).volumes;
    const [source, target] = [connect("127.0.0.1"), connect("127.0.0.2")];
    return withTempFolder(async (folder) => {
        const shell = (script: string) =>
            promisify(execFile)("bash", ["-eo", "pipefail", "-c", script], { cwd: folder });
        writeFileSync(join(folder, "key"), sshd.key(), { mode: 0o600 });
        await shell(`mkdir from; head -c ${files * bytes} /dev/urandom | split -a 5 -b ${bytes} - from/; sync -f .`);
        let round = 0;
        // Nothing is deleted between the rounds, because ext4 is slow to allocate inodes that were freed recently.
        return repeat(runs, async () => {
            round += 1;
            const from = { path: join(folder, "from"), claimUid: String(round) };
            const to = { ...from, path: join(folder, `to-${round}`) };
            const deadline = Deadline.afterSeconds(3600);
            const watch = { onBytes: () => undefined, signal: new AbortController().signal };
            const runPass = (pass: CopyPass) => source.copyTo(target, { from, to, pass }, watch, deadline);
            // Both copies are timed until they are on disk.
            const unpack = `mkdir ${to.path}-tar && tar -C ${to.path}-tar -x`;
            const tar = await secondsOf(() =>
                shell(`tar -C from -c . | ${SSH} -p ${sshd.port} root@127.0.0.2 '${unpack}'; sync -f .`),
            );
            let memoryMiB = 0;
            const sampler = setInterval(
                () => (memoryMiB = Math.max(memoryMiB, process.memoryUsage.rss() / 2 ** 20)),
                50,
            ).unref();
            const copy = await secondsOf(async () => {
                await target.apply("reserve", to, deadline);
                await runPass("live");
                await shell("sync -f .");
            });
            const indexing = await secondsOf(() => target.apply("checksum", to, deadline));
            const downtime = await secondsOf(() => runPass("final").then(() => runPass("confirm")));
            clearInterval(sampler);
            const checksum = await secondsOf(() =>
                shell("find from -type f -exec openssl dgst -sha256 {} + >/dev/null"),
            );
            return { tar, copy, whole: copy + indexing + downtime, downtime, checksum, memoryMiB };
        });
    });
}
