import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import type { RawObject } from "../../../provider/model/raw-object";
import { K0S_VERSION, RESOURCES, type Simulation, startSimulation } from "../../world/sim";
import type { HostOptions } from "../../world/sim/model/host";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { captureLog, TestCluster } from "../../world/support/test-cluster";
import { controller, newRun } from "../../world/support/provider";
import { isRestart, NEXT_PATCH, runningVersion, upgradeTo } from "../../world/support/upgrade";

const [V34, V35] = ["v1.34.3+k0s.0", "v1.35.4+k0s.0"];
const NO_PREFLIGHT = "--ignore-pre-flight-checks=true";
const NODE_LOCAL = { network: { nodeLocalLoadBalancing: { enabled: true } } };
const ADDRESSES: Record<string, string> = { c1: "10.93.0.11", c2: "10.93.0.12", w1: "10.93.0.31" };

let sim: Simulation;

async function start(hosts: Record<string, Partial<HostOptions>>, spec = {}, flags: string[] = []): Promise<void> {
    sim = await startSimulation({ speed: 40, flapNewNodes: false });
    for (const [name, address] of Object.entries(ADDRESSES)) sim.addHost(name, { address, ...hosts[name] });
    sim.bootstrapController("c1", { spec }, { flags });
}

async function stop(): Promise<void> {
    closeAll();
    newRun();
    await sim.close();
}

function publish(name: string, { servers = [ADDRESSES["c1"]], kubelet = {} } = {}): void {
    const { store } = sim.cluster;
    const data = {
        apiServerAddresses: JSON.stringify(servers.map((host) => `${host}:6443`)),
        kubeletConfiguration: JSON.stringify(kubelet),
    };
    const metadata = { name: `worker-config-${name}`, namespace: "kube-system" };
    if (store.get(RESOURCES.configMaps, metadata.name, metadata.namespace) === undefined)
        store.create(RESOURCES.configMaps, { metadata });
    store.update(RESOURCES.configMaps, metadata.name, (map) => void Object.assign(map, { data }), metadata.namespace);
}

const create = (name: string, more: RawObject = {}): Promise<{ id: string; outs: RawObject }> =>
    checkAndCreate(TestCluster.providerFor(name), nodeInputsFor(sim, name, more));

const warningsOf = async (action: () => Promise<unknown>): Promise<string> =>
    (await captureLog(action)).filter((line) => line.includes("warning")).join("\n");

/** Adopts c1, and returns a function that upgrades it. */
async function upgrader(version: string, more: RawObject = {}): Promise<(change?: RawObject) => Promise<unknown>> {
    const { id, outs } = await create("c1", more);
    return async (change = {}) => {
        newRun();
        const program = nodeInputsFor(sim, "c1", { ...more, ...upgradeTo(sim, version), ...change });
        return controller.update(id, outs, await checkedInputs(controller, program));
    };
}

