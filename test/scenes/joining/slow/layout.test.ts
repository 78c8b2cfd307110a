import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { logInto } from "../../../../provider/basics/log";
import type { RawObject } from "../../../../provider/model/raw-object";
import { RESOURCES, type Simulation, startSimulation } from "../../../world/sim";
import { hostEntry, mkectlApply, SimMke } from "../../../world/sim/mke";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../../../world/sim/node-inputs";
import { ENCRYPTION_CONFIG, KUBELET_ROOT } from "../../../world/support/mkectl";
import { controller, newRun, worker } from "../../../world/support/provider";

describe("node settings that the program does not specify", () => {
    let sim: Simulation;
    let log: string;

    beforeEach(async () => {
        newRun();
        log = "";
        logInto({ write: (text) => (log += text) });
        sim = await startSimulation({ speed: 100 });
        ["c1", "c2", "c3", "w1", "w2"].forEach((name, i) => sim.addHost(name, { address: `10.77.0.1${i}` }));
    });
    afterEach(async () => {
        logInto(undefined);
        await sim.close();
    });

    const create = (name: string, more: RawObject = {}): ReturnType<typeof checkAndCreate> =>
        checkAndCreate(name.startsWith("c") ? controller : worker, nodeInputsFor(sim, name, more));
    const flags = (host: string, ...names: string[]): unknown[] =>
        names.map((name) => sim.getHost(host).units.installed?.flag(name));

    async function assertStable(name: string, { id, outs }: { id: string; outs: RawObject }): Promise<void> {
        assert.deepEqual((await worker.read(id, outs)).props, outs);
        assert.equal(
            (await worker.diff(id, outs, await checkedInputs(worker, nodeInputsFor(sim, name)))).changes,
            false,
        );
    }

    describe("on a k0s 1.32 cluster built by mkectl", () => {
        let mke: SimMke;
        beforeEach(() => void (mke = mkectlApply(sim, "v1.32.3+k0s.0", ["c1", "c2"], ["w1"])));
        const setKubelet = (kubelet: RawObject): void => mke.edit((spec) => void (spec["kubelet"] = kubelet));

        it("gives a new controller the flags and files of the others, and leaves the version label to MKE", async () => {
            await create("c3");
            const names = ["kubelet-root-dir", "profile", "labels", "disable-components"];
            assert.deepEqual(flags("c3", ...names), flags("c1", ...names));
            assert.match(sim.getHost("c3").files.text(ENCRYPTION_CONFIG) ?? "", /aescbc/);
            const { labels, annotations } = sim.cluster.store.get(RESOURCES.nodes, "c3")?.metadata ?? {};
            assert.equal(labels?.["mke/version"], "v4.2.1");
            assert.doesNotMatch(JSON.stringify(annotations), /"mke\/version/);
        });

        it("gives a new worker spec.kubelet.extraArgs, and the helper's directory if MkeConfig has none", async () => {
            setKubelet({ extraArgs: { "event-qps": 50 } });
            await assertStable("w2", await create("w2"));
            assert.deepEqual(flags("w2", "kubelet-root-dir", "profile", "kubelet-extra-args", "labels"), [
                KUBELET_ROOT,
                "mke-default-worker",
                "--event-qps=50",
                undefined,
            ]);
            assert.doesNotMatch(log, /lacks MKE/);
        });

        it("installs a new node in MkeConfig's data directory and removes it from there, but moves no existing node", async () => {
            mke.edit((spec) => void (spec["providerSpecs"] = { k0sProviderSpecs: { k0sDataDir: "/data/k0s/" } }));
            await assertStable("w1", await create("w1"));
            const { id, outs } = await create("w2");
            await assertStable("w2", { id, outs });
            assert.deepEqual([flags("w1", "data-dir"), flags("w2", "data-dir")], [["/var/lib/k0s"], ["/data/k0s"]]);
            assert.ok(sim.getHost("w2").files.exists("/data/k0s/kubelet.conf"));
            await worker.delete(id, outs);
            assert.ok(!sim.getHost("w2").files.exists("/data/k0s/kubelet.conf"));

            await create("w2", { files: { "/var/lib/k0s/images/bundle.tar": { content: "images" } } });
            assert.deepEqual(flags("w2", "data-dir"), ["/var/lib/k0s"]);
        });

        it("prefers the program's values", async () => {
            setKubelet({ kubeletRootDir: KUBELET_ROOT, extraArgs: { "event-qps": "50", v: "2" } });
            await create("w2", {
                kubeletRootDir: "/srv/kubelet",
                installFlags: ["--profile=gpu", "--kubelet-extra-args=--v=4"],
            });
            assert.deepEqual(flags("w2", "kubelet-root-dir", "profile", "kubelet-extra-args"), [
                "/srv/kubelet",
                "gpu",
                "--event-qps=50 --v=4",
            ]);
        });

        it("refuses unusable values before changing the host", async () => {
            setKubelet({ kubeletRootDir: "/var/lib" });
            await assert.rejects(create("w2"), /spec.kubelet.kubeletRootDir must not be \/var\/lib/);
            setKubelet({ extraArgs: { v: "2 --root-dir=/" } });
            await assert.rejects(create("w2"), /extraArgs must not contain whitespace/);
            mke.edit((spec) => void (spec["providerSpecs"] = { k0sProviderSpecs: { k0sDataDir: "/var/lib" } }));
            await assert.rejects(create("w2"), /k0sDataDir must not be \/var\/lib/);
            assert.equal(sim.getHost("w2").files.exists("/etc/pulumi-mke"), false);
        });

        it("discovers the kubelet directory, and replaces the node only for a different one", async () => {
            const { id, outs } = await create("w1");
            await assertStable("w1", { id, outs });
            const replaces = async (kubeletRootDir: string): Promise<string[]> =>
                (await worker.diff(id, outs, await checkedInputs(worker, nodeInputsFor(sim, "w1", { kubeletRootDir }))))
                    .replaces;
            assert.deepEqual(await replaces(KUBELET_ROOT), []);
            assert.deepEqual(await replaces("/var/lib/k0s/kubelet"), ["kubeletRootDir"]);
        });

        it("cleans the node's own kubelet directory, and no other, once its service is gone", async () => {
            sim.addJoinedNode("w2", "worker");
            for (const [name, isKept] of [
                ["w1", false],
                ["w2", true],
            ] as const) {
                const { id, outs } = await create(name);
                const host = sim.getHost(name);
                host.files.write(`${KUBELET_ROOT}/cpu_manager_state`, "{}");
                host.stopService();
                host.units.remove("k0sworker");
                await worker.delete(id, outs);
                assert.equal(host.files.exists(`${KUBELET_ROOT}/cpu_manager_state`), isKept, name);
            }
        });

        it("only warns about an existing node without MKE's settings, on adoption and refresh", async () => {
            sim.addJoinedNode("w2", "worker");
            const { daemon } = sim.getHost("w2").units;
            await assertStable("w2", await create("w2"));
            assert.equal(
                log.match(/lacks .*\n.*root-dir=\/var\/lib\/kubelet, --profile=mke-default-worker/g)?.length,
                2,
            );
            assert.ok(sim.getHost("w2").units.daemon === daemon);
        });
    });

    it("uses MKE's profile only if the cluster has published it, when the helper runs without it", async () => {
        const cluster = sim.bootstrapController("c1");
        new SimMke(cluster, [hostEntry(sim.getHost("c1").address)]);
        await create("w1");
        assert.deepEqual(flags("w1", "profile", "kubelet-root-dir"), ["mke-default-worker", KUBELET_ROOT]);
        cluster.store.delete(RESOURCES.configMaps, "worker-config-mke-default-worker-1.36", "kube-system");
        await create("w2");
        assert.deepEqual(flags("w2", "profile"), [undefined]);
    });

    it("gives a new MKE node the helper's data directory if MkeConfig has none, unless the program has its own", async () => {
        const cluster = sim.bootstrapController("c1", {}, { flags: ["--data-dir=/srv/k0s"] });
        new SimMke(cluster, [hostEntry(sim.getHost("c1").address)]);
        await create("c2");
        await create("w1", { dataDir: "/mnt/k0s" });
        assert.deepEqual([flags("c2", "data-dir"), flags("w1", "data-dir")], [["/srv/k0s"], ["/mnt/k0s"]]);
    });

    it("discovers the data directory of plain k0s, down to the last controller", async () => {
        const own = ["--data-dir=/srv/k0s"];
        sim.bootstrapController("c1", {}, { flags: own });
        sim.addJoinedNode("c2", "controller+worker", {}, own);
        for (const name of ["c2", "c1"]) {
            const { id, outs } = await create(name, { onLastController: "reset" });
            assert.deepEqual(outs["directories"], { dataDir: "/srv/k0s", kubeletRootDir: "/srv/k0s/kubelet" });
            await controller.delete(id, outs);
            assert.equal(sim.getHost(name).files.exists("/srv/k0s/pki"), false);
        }
    });

    it("does not adopt a node whose reset would empty a system directory", async () => {
        sim.bootstrapController("c1");
        sim.addJoinedNode("w1", "worker", {}, ["--kubelet-root-dir=/home"]);
        await assert.rejects(create("w1"), { topic: "directories" });
    });

    it("installs k0s to /opt/bin on Flatcar, and removes it from there", async () => {
        sim.bootstrapController("c1");
        const { files, units } = sim.addHost("w3", { address: "10.77.0.33", osRelease: "ID=flatcar\n" });
        const node = await create("w3");
        assert.equal(units.installed?.args[0], "/opt/bin/k0s");
        await assertStable("w3", node);
        await worker.delete(node.id, node.outs);
        assert.equal(files.exists("/opt/bin/k0s"), false);
    });
});
