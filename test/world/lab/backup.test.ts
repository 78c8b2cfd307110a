import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MkeControllerNode } from "pulumi-mke";
import { pulumiMke } from "../../cli/command";
import { openWithAge } from "../support/age";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { temporaryFolder } from "../support/program";
import { answers, ENCRYPTION, encryptSecretsOf, until } from "./encryption";
import { membersSeenFrom, readyNodes } from "./inspect";
import { bootMachine, destroyLab, labKey, type Machine, on, startFirstController } from "./machines";

const NETWORK = (process.env["LAB_GATEWAY"] ?? "10.77.0.1").replace(/\d+$/, "");
const b1: Machine = { name: "b1", address: `${NETWORK}31` };
const b2: Machine = { name: "b2", address: `${NETWORK}32` };

const FLAGS = [
    "--ignore-pre-flight-checks=true",
    "--profile=lab",
    "--disable-components=konnectivity-server,coredns,kube-proxy,network-provider,metrics-server,helm,update-prober,windows-node",
];
const PASSPHRASE = "four words, one lab, no secret";

const pulumi = findPulumi();
const binary = process.env["K0S_BINARY"];
if (binary === undefined) {
    console.log("lab: backups skipped, K0S_BINARY does not name a k0s binary");
} else if (pulumi === undefined) {
    console.log("lab: backups skipped, there is no Pulumi CLI on PATH or in ~/.pulumi");
} else {
    describeBackups(pulumi, binary);
}

function describeBackups(cli: string, k0s: string): void {
    describe("a backup of a real k0s, made by a join", function () {
        this.timeout("15m");
        this.bail(true);
        const folder = temporaryFolder("lab-backups");
        const directory = join(folder.path, "backups");
        let engine: Engine;
        let privateKey: string;

        before(async () => {
            await destroyLab();
            for (const machine of [b1, b2]) await bootMachine(machine);
            await startFirstController(b1);
            await encryptSecretsOf(b1, [b2]);
            await on(b1, "k0s kubectl create secret generic made-before --from-literal=word=kept");
            privateKey = await labKey();
            engine = await Engine.start(cli, { name: "backup", show: (text) => process.stdout.write(text) });
        });

        after(async () => {
            Reflect.deleteProperty(process.env, "PULUMI_MKE_BACKUP_PASSPHRASE");
            await engine.close();
            await destroyLab();
            folder.remove();
        });

        it("lies where Pulumi ran, before and after, and nowhere else", async () => {
            await engine.up(() => {
                const connection = { user: "root", privateKey };
                new MkeControllerNode("b2", {
                    cluster: { controllers: [{ host: b1.address, connection }] },
                    host: b2.address,
                    connection,
                    installFlags: FLAGS,
                    preflight: { cgroupV2: false, minDiskMiB: false as const },
                    backup: { directory, passphrase: PASSPHRASE },
                });
                return Promise.resolve();
            });
            assert.equal((await membersSeenFrom(b1)).length, 2);
            const [before = "", after = "", ...others] = readdirSync(directory).sort();
            console.log(`  ${before}\n  ${after}`);
            assert.match(before, /^\d{8}T\d{6}Z-b2-add\.tar\.gz\.age$/);
            assert.match(after, /^post_\d{8}T\d{6}Z-b2-add\.tar\.gz\.age$/);
            assert.deepEqual(others, []);
            for (const name of [before, after]) assert.equal(statSync(join(directory, name)).mode & 0o777, 0o600);
            assert.equal(await on(b1, "ls -A /var/lib/pulumi-mke/backups"), "");
            assert.ok(!engine.output.join("").includes(PASSPHRASE));
            assert.ok(!(await engine.stateFiles()).includes(PASSPHRASE));
        });

        it("restores the cluster on a fresh machine of the same address, with what its k0s.yaml refers to", async () => {
            const [name = ""] = readdirSync(directory).sort();
            const { skipped } = await openWithAge(join(directory, name), PASSPHRASE);
            if (skipped !== undefined) console.log(`  not opened with the age tool: ${skipped}`);

            await destroyLab();
            await bootMachine(b1);
            const hosts = join(folder.path, "hosts.yaml");
            writeFileSync(join(folder.path, "key"), await labKey(), { mode: 0o600 });
            const preflight = { cgroupV2: false, minDiskMiB: false };
            const controllers = [{ host: b1.address, installFlags: ["--ignore-pre-flight-checks=true"], preflight }];
            writeFileSync(hosts, JSON.stringify({ connection: { user: "root", keyPath: "key" }, controllers }));
            const args = ["restore", hosts, "--from", join(directory, name), "--on", b1.address, "--k0s-binary", k0s];
            process.env["PULUMI_MKE_BACKUP_PASSPHRASE"] = PASSPHRASE;
            const plan = await pulumiMke(args);
            const [, id = assert.fail(plan.stderr)] = /--confirm (\S+)/.exec(plan.stdout) ?? [];
            const { code, stderr } = await pulumiMke([...args, "--confirm", id]);
            assert.equal(code, 0, stderr);
            await answers(b1);

            const secret = await on(b1, "k0s kubectl get secret made-before -o jsonpath='{.data.word}' | base64 -d");
            assert.equal(secret, "kept");
            assert.deepEqual(
                (await membersSeenFrom(b1)).map((member) => member.name),
                ["b1"],
            );
            assert.equal((await on(b1, `stat -c '%a %U' ${ENCRYPTION}`)).trim(), "640 kube-apiserver");
            await until(async () => (await readyNodes(b1)).join() === "b1");
        });
    });
}
