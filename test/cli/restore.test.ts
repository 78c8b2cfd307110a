import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, describe, it } from "mocha";
import { readArchive } from "../../provider/adapters/backup/archive";
import { type TarEntry, packTarGz } from "../../provider/adapters/backup/tar";
import { buildRestoredFlags } from "../../provider/adapters/k0s/restored-flags";
import { encryptWithPassphrase } from "../../provider/adapters/local/age";
import { completeInputs } from "../../provider/inputs/check";
import { resolveRestoreHosts } from "../../provider/restore/hosts";
import { writesIn } from "../scenes/e2e/scene";
import { K0S_VERSION, RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { publishRelease } from "../world/sim/release";
import { differences } from "../world/engine/convergence";
import { etcdSnapshot } from "../world/support/etcd-snapshot";
import { archiveEntries } from "../world/support/unpack";
import { type Ended, HostsFolder, pulumiMke } from "./command";

const OLD = ["c1", "c2", "c3"];
const KEY = "/etc/k0s/encryption.yaml";
const PASSPHRASE = "PULUMI_MKE_BACKUP_PASSPHRASE";
const CONFIG = {
    spec: {
        api: { extraArgs: { "encryption-provider-config": KEY } },
        network: { nodeLocalLoadBalancing: { enabled: true } },
    },
};

describe("pulumi-mke restore", function () {
    this.timeout("2m");
    let sim: Simulation;
    let folder: HostsFolder;
    let archive: string;
    const addressOf = (name: string): string => sim.getHost(name).address;
    const entryOf = (name: string): object => ({ host: addressOf(name), connection: { dialErrorLimit: 1 } });
    const hostsFile = (controllers = OLD): string =>
        folder.write(sim, { controllers: controllers.map(entryOf), workers: [addressOf("w1")] });
    const gone = (...names: string[]): string[] => names.flatMap((name) => ["--gone", addressOf(name)]);
    const confirmed = (): string[] => ["--confirm", sim.cluster.id];
    const lose = (...names: string[]): void => names.forEach((name) => sim.getHost(name).powerOff());
    const restore = (on: string, flags: readonly string[], file = hostsFile()): Promise<Ended> =>
        pulumiMke(["restore", file, "--from", archive, "--on", addressOf(on), ...flags]);

    async function assertUnchanged(run: () => Promise<Ended>, code: number, expected: RegExp): Promise<void> {
        const since = sim.events.length;
        const ended = await run();
        assert.match(ended.stdout + ended.stderr, expected);
        assert.deepEqual([ended.code, writesIn(sim, since)], [code, []]);
    }

    it("does not reach an unlisted --on machine through the HostName of a listed controller", async () => {
        const options = { HostName: "10.0.0.1", HostKeyAlias: "c1", ProxyJump: "jump" };
        const inputs = completeInputs("controller", {
            host: "c1",
            connection: { openSsh: { options } },
            cluster: { controllers: ["c1"] },
        });
        const opened = await readArchive(archive, process.env[PASSPHRASE]);
        const { target, others } = resolveRestoreHosts([{ inputs }], "10.0.0.4", opened, undefined);
        opened.close();
        assert.deepEqual(target.inputs.connection.openSsh, { options: { ProxyJump: "jump" } });
        assert.deepEqual(others[0]?.inputs.connection.openSsh, { options });
    });

    async function editArchive(edit: (entry: TarEntry) => TarEntry[]): Promise<void> {
        writeFileSync(
            archive,
            Buffer.concat([...packTarGz((await archiveEntries(readFileSync(archive))).flatMap(edit))]),
        );
    }

    beforeEach(async () => {
        sim = await startSimulation({ speed: 200, flapNewNodes: false });
        folder = new HostsFolder();
        [...OLD, "c4", "c5", "w1"].forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
        failFast(sim);
        publishRelease(sim, K0S_VERSION);
        for (const name of OLD) sim.getHost(name).files.write(KEY, "key", 0o640);
        sim.getHost("c1").files.setOwner(KEY, { user: "kube-apiserver", group: "root", mode: 0o640 });
        sim.bootstrapController("c1", CONFIG, { flags: ["--profile=lab"] });
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker", CONFIG);
        sim.addJoinedNode("w1", "worker");
        const labels = { "app.kubernetes.io/managed-by": "pulumi-mke" };
        sim.cluster.store.create(RESOURCES.leases, {
            metadata: { name: "pulumi-mke-control-plane", namespace: "kube-system", labels },
            spec: {},
        });
        for (const name of ["k0s-ctrl-lost", "k0s-endpoint-reconciler"]) {
            const metadata = { name, namespace: "kube-node-lease" };
            sim.cluster.store.create(RESOURCES.leases, { metadata, spec: { holderIdentity: "the lost leader" } });
        }
        archive =
            (await pulumiMke(["backup", hostsFile(), "--to", folder.path, "--unencrypted"])).stdout.split(" ")[0] ?? "";
    });

    afterEach(async () => {
        Reflect.deleteProperty(process.env, PASSPHRASE);
        folder.remove();
        await sim.close();
    });

    it("prints the plan, the backup's age and the loss without --confirm, and changes nothing", async () => {
        lose("c1", "c2");
        const plan = /0 minutes ago[^]*Will be lost[^]*reset the controllers 10.77.0.13[^]*add --confirm [\w-]{36}/;
        await assertUnchanged(() => restore("c4", gone("c1", "c2")), 0, plan);
    });

    it("refuses an etcd wal-dir in the archive or in k0sConfig, and restores once neither has one", async () => {
        lose("c1", "c2");
        const storage = { etcd: { extraArgs: { "wal-dir": "/data/etcd" } } };
        const writeConfig = (config: object): Promise<void> =>
            editArchive((entry) => [
                entry.path === "k0s.yaml" ? { ...entry, content: Buffer.from(JSON.stringify(config)) } : entry,
            ]);
        const run = (k0sConfig: object = {}): Promise<Ended> => {
            const controllers = [...OLD.map(entryOf), { ...entryOf("c4"), k0sConfig }];
            const file = folder.write(sim, { controllers, workers: [addressOf("w1")] });
            return restore("c4", [...gone("c1", "c2"), ...confirmed()], file);
        };
        const refusal = /moves etcd's data to \/data\/etcd[^]*Remove etcd's `data-dir`/;
        await writeConfig({ spec: { ...CONFIG.spec, storage } });
        await assertUnchanged(run, 3, refusal);
        await writeConfig(CONFIG);
        await assertUnchanged(() => run({ spec: { storage } }), 3, refusal);
        const { code, stderr } = await run();
        assert.equal(code, 0, stderr);
    });

    it("refuses a target with a containerd drop-in that k0s rejects, before it resets the survivor", async () => {
        lose("c1", "c2");
        const { files } = sim.getHost("c4");
        files.write("/etc/k0s/containerd.d/old.toml", "version = 2\n");
        const run = (): Promise<Ended> => restore("c4", [...gone("c1", "c2"), ...confirmed()]);
        await assertUnchanged(run, 3, /containerd\.d\/old\.toml/);
        files.remove("/etc/k0s/containerd.d/old.toml");
        const { code, stderr } = await run();
        assert.equal(code, 0, stderr);
    });

    it("restores an encrypted archive on a new machine, fences the survivor and redirects the worker", async () => {
        writeFileSync(
            archive,
            await buffer(await encryptWithPassphrase(Readable.from([readFileSync(archive)]), "right")),
        );
        lose("c1", "c2");
        const run = (): Promise<Ended> => restore("c4", [...gone("c1", "c2"), ...confirmed()]);
        await assertUnchanged(run, 4, /PULUMI_MKE_BACKUP_PASSPHRASE is not set/);
        process.env[PASSPHRASE] = "wrong";
        await assertUnchanged(run, 4, /the passphrase is wrong\nSet PULUMI_MKE_BACKUP_PASSPHRASE to /);
        process.env[PASSPHRASE] = "right";
        const { code, stderr } = await run();
        assert.equal(code, 0, stderr);

        await sim.runFor(60);
        assert.deepEqual(differences(sim, ["c4", "w1"]), []);
        assert.deepEqual(sim.cluster.store.list(RESOURCES.leases, "kube-system"), []);
        assert.equal(sim.cluster.store.get(RESOURCES.leases, "k0s-endpoint-reconciler", "kube-node-lease"), undefined);
        const { files, units } = sim.getHost("c4");
        assert.deepEqual([files.text(KEY), files.owner(KEY).user], ["key", "kube-apiserver"]);
        for (const flag of ["--profile=lab", "--token-file=/etc/k0s/k0stoken"])
            assert.ok(units.installed?.args.includes(flag), flag);
        assert.equal(sim.getHost("c3").units.installed, undefined);
        assert.match(sim.getHost("c3").files.inventory().join("\n"), /preserved\/.*\/member\/snap\/db/);
        sim.assertInvariants(/had no quorum/);
    });

    it("restores an archive without a manifest on the surviving controller", async () => {
        await editArchive((entry) => (entry.path === "pulumi-mke/manifest.json" ? [] : [entry]));
        lose("c1", "c2");
        const { code, stderr } = await restore("c3", [...gone("c1", "c2"), ...confirmed()]);
        assert.equal(code, 0, stderr);
        await sim.runFor(60);
        assert.deepEqual(differences(sim, ["c3", "w1"]), []);
    });

    it("refuses before it fences the survivor if the backup would overwrite its rotated key file", async () => {
        lose("c1", "c2");
        sim.getHost("c3").files.write(KEY, "rotated", 0o640);
        const run = (): Promise<Ended> => restore("c3", [...gone("c1", "c2"), ...confirmed()]);
        await assertUnchanged(run, 3, /would overwrite files that pulumi-mke did not create\s+\/etc\/k0s\/encryption/);
    });

    for (const [user, group, expected] of [
        ["1000", "auditors", /the host has no group auditors, which/],
        ["auditor", "1000", /the host has no user auditor, which/],
    ] as const) {
        it(`refuses before it fences the survivor if the host cannot resolve the owner ${user}:${group}`, async () => {
            await editArchive((entry) => [entry.path.endsWith(KEY) ? { ...entry, user, group } : entry]);
            lose("c1", "c2");
            await assertUnchanged(() => restore("c4", [...gone("c1", "c2"), ...confirmed()]), 3, expected);
        });
    }

    it("refuses while etcd has quorum", async () => {
        lose("c1");
        await assertUnchanged(
            () => restore("c4", [...gone("c1"), ...confirmed()]),
            3,
            /etcd has quorum on 10.77.0.12, 10.77.0.13/,
        );
    });

    it("refuses unless every unreachable member is declared gone, even one that the file does not list", async () => {
        lose(...OLD);
        await assertUnchanged(
            () => restore("c4", [...gone("c1"), ...confirmed()], hostsFile(["c1", "c2"])),
            3,
            /`--gone 10.77.0.12 --gone 10.77.0.13`/,
        );
    });

    it("refuses if a controller that is declared gone still runs", async () => {
        await assertUnchanged(
            () => restore("c4", [...gone(...OLD), ...confirmed()], hostsFile(["c4"])),
            3,
            /still running at /,
        );
    });

    it("refuses a second restore beside one that the file does not list", async () => {
        lose(...OLD);
        assert.equal((await restore("c4", [...gone(...OLD), ...confirmed()])).code, 0);
        await assertUnchanged(() => restore("c5", [...gone(...OLD), ...confirmed()]), 3, /still running at 10.77.0.14/);
    });

    it("refuses another cluster ID in --confirm, another k0s version, and a host of another cluster", async () => {
        lose(...OLD);
        await assertUnchanged(() => restore("c4", [...gone(...OLD), "--confirm", "yes"]), 3, /not yes/);
        await assertUnchanged(
            () => restore("c4", [...gone(...OLD), "--k0s-version", "v1.35.5+k0s.0"]),
            3,
            /was taken with k0s v1.36/,
        );
        sim.bootstrapController("c5");
        await assertUnchanged(
            () => restore("c5", [...gone(...OLD), ...confirmed()]),
            3,
            /has the CA of another cluster/,
        );
    });

    it("plans the restore of MKE only on request", async () => {
        const keys = [
            ["/registry/apiextensions.k8s.io/customresourcedefinitions/mkeconfigs.mke.mirantis.com", "{}"],
        ] as const;
        const content = etcdSnapshot({ clusterId: sim.cluster.id, members: [], keys });
        await editArchive((entry) => [entry.path === "etcd-snapshot.db" ? { ...entry, content } : entry]);
        lose(...OLD);
        await assertUnchanged(() => restore("c4", [...gone(...OLD), ...confirmed()]), 3, /add --allow-mke/);
        const { stdout } = await restore("c4", [...gone(...OLD), "--allow-mke"]);
        assert.match(stdout, /has never run on a real MKE cluster[^]*add --confirm/);
    });

    it("rejects an incomplete or truncated archive", async () => {
        await editArchive((entry) => (entry.path === "pki/ca.key" ? [] : [entry]));
        await assertUnchanged(() => restore("c4", confirmed()), 4, /it lacks pki\/ca.key/);
        writeFileSync(archive, readFileSync(archive).subarray(0, -5));
        await assertUnchanged(() => restore("c4", confirmed()), 4, /it is damaged/);
    });
});

describe("the flags of a restored controller", () => {
    it("are the backed-up controller's, without its name and address, and the inputs take precedence", () => {
        const inputs = completeInputs("controller", {
            host: "10.0.0.9",
            cluster: { controllers: [] },
            installFlags: ["--profile=new"],
        });
        const archived = [
            "-c",
            "/root/k0s.yaml",
            "--profile=old",
            "--no-taints=true",
            "--kubelet-extra-args=--node-ip=10.0.0.1 --v=2 --hostname-override=c1",
        ];
        assert.deepEqual(buildRestoredFlags(inputs, "10.0.0.9", archived).slice(3), [
            "--enable-worker",
            "--kubelet-extra-args=--v=2",
            "--no-taints=true",
            "--profile=new",
        ]);
    });
});
