/** Tests `pulumi-mke restore` when one of the old controllers is still running. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { pulumiMke } from "../../cli/command";
import { assertBlank, assertCluster, clusterSnapshot, eventually } from "./checks";
import { clusterProgram, type Layout } from "./from-blank";
import { kubectl, listEtcdMembers, peerUrlOf, readClusterId, readyNodes } from "./inspect";
import { describeOnBlankLab, folderOfSuite, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, c3, c4, destroyMachine, type Machine, runOn, w1 } from "./machines";
import { confirmingNewMachines } from "../support/new-machines";

const CLI = join(__dirname, "../../../cli/main.js");
/** Lists the etcd databases that a restore has preserved from the old controller on this machine. */
const LIST_PRESERVED_DATABASES = "ls /var/lib/pulumi-mke/preserved/*-etcd-*/member/snap/db";

describeOnBlankLab("restoring an archive of `k0s backup` while a controller survives", [c1, c2, c3], (lab) => {
    const folder = folderOfSuite("lab-restore");
    const archive = join(folder, "backup.tar.gz");
    let clusterId: string;

    async function up(controllers: Layout["controllers"]): Promise<void> {
        const layout = { controllers, workers: [w1], nodeLocal: true };
        await lab().placeImage(...controllers, w1);
        const k0s = k0sUnderTest();
        await lab().engine.up(clusterProgram(layout, k0s, { backup: { skip: true } }), { refresh: true });
        await assertCluster(layout);
    }

    /** `gone` are the destroyed controllers. The argument `-` reads the hosts from the stack's state on stdin. */
    function restoreArgs(target: Machine, gone: readonly Machine[]): string[] {
        const flags = gone.flatMap(({ address }) => ["--gone", address]);
        return ["restore", "-", "--from", archive, "--on", target.address, ...flags, "--confirm", clusterId];
    }

    async function restore(args: readonly string[]) {
        const result = await pulumiMke(args, JSON.stringify(await lab().engine.state()));
        console.log(result.stdout + result.stderr);
        return result;
    }

    /** Runs the CLI, and kills it with SIGKILL shortly after it logs the start of the named step. */
    async function killDuring(stage: string, args: readonly string[]): Promise<void> {
        const child = spawn(process.execPath, [CLI, ...args], { env: { ...process.env, PULUMI_MKE_LOG: "debug" } });
        let output = "";
        for (const stream of [child.stdout, child.stderr])
            stream.on("data", (chunk: Buffer) => {
                output += chunk.toString();
                if (output.includes(`: ${stage} …\n`)) setTimeout(() => child.kill("SIGKILL"), 200);
            });
        child.stdin.end(JSON.stringify(await lab().engine.state()));
        await once(child, "close");
        console.log(output);
        assert.equal(child.signalCode, "SIGKILL", `the restore ended before "${stage}"`);
    }

    async function assertRestoredOn(target: Machine): Promise<void> {
        const peers = (await listEtcdMembers(target)).map(({ peer }) => peer);
        assert.deepEqual(peers, [peerUrlOf(target)]);
        assert.equal(await kubectl(target, "get secrets -o name"), "secret/before\n");
        await eventually(120, async () => assert.deepEqual(await readyNodes(target), [target.name, w1.name]));
    }

    it("refuses to restore while etcd has quorum", async () => {
        await up([c1, c2, c3]);
        clusterId = await readClusterId(c1);
        await kubectl(c1, "create secret generic before --from-literal=word=kept");
        const encoded = await runOn(c2, "k0s backup --save-path /root >&2 && base64 /root/k0s_backup_*.tar.gz");
        writeFileSync(archive, Buffer.from(encoded, "base64"), { mode: 0o600 });
        await kubectl(c1, "create secret generic after --from-literal=word=lost");

        const before = await clusterSnapshot(c1, [c1, c2, c3, w1]);
        const { code, stderr } = await restore(restoreArgs(c1, []));
        assert.notEqual(code, 0);
        assert.match(stderr, /etcd has quorum on/);
        assert.deepEqual(await clusterSnapshot(c1, [c1, c2, c3, w1]), before);
    });

    it("resumes on the survivor after each kill, and keeps its etcd data", async () => {
        for (const machine of [c2, c3]) await destroyMachine(machine);
        const args = restoreArgs(c1, [c2, c3]);
        const stages = ["resetting", "restoring the backup", "deleting stale objects", "redirecting the worker"];
        for (const stage of stages) await killDuring(stage, args);
        assert.equal((await restore(args)).code, 0);
        await assertRestoredOn(c1);
        assert.equal((await runOn(c1, LIST_PRESERVED_DATABASES)).trim().split("\n").length, 1);
    });

    it("adds a controller with one up --refresh after the restore", async () => {
        await bootMachine(c2);
        await confirmingNewMachines([c2], () => up([c1, c2]));
    });

    it("fences the survivor when it restores on a new machine", async () => {
        await destroyMachine(c1);
        await bootMachine(c4);
        await lab().placeImage(c4);
        assert.equal((await restore(restoreArgs(c4, [c1, c3]))).code, 0);
        await assertRestoredOn(c4);
        assert.match(await runOn(c2, LIST_PRESERVED_DATABASES), /snap\/db\n$/);
        await assertBlank([c2]);
        await up([c2, c4]);
    });
});
