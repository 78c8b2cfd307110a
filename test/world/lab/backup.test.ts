/** Tests that a join takes encrypted backups, and that such a backup restores the cluster. */
import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "mocha";
import { MkeControllerNode } from "pulumi-mke";
import { pulumiMke } from "../../cli/command";
import { decryptWithAge } from "../support/age";
import { Engine } from "../support/engine";
import { eventually } from "./checks";
import { enableEncryption, ENCRYPTION_CONFIG, waitForApi } from "./encryption";
import { kubectl, listEtcdMembers, readyNodes } from "./inspect";
import { describeWithoutLab, folderOfSuite, k0sUnderTest } from "./lab";
import { bootMachine, CONTROLLER_FLAGS, destroyLab, labKey, machineAt, runOn, startFirstController } from "./machines";

const b1 = machineAt("b1", 31);
const b2 = machineAt("b2", 32);
const PASSPHRASE = "four words, one lab, no secret";

describeWithoutLab("backups of a real cluster", (cli) => {
    const k0s = k0sUnderTest().localPath;
    const folder = folderOfSuite("lab-backups");
    const directory = join(folder, "backups");
    let engine: Engine;

    before(async () => {
        for (const machine of [b1, b2]) await bootMachine(machine);
        await startFirstController(b1);
        await enableEncryption(b1, [b2]);
        await kubectl(b1, "create secret generic made-before --from-literal=word=kept");
        engine = await Engine.start(cli, { name: "backup", show: (text) => process.stdout.write(text) });
    });

    after(async () => {
        Reflect.deleteProperty(process.env, "PULUMI_MKE_BACKUP_PASSPHRASE");
        await engine.close();
    });

    it("stores a backup before and after a join, only on the machine that runs Pulumi", async () => {
        const connection = { user: "root", privateKey: await labKey() };
        await engine.up(async () => {
            new MkeControllerNode("b2", {
                cluster: { controllers: [{ host: b1.address, connection }] },
                host: b2.address,
                connection,
                installFlags: CONTROLLER_FLAGS,
                preflight: { cgroupV2: false, minDiskMiB: false },
                backup: { directory, passphrase: PASSPHRASE },
            });
        });
        assert.equal((await listEtcdMembers(b1)).length, 2);
        const [before = "", after = "", ...others] = readdirSync(directory).sort();
        console.log(`  ${before}\n  ${after}`);
        assert.match(before, /^\d{8}T\d{6}Z-b2-add\.tar\.gz\.age$/);
        assert.match(after, /^post_\d{8}T\d{6}Z-b2-add\.tar\.gz\.age$/);
        assert.deepEqual(others, []);
        for (const name of [before, after]) assert.equal(statSync(join(directory, name)).mode & 0o777, 0o600);
        assert.equal(await runOn(b1, "ls -A /var/lib/pulumi-mke/backups"), "");
        assert.ok(!engine.output.join("").includes(PASSPHRASE));
        assert.ok(!(await engine.stateFiles()).includes(PASSPHRASE));
    });

    it("restores the cluster and the files that k0s.yaml refers to on a new machine at the same address", async () => {
        const [name = ""] = readdirSync(directory).sort();
        const { skipped } = await decryptWithAge(join(directory, name), PASSPHRASE);
        if (skipped !== undefined) console.log(`  not opened with the age tool: ${skipped}`);

        await destroyLab();
        await bootMachine(b1);
        const hosts = join(folder, "hosts.yaml");
        writeFileSync(join(folder, "key"), await labKey(), { mode: 0o600 });
        const preflight = { cgroupV2: false, minDiskMiB: false };
        const controllers = [{ host: b1.address, installFlags: ["--ignore-pre-flight-checks=true"], preflight }];
        writeFileSync(hosts, JSON.stringify({ connection: { user: "root", keyPath: "key" }, controllers }));
        const args = ["restore", hosts, "--from", join(directory, name), "--on", b1.address, "--k0s-binary", k0s];
        process.env["PULUMI_MKE_BACKUP_PASSPHRASE"] = PASSPHRASE;
        // Without --confirm, the command only prints its plan.
        const plan = await pulumiMke(args);
        const [, clusterId = assert.fail(plan.stderr)] = /--confirm (\S+)/.exec(plan.stdout) ?? [];
        const { code, stderr } = await pulumiMke([...args, "--confirm", clusterId]);
        assert.equal(code, 0, stderr);
        await waitForApi(b1);

        const secret = await kubectl(b1, "get secret made-before -o jsonpath='{.data.word}' | base64 -d");
        assert.equal(secret, "kept");
        const members = (await listEtcdMembers(b1)).map((member) => member.name);
        assert.deepEqual(members, ["b1"]);
        assert.equal((await runOn(b1, `stat -c '%a %U' ${ENCRYPTION_CONFIG}`)).trim(), "640 kube-apiserver");
        await eventually(120, async () => assert.deepEqual(await readyNodes(b1), ["b1"]));
    });
});
