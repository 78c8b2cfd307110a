/** Compares copying a k0s binary from one host to ten others with ten parallel runs of `scp`, over a real sshd. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Host } from "../../../provider/adapters/host";
import { machineIdentityOf } from "../../../provider/adapters/host/machine-guard";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import { copyFromHelper, type HelperFile } from "../../../provider/cluster/copy-from-helper";
import { describeMissing } from "../support/prerequisites";
import { TestSshd } from "../support/sshd";
import { type Figure, minimum, notMeasured } from "./figures";
import { repeat, secondsOf } from "./measure";
import { withTempFolder } from "./setup";

const TARGETS = 10;
const BINARY_MIB = 32;
/** The fastest round counts, for the provider and for `scp`. */
const ROUNDS = 2;
/** The lowest acceptable fraction of the speed of `scp`. */
const MIN_SPEED = 0.8;

/** Every host is this machine, with its own loopback address and folder. The first host has the binary. */
const ADDRESSES = Array.from({ length: TARGETS + 1 }, (_, index) => `127.0.0.${index + 1}`);
const K0S_PATHS = { dataDir: "/var/lib/k0s", k0sPath: "/usr/local/bin/k0s" };
const SSH_OPTIONS = ["-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null", "-oIdentitiesOnly=yes"];

export async function benchCopyBinary(): Promise<Figure[]> {
    const missing = describeMissing("sshd", "root");
    if (missing !== undefined) return notMeasured("copying k0s", `sshd and root; ${missing}`);
    const listenAddresses = ADDRESSES.slice(1).map((address) => `ListenAddress ${address}`);
    const config = ["MaxStartups 100", "Subsystem sftp internal-sftp", ...listenAddresses];
    const sshd = await TestSshd.start({ config });
    try {
        return [await withTempFolder((folder) => compareWithScp(sshd, folder))];
    } finally {
        closeAll();
        sshd.stop();
    }
}

async function compareWithScp(sshd: TestSshd, folder: string): Promise<Figure> {
    const [binary, keyFile] = [join(folder, "k0s"), join(folder, "key")];
    writeFileSync(binary, randomBytes(BINARY_MIB * 1024 * 1024));
    writeFileSync(keyFile, sshd.key(), { mode: 0o600 });
    for (const address of ADDRESSES) mkdirSync(join(folder, address));
    const [source, ...targets] = await Promise.all(ADDRESSES.map((address) => connect(address, sshd)));
    assert.ok(source, "there is no source host");

    // The provider must read the binary from the source only once for all targets.
    let reads = 0;
    const openFile = source.openFile.bind(source);
    source.openFile = (...request) => {
        reads += 1;
        return openFile(...request);
    };
    // The provider calls the source the "helper": an existing controller from which new nodes get their binary.
    const copyWithProvider = (target: Host) => {
        const deadline = Deadline.afterSeconds(600);
        const upload = ({ content, size, sha256 = "" }: HelperFile) =>
            target.putExecutable(join(folder, target.address, "k0s"), content, { size, sha256 }, deadline);
        return copyFromHelper(source, binary, { stage: "copying", deadline }, upload);
    };
    const scpFlags = ["-q", "-F", "none", "-P", String(sshd.port), "-i", keyFile, ...SSH_OPTIONS];
    const copyWithScp = ({ address }: Host) =>
        promisify(execFile)("scp", [...scpFlags, binary, `root@${address}:${join(folder, address, "scp")}`]);

    const rounds = await repeat(ROUNDS, async () => ({
        provider: await secondsOf(() => Promise.all(targets.map(copyWithProvider))),
        scp: await secondsOf(() => Promise.all(targets.map(copyWithScp))),
    }));
    const [providerSeconds, scpSeconds] = [minimum(rounds, "provider"), minimum(rounds, "scp")];
    const speed = scpSeconds / providerSeconds;
    return {
        name: `copy k0s (${BINARY_MIB} MiB) to ${TARGETS} hosts`,
        measured: `${providerSeconds.toFixed(1)} s = ${(speed * 100).toFixed(0)} %, ${reads / ROUNDS} read of the source`,
        baseline: `${TARGETS} scp at once: ${scpSeconds.toFixed(1)} s`,
        goal: `≥ ${MIN_SPEED * 100} %, 1 read`,
        isMet: speed >= MIN_SPEED && reads === ROUNDS,
    };
}

async function connect(address: string, sshd: TestSshd): Promise<Host> {
    const host = openHost(address, sshd.connection());
    return host.bindToMachine(machineIdentityOf(await host.probe(K0S_PATHS, Deadline.afterSeconds(60))));
}
