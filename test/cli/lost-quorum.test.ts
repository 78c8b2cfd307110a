import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { KUBE_SYSTEM_KEY } from "../../provider/adapters/backup/snapshot";
import { PRESERVE_DIRECTORY } from "../../provider/model/machine/directory-entries";
import { PASSPHRASE_ENV_VAR } from "../../provider/model/recovery/restore";
import { writesIn } from "../scenes/e2e/scene";
import { K0S_VERSION, RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { publishRelease } from "../world/sim/release";
import { type Ended, HostsFolder, pulumiMke } from "./command";
import { printedCommand, printedGoneFlags } from "./printed-command";

const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

describe("recovery from lost quorum", function () {
    this.timeout("2m");
    let sim: Simulation;
    let folder: HostsFolder;
    let controllers: string[];
    const addressOf = (name: string): string => sim.getHost(name).address;
    const entryOf = (name: string): object => ({ host: addressOf(name), connection: { dialErrorLimit: 1 } });
    const hostsFile = (inputs: object = {}, sections: object = {}): string =>
        folder.write(sim, { controllers: controllers.map((name) => ({ ...entryOf(name), ...inputs })), ...sections });
    const archiveOf = ({ stdout, stderr }: Ended): string => /^\S+/.exec(stdout)?.[0] ?? assert.fail(stderr);
    const backUp = (file = hostsFile()): Promise<Ended> =>
        pulumiMke(["backup", file, "--to", folder.path, "--unencrypted"]);
    const write = (name: string): unknown =>
        sim.cluster.store.create(RESOURCES.secrets, { metadata: { name, namespace: "default" } });
    const hasRestored = (name: string): boolean =>
        sim.world.clusters[1]?.store.get(RESOURCES.secrets, name, "default") !== undefined;

    function join(...names: string[]): void {
        for (const name of names) sim.addJoinedNode(name, "controller+worker", CONFIG);
        controllers.push(...names);
    }

    function lose(...names: string[]): void {
        for (const name of names) sim.getHost(name).powerOff();
        sim.advance(60);
    }

    function restore(archive: string, file = hostsFile(), flags = ["--confirm", sim.cluster.id]): Promise<Ended> {
        const gone = ["c1", "c2"].flatMap((name) => ["--gone", addressOf(name)]);
        return pulumiMke(["restore", file, "--from", archive, "--on", addressOf("c3"), ...gone, ...flags]);
    }

    function assertSucceeded({ code, stdout, stderr }: Ended, expected = /^/): void {
        assert.equal(code, 0, stderr);
        assert.match(stdout, expected);
    }

    beforeEach(async () => {
        sim = await startSimulation({ speed: 200, flapNewNodes: false });
        folder = new HostsFolder();
        ["c1", "c2", "c3", "c4", "c5", "w1"].forEach((name, i) => sim.addHost(name, { address: `10.77.0.${11 + i}` }));
        failFast(sim);
        publishRelease(sim, K0S_VERSION);
        sim.bootstrapController("c1", CONFIG);
        controllers = ["c1"];
        join("c2", "c3");
    });

    afterEach(async () => {
        Reflect.deleteProperty(process.env, PASSPHRASE_ENV_VAR);
        folder.remove();
        await sim.close();
    });

    it("recovers the last write with the commands that inspect prints, in their order @long", async () => {
        write("last");
        lose("c1", "c2");
        const FILE = hostsFile();
        const { stdout: report } = await pulumiMke(["inspect", FILE]);
        assert.match(report, /set PULUMI_MKE_BACKUP_PASSPHRASE and run `pulumi-mke backup [^]*`pulumi-mke restore /);
        process.env[PASSPHRASE_ENV_VAR] = "a long enough passphrase";
        const backup = await pulumiMke(printedCommand(report, "backup", { FILE, archives: folder.path }));
        assertSucceeded(backup, /-c3-backup-no-quorum\.tar\.gz\.age /);
        assert.match(backup.stderr, /warning: etcd has no quorum, so the backup uses 10.77.0.13/);
        const args = printedCommand(report, "restore", { FILE, ARCHIVE: archiveOf(backup), HOST: addressOf("c3") });
        args.push(...printedGoneFlags((await pulumiMke(args)).stderr));
        const restored = await pulumiMke([...args, "--confirm", sim.cluster.id]);
        assertSucceeded(restored);
        assert.doesNotMatch(restored.stdout, /newer/);
        assert.ok(hasRestored("last"));
    });

    it("reports a survivor that is newer than the archive, and how to keep its data", async () => {
        const old = archiveOf(await backUp());
        write("last");
        lose("c1", "c2");
        const FILE = hostsFile();
        const plan = await restore(old, FILE, []);
        assertSucceeded(plan, /the etcd data on 10.77.0.13 is newer than the backup/);
        process.env[PASSPHRASE_ENV_VAR] = "a long enough passphrase";
        const backup = await pulumiMke(printedCommand(plan.stdout, "backup", { FILE, archives: folder.path }));
        assertSucceeded(await restore(archiveOf(backup)));
        assert.ok(hasRestored("last"));
    });

    it("takes no backup from a stopped survivor, and does not call it newer", async () => {
        const old = archiveOf(await backUp());
        sim.getHost("c3").stopService();
        lose("c1", "c2");
        assert.equal((await backUp()).code, 1);
        const plan = await restore(old, hostsFile(), []);
        assertSucceeded(plan, /cannot be compared with the backup/);
        assert.doesNotMatch(plan.stdout, /newer/);
    });

    it("backs up the survivor with the highest revision, even if `cluster.controllers` omits it", async () => {
        join("c4", "c5");
        const lagging = sim.cluster.etcd.members.find(({ name }) => name === "c4") ?? assert.fail();
        lagging.stalledAt = sim.cluster.store.currentRevision;
        write("last");
        lose("c1", "c2", "c3");
        const file = hostsFile({}, { cluster: { controllers: [addressOf("c4")] } });
        const backup = await backUp(file);
        assertSucceeded(backup, /-c5-backup-no-quorum\.tar\.gz /);
        assert.ok(backup.stderr.includes(`10.77.0.14: revision ${lagging.stalledAt}`), backup.stderr);
    });

    it("does not overlook the survivor because of one dropped connection", async () => {
        lose("c1", "c2");
        // The first probe belongs to the search for a controller with quorum.
        let probes = 0;
        sim.world.requests.intercept(({ what }) => (what === "probe" && ++probes === 2 ? "dropped" : undefined));
        assertSucceeded(await backUp(), /-c3-backup-no-quorum/);
        assert.ok(probes > 2);
    });

    it("does not compare the survivors of two clusters, and uses the one that the file lists", async () => {
        lose("c1", "c2");
        sim.bootstrapController("c4", CONFIG).etcd.add(addressOf("c5"), false);
        // The leader steps down, and cannot be elected without c5.
        sim.getHost("c4").hangEtcd();
        sim.advance(60);
        sim.getHost("c4").hangEtcd(false);
        controllers.push("c4");
        assert.match((await backUp()).stderr, /belong to different clusters[^]*lists the controllers of only one/);
        assertSucceeded(await backUp(hostsFile({}, { cluster: { id: sim.cluster.id } })), /-c3-backup-no-quorum/);
        controllers = ["c4"];
        assertSucceeded(await backUp(), /-c4-backup-no-quorum/);
    });

    it("asks for the cluster's ID if it is encrypted at rest and recorded nowhere", async () => {
        sim.cluster.etcdValues.set(KUBE_SYSTEM_KEY, { value: Buffer.from("k8s:enc:aescbc:v1:a:"), revision: 2 });
        lose("c1", "c2");
        assert.match((await backUp()).stderr, /Set `cluster.id` in the hosts file/);
        const archive = archiveOf(await backUp(hostsFile({}, { cluster: { id: sim.cluster.id } })));
        assertSucceeded(await restore(archive));
    });

    it("only warns of a threshold that the survivor misses, also when it resumes after the reset", async () => {
        const archive = archiveOf(await backUp());
        lose("c1", "c2");
        const file = hostsFile({ preflight: { minCpus: 512 } });
        const survivor = sim.getHost("c3");
        const stop = sim.world.requests.intercept(({ what }) => {
            if (what === "clean-up") survivor.failingScripts.set("probe", "interrupted");
            return undefined;
        });
        const interrupted = await restore(archive, file);
        assert.match(interrupted.stdout, /warning: 10.77.0.13 misses a `preflight` threshold: CPUs: 2 found/);
        assert.match(interrupted.stderr, /interrupted/);
        assert.ok(!survivor.files.isFile("/var/lib/k0s/pki/ca.crt"));
        stop();
        survivor.failingScripts.clear();
        Object.assign(survivor.options, { diskFreeMiB: 500 });
        assertSucceeded(await restore(archive, file), /warning: .*CPUs: 2 found[^]*warning: the restore needs 513 MiB/);
    });

    it("finishes if the free space falls below the estimate after the first change", async () => {
        const archive = archiveOf(await backUp());
        lose("c1", "c2");
        sim.world.requests.intercept(({ what }) => {
            if (what === "write-file") Object.assign(sim.getHost("c3").options, { diskFreeMiB: 500 });
            return undefined;
        });
        assertSucceeded(await restore(archive));
        assert.equal(sim.getHost("c3").options.diskFreeMiB, 500);
    });

    it("does not reset the survivor in the hope that `hooks.beforeAdd` corrects it", async () => {
        const archive = archiveOf(await backUp());
        lose("c1", "c2");
        const { files, options } = sim.getHost("c3");
        const file = hostsFile({ hooks: { beforeAdd: ["true"] } });
        const since = sim.events.length;
        const assertRefused = async (expected: RegExp): Promise<void> => {
            const { code, stderr } = await restore(archive, file);
            assert.deepEqual([code, writesIn(sim, since)], [3, []]);
            assert.match(stderr, expected);
            assert.match(stderr, /by hand/);
        };
        files.write("/etc/k0s/containerd.d/typo.toml", "[plugins");
        await assertRefused(/typo\.toml/);
        files.write("/etc/k0s/containerd.d/typo.toml", "");
        Object.assign(options, { selinux: "permissive", selinuxPackages: "tools" });
        await assertRefused(/container-selinux/);
        Object.assign(options, { selinux: undefined });
        assertSucceeded(await restore(archive, file));
    });

    const setOptions = (options: object) => (): unknown => Object.assign(sim.getHost("c3").options, options);
    for (const [title, spoil, expected] of [
        ["too little space for the snapshot", setOptions({ diskFreeMiB: 500 }), /needs 513 MiB/],
        ["cgroup v1 without a worker profile", setOptions({ cgroup: 1 }), /cgroup v1/],
        ["SELinux without its policy", setOptions({ selinux: "permissive", selinuxPackages: "tools" }), /lacks the/],
        ["no place for its etcd data", () => sim.getHost("c3").files.write(PRESERVE_DIRECTORY, ""), /cannot preserve/],
        [
            "a worker whose kubelet.conf cannot be edited",
            () => sim.getHost("w1").files.write("/var/lib/k0s/kubelet.conf", "{}"),
            /does not name exactly one server/,
        ],
    ] as const) {
        it(`refuses before any change if the survivor has ${title}`, async () => {
            sim.addJoinedNode("w1", "worker");
            const archive = archiveOf(await backUp());
            lose("c1", "c2");
            spoil();
            const since = sim.events.length;
            const { code, stderr } = await restore(archive, hostsFile({}, { workers: [addressOf("w1")] }));
            assert.match(stderr, expected);
            assert.deepEqual([code, writesIn(sim, since)], [3, []]);
        });
    }
});