describe("the checks of an upgrade", function () {
    this.timeout("2m");
    afterEach(stop);

    it("refuses a nearly full disk", async () => {
        await start({ c1: { diskFreeMiB: 900 } });
        const upgrade = await upgrader(NEXT_PATCH, { preflight: {} });
        await assert.rejects(upgrade(), { topic: "upgrade-refused", message: /free disk: 900 MiB found, 1700/ });
        assert.deepEqual(sim.events.filter(isRestart), []);
    });

    it("only warns if a running node misses the other thresholds of a join", async () => {
        await start({ c1: { diskFreeMiB: 5000, clockSkew: 600 } });
        const upgrade = await upgrader(NEXT_PATCH, { preflight: { minDiskMiB: 50_000, minCpus: 99 } });
        assert.match(await warningsOf(upgrade), /99 required[^]*50000 MiB required[^]*clock/);
        assert.equal(runningVersion(sim.getHost("c1")), NEXT_PATCH);
    });

    it("refuses 1.35 on cgroup v1 until the node's worker profile allows it", async () => {
        await start({ c1: { k0s: V34, cgroup: 1 } }, {}, [NO_PREFLIGHT, "--profile=legacy"]);
        publish("default-1.34", { kubelet: { failCgroupV1: false } });
        publish("legacy-1.34");
        const upgrade = await upgrader(V35);
        await assert.rejects(upgrade(), { topic: "upgrade-refused", message: /failCgroupV1: false.*"legacy"/ });
        publish("legacy-1.34", { kubelet: { failCgroupV1: false } });
        await upgrade();
        assert.equal(runningVersion(sim.getHost("c1")), V35);
    });

    it("warns of pinned images, an unmanaged containerd.toml and workers that fall two minor versions behind", async () => {
        const images = { kuberouter: { cni: { version: "v2.1.0" } }, coredns: { image: "mirror/coredns" } };
        await start({ c1: { k0s: V35 }, w1: { k0s: V34 } }, { images });
        sim.addJoinedNode("w1", "worker");
        sim.getHost("c1").files.write("/etc/k0s/containerd.toml", "version = 2\n");
        const warnings = await warningsOf(await upgrader(K0S_VERSION));
        assert.match(warnings, /pins kuberouter\.cni v2\.1\.0, which/);
        assert.match(warnings, /does not manage \/etc\/k0s\/containerd\.toml/);
        assert.match(warnings, /w1 will be more than one minor version behind/);
    });

    for (const [tag, warns] of [
        ["v1.36.3", true],
        ["v1.36.4", false],
    ] as const) {
        it(`${warns ? "warns" : "does not warn"} of images if a cluster that never pulls has kube-proxy ${tag} for ${NEXT_PATCH}`, async () => {
            await start({}, { images: { default_pull_policy: "Never", pause: { version: "3.9" } } });
            sim.getHost("c1").files.write("/var/lib/k0s/images/a.tar", `quay.io/k0sproject/kube-proxy:${tag}`);
            const warnings = (await warningsOf(await upgrader(NEXT_PATCH))).split("\n");
            assert.match(warnings.pop() ?? "", /the Kubernetes API is unavailable until this controller has restarted/);
            assert.match(warnings.join("\n"), warns ? /^[^\n]*no kube-proxy image for k0s v1\.36\.4[^\n]*$/ : /^$/);
        });
    }
});

describe("a worker's ConfigMap", function () {
    this.timeout("2m");
    afterEach(stop);

    it("must exist for the worker's minor version, and list a current controller", async () => {
        await start({}, NODE_LOCAL);
        publish("default-1.36");
        const { k0s } = upgradeTo(sim, V34);
        await assert.rejects(create("w1", { k0s }), /without ConfigMap kube-system\/worker-config-default-1\.34/);
        publish("default-1.34", { servers: ["10.93.0.99"] });
        await assert.rejects(create("w1", { k0s }), /lists no current controller/);
        assert.equal(sim.getHost("w1").files.exists("/etc/pulumi-mke/node.json"), false);
        publish("default-1.34");
        assert.match(await warningsOf(() => create("w1", { k0s })), /more than one minor version behind/);
    });

    it("may appear shortly after the join starts, and must allow cgroup v1 if the host uses it", async () => {
        await start({ w1: { cgroup: 1 } });
        publish("default-1.36");
        const inputs = { preflight: { cgroupV2: false }, installFlags: [NO_PREFLIGHT, "--profile=legacy"] };
        setTimeout(() => publish("legacy-1.36"), 2000);
        await assert.rejects(create("w1", inputs), /does not start on cgroup v1/);
        publish("legacy-1.36", { kubelet: { failCgroupV1: false } });
        assert.equal((await create("w1", inputs)).outs["status"], "ready");
    });

    it("keeps the last controller that an older worker's load balancer knows from being removed", async () => {
        await start({ w1: { k0s: V35 } }, NODE_LOCAL);
        sim.addJoinedNode("c2", "controller+worker", { spec: NODE_LOCAL });
        sim.addJoinedNode("w1", "worker");
        publish("default-1.35", { servers: [ADDRESSES["c2"]] });
        const { id, outs } = await create("c2", { allowStrandedWorkers: false });
        await assert.rejects(controller.delete(id, outs), {
            topic: "stranded-workers",
            message: /w1 runs an older minor/,
        });
    });
});
