import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Host } from "../../../provider/adapters/host";
import { machineIdentityOf } from "../../../provider/adapters/host/machine-guard";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import { copyFromHelper } from "../../../provider/cluster/copy-from-helper";
import { whyNot } from "../support/real-parts";
import { TestSshd } from "../support/sshd";
import type { Figure } from "./table";

const run = promisify(execFile);

const HOSTS = 10;
const MIB = 32;
/** Of which the best counts, on either side. */
const ROUNDS = 2;
/** Of scp's speed. */
const GOAL = 0.8;

const PATHS = { dataDir: "/var/lib/k0s", k0sPath: "/usr/local/bin/k0s" };

/** A program goes from one host to ten others through us, and from a file of this machine by ten scp at once: all over real sshd. */
export async function copyProgram(): Promise<Figure[]> {
    const missing = whyNot("sshd", "root");
    if (missing !== undefined) {
        console.log(`copying k0s is not measured: ${missing}`);
        return [];
    }
    const folder = mkdtempSync(join(tmpdir(), "mke-bench-"));
    // The first one is the helper. Each is this machine, under an address and with a folder of its own.
    const hosts = Array.from({ length: HOSTS + 1 }, (_, index) => `127.0.0.${index + 1}`);
    const sshd = await TestSshd.start({
        config: [
            "MaxStartups 100",
            "Subsystem sftp internal-sftp",
            ...hosts.slice(1).map((at) => `ListenAddress ${at}`),
        ],
    });
    try {
        const source = join(folder, "k0s");
        writeFileSync(source, randomBytes(MIB * 1024 * 1024));
        writeFileSync(join(folder, "key"), sshd.key(), { mode: 0o600 });
        for (const host of hosts) mkdirSync(join(folder, host));
        const [helper, ...targets] = await Promise.all(hosts.map((host) => boundHost(host, sshd)));
        if (helper === undefined) throw new Error("there is no helper");
        const own: number[] = [];
        const scp: number[] = [];
        let reads = 0;
        const counted = Object.assign(Object.create(helper) as Host, {
            openFile: (...request: Parameters<Host["openFile"]>) => {
                reads += 1;
                return helper.openFile(...request);
            },
        });
        for (let round = 0; round < ROUNDS; round += 1) {
            own.push(await secondsOf(targets, (target) => copy(counted, source, target, folder)));
            scp.push(await secondsOf(targets, ({ address }) => copyByScp(source, address, folder, sshd.port)));
        }
        const [seconds, reference] = [Math.min(...own), Math.min(...scp)];
        const speed = reference / seconds;
        return [
            {
                what: `copy k0s (${MIB} MiB) to ${HOSTS} hosts`,
                measured: `${seconds.toFixed(1)} s = ${(speed * 100).toFixed(0)} %, ${reads / ROUNDS} read of the helper`,
                reference: `${HOSTS} scp at once: ${reference.toFixed(1)} s`,
                goal: `≥ ${GOAL * 100} %, 1 read`,
                met: speed >= GOAL && reads === ROUNDS,
            },
        ];
    } finally {
        closeAll();
        sshd.stop();
        rmSync(folder, { recursive: true });
    }
}

async function boundHost(address: string, sshd: TestSshd): Promise<Host> {
    const host = openHost(address, sshd.connection());
    return host.bindToMachine(machineIdentityOf(await host.probe(PATHS, Deadline.afterSeconds(60))));
}

function copy(helper: Host, source: string, target: Host, folder: string): Promise<void> {
    const deadline = Deadline.afterSeconds(600);
    return copyFromHelper(helper, source, { stage: "copying", deadline }, ({ content, size, sha256 = "" }) =>
        target.putExecutable(join(folder, target.address, "k0s"), content, { size, sha256 }, deadline),
    );
}

async function copyByScp(source: string, address: string, folder: string, port: number): Promise<void> {
    const options = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "IdentitiesOnly=yes"];
    const login = [
        "-q",
        "-F",
        "none",
        "-P",
        String(port),
        "-i",
        join(folder, "key"),
        ...options.flatMap((one) => ["-o", one]),
    ];
    await run("scp", [...login, source, `root@${address}:${join(folder, address, "scp")}`]);
}

async function secondsOf(targets: readonly Host[], work: (target: Host) => Promise<void>): Promise<number> {
    const began = performance.now();
    await Promise.all(targets.map(work));
    return (performance.now() - began) / 1000;
}
