/** Measures the time and memory of a large restore. `LAB_DATABASE_MIB` sets the database size (default 1024). */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, describe, it } from "mocha";
import { enableEncryption } from "./encryption";
import { etcdctl, kubectl, readClusterId } from "./inspect";
import { folderOfSuite, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, destroyLab, labKey, type Machine, runOn, startFirstController } from "./machines";

const CLI = join(__dirname, "../../../cli/main.js");
const DATABASE_MIB = Number(process.env["LAB_DATABASE_MIB"] ?? 1024);
const MEMORY_LIMIT_MIB = 512;
/** A module for `node --import` that prints the peak memory of the process when it exits. */
const REPORT_MEMORY = `data:text/javascript,process.on("exit",()=>console.log("peak KiB",process.resourceUsage().maxRSS))`;

/** Creates an etcd CA with a custom name. k0s does not reissue certificates that such a CA has signed. */
const CREATE_CUSTOM_CA = `mkdir -p /var/lib/k0s/pki/etcd && cd /var/lib/k0s/pki/etcd &&
    openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /CN=custom-etcd-ca && chmod 644 ca.crt`;

/** Each transaction writes 1 MiB, as 128 values of 8,000 bytes that compress about five to one. */
const FILL_DATABASE = `for batch in $(seq ${DATABASE_MIB}); do
    { echo; head -c 192000 /dev/urandom | base64 -w 2000 | awk -v b="$batch" '{ print "put /filler/" b "/" NR " " $0 $0 $0 $0 }'; echo; echo; } |
        ${etcdctl("--command-timeout=60s txn")} >/dev/null || exit 1
done`;

describe(`a restore of a ${DATABASE_MIB} MiB database with a custom etcd CA, at a new address`, function () {
    this.timeout("20m");
    const folder = folderOfSuite("lab-large-restore");
    const backups = join(folder, "backups");
    after(destroyLab);

    function writeHostsFile({ address }: Machine): string {
        const path = join(folder, "hosts.yaml");
        const lenient = { preflight: { cgroupV2: false }, installFlags: ["--ignore-pre-flight-checks=true"] };
        const controllers = [{ host: address, ...lenient }];
        writeFileSync(path, JSON.stringify({ connection: { user: "root", keyPath: "key" }, controllers }));
        return path;
    }

    /** Runs the command in its own process, and returns its peak memory in MiB. */
    async function measureCli(...args: string[]): Promise<number> {
        const env = { ...process.env, PULUMI_MKE_BACKUP_PASSPHRASE: "four words, one lab, no secret" };
        const start = performance.now();
        const nodeArgs = ["--import", REPORT_MEMORY, CLI, ...args];
        const { stdout, stderr } = await promisify(execFile)(process.execPath, nodeArgs, { env });
        const peak = Math.round(Number(/peak KiB (\d+)/.exec(stdout)?.[1]) / 1024);
        console.log(`${stdout}${stderr}${args[0]}: ${Math.round((performance.now() - start) / 1000)} s, ${peak} MiB`);
        return peak;
    }

    it(`takes less than ${MEMORY_LIMIT_MIB} MiB of memory, and keeps all data`, async () => {
        await destroyLab();
        await bootMachine(c1);
        await runOn(c1, CREATE_CUSTOM_CA);
        await startFirstController(c1);
        await enableEncryption(c1);
        await kubectl(c1, "create secret generic before --from-literal=word=kept");
        await runOn(c1, FILL_DATABASE);
        const clusterId = await readClusterId(c1);
        writeFileSync(join(folder, "key"), await labKey(), { mode: 0o600 });
        await measureCli("backup", writeHostsFile(c1), "--to", backups);
        const archive = join(backups, readdirSync(backups)[0] ?? "");
        console.log(
            `archive: ${statSync(archive).size} bytes; ${await runOn(c1, "wc -c /var/lib/k0s/etcd/member/snap/db")}`,
        );

        await destroyLab();
        await bootMachine(c2);
        const target = ["--on", c2.address, "--gone", c1.address, "--k0s-binary", k0sUnderTest().localPath];
        const restoreFlags = ["--from", archive, ...target, "--confirm", clusterId];
        const peak = await measureCli("restore", writeHostsFile(c2), ...restoreFlags);
        assert.ok(peak < MEMORY_LIMIT_MIB, `${peak} MiB`);

        assert.equal(await kubectl(c2, "get secret before -o jsonpath='{.data.word}' | base64 -d"), "kept");
        const listed = await runOn(c2, etcdctl("get /filler/ --prefix --keys-only --limit=1 -w json"));
        const { count, header } = JSON.parse(listed) as { count: number; header: { revision: number } };
        assert.equal(count, 128 * DATABASE_MIB);
        // A restore advances etcd's revision by one billion, so that no resourceVersion is used twice.
        assert.ok(header.revision > 1e9, `the revision is ${header.revision}`);
        const printPeer = "openssl x509 -in /var/lib/k0s/pki/etcd/peer.crt -noout -issuer -ext subjectAltName";
        const certificate = await runOn(c2, printPeer);
        assert.ok(certificate.includes("custom-etcd-ca") && certificate.includes(c2.address), certificate);
    });
});
