import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../../world/sim";
import { enableSandboxes, podCidrsOn, KUBE_ROUTER_CNI_FILE } from "../../world/sim/k0s/pod-network";
import { addDaemonSet, syncSystemPods } from "../../world/sim/k0s/system-pods";
import { RESOURCES } from "../../world/sim/model/store";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { StatusError } from "../../world/sim/servers/api-request";
import { controller, newRun, worker } from "../../world/support/provider";

describe("a worker's pod network", () => {
    const QUICK = { timeouts: { ready: 2 } };
    const NEW_FLAG = { ...QUICK, installFlags: ["--debug"] };
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 100, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1");
        enableSandboxes(sim.cluster);
    });

    afterEach(async () => {
        await sim.close();
    });

    interface Resource {
        readonly id: string;
        readonly outs: RawObject;
    }
    const join = (more: RawObject = {}): Promise<Resource> => checkAndCreate(worker, nodeInputsFor(sim, "w1", more));
    const refresh = async ({ id, outs }: Resource): Promise<Resource> => {
        newRun();
        return { id, outs: (await worker.read(id, outs)).props ?? {} };
    };
    const up = async ({ id, outs }: Resource, more: RawObject = {}): Promise<Resource> => {
        newRun();
        return {
            id,
            outs: (await worker.update(id, outs, await checkedInputs(worker, nodeInputsFor(sim, "w1", more)))).outs,
        };
    };
    const probes = (): string[] =>
        sim.cluster.store
            .list(RESOURCES.pods)
            .flatMap(({ metadata: { name } }) => (name.includes("probe") ? name : []));
    const podWrites = (): string[] =>
        sim.events.flatMap(({ kind, detail }) => (kind === "api-write" && detail.includes("/pods") ? detail : []));
    const assertRange = (cidr: string): void => {
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "w1")?.spec?.["podCIDR"], cidr);
        assert.deepEqual(
            [podCidrsOn(sim.getHost("w1")), sim.getHost("w1").bridgeAddresses],
            [[cidr], [cidr.replace(".0/", ".1/")]],
        );
    };

    it("is proven by a pod that is deleted afterwards, along with that of a killed run", async () => {
        const labels = { "app.kubernetes.io/component": "pulumi-mke-probe" };
        const metadata = { name: "pulumi-mke-probe-left", namespace: "kube-system", labels };
        sim.cluster.store.create(RESOURCES.pods, {
            metadata,
            spec: { nodeName: "w1" },
            status: { podIP: "10.244.9.2" },
        });
        await join();
        assert.deepEqual(
            podWrites().map((write) => write.split(" ")[0]),
            ["POST", "DELETE", "DELETE"],
        );
        assert.deepEqual(probes(), []);
    });

    it("fails a join with the CNI's error if a pod gets no address", async () => {
        sim.getHost("w1").cniError = "no IP ranges specified";
        await assert.rejects(
            join(QUICK),
            /gets no address on Node w1;?\s+.*CreatePodSandboxError: .*no IP ranges specified/,
        );
        assert.deepEqual(probes(), []);
    });

    it("does not trust a system pod's status from before the probe", async () => {
        addDaemonSet(sim.cluster, "kube-router");
        sim.cluster.watchers.push((_, { metadata }, change) => {
            const isDeleted = change === "deleted" || metadata.deletionTimestamp !== undefined;
            if (!metadata.name.includes("probe") || !isDeleted) return;
            sim.getHost("w1").missingImages.add("kube-router");
            syncSystemPods(sim.cluster, sim.getHost("w1"), "w1");
        });
        await assert.rejects(join(QUICK), /pod kube-router-w1 is not Ready/);
    });

    it('is not probed with waitFor: "registered"', async () => {
        sim.getHost("w1").cniError = "no IP ranges specified";
        await join({ ...QUICK, waitFor: "registered" });
        assert.deepEqual(podWrites(), []);
    });

    it("does not fail a join if admission forbids the pod", async () => {
        sim.getHost("w1").cniError = "no IP ranges specified";
        const { store } = sim.cluster;
        const create = store.create.bind(store);
        let refusals = 0;
        store.create = (resource, object) => {
            if (resource !== RESOURCES.pods) return create(resource, object);
            refusals += 1;
            throw new StatusError(403, "Forbidden", "denied by policy");
        };
        await join();
        assert.equal(refusals, 1);
    });

    it("rolls back a settings change after which pods get no address", async () => {
        const joined = await join();
        sim.onEvent(({ detail, values }) => {
            if (detail === "service" && values?.["ACTION"] === "restart")
                sim.getHost("w1").cniError = sim.getHost("w1").cniError === undefined ? "broken" : undefined;
        });
        await assert.rejects(up(joined, NEW_FLAG), /gets no address[^]*Its old settings were restored/);
    });

    it("completes a settings change if pods got no address before", async () => {
        const joined = await join();
        sim.getHost("w1").cniError = "broken";
        await up(joined, NEW_FLAG);
        assert.match(sim.getHost("w1").files.text("/etc/systemd/system/k0sworker.service") ?? "", /--debug/);
    });

    it("moves to the new pod CIDR when a deleted Node is repaired", async () => {
        const joined = await join();
        assertRange("10.244.1.0/24");
        sim.cluster.store.delete(RESOURCES.nodes, "w1");
        const repaired = await up(await refresh(joined));
        assertRange("10.244.2.0/24");
        assert.deepEqual((await refresh(repaired)).outs["drift"], []);
    });

    it("is drift if a route to another node shadows it, and up deletes only that route", async () => {
        const joined = await join();
        sim.getHost("w1").routes = ["10.244.0.0/24", "10.244.1.0/24"];
        const drifted = await refresh(joined);
        assert.deepEqual(drifted.outs["drift"], [
            "the host routes the pod CIDR 10.244.1.0/24 of its own Node w1 to another node",
        ]);
        await up(drifted);
        assert.deepEqual(sim.getHost("w1").routes, ["10.244.0.0/24"]);
        assert.ok(!sim.events.some(({ detail }) => detail === "release-pod-addresses"));
    });

    for (const [kind, provider] of Object.entries({ worker, controller })) {
        it(`loses the route that shadows it when a host that was reset joins as a ${kind}`, async () => {
            sim.getHost("w1").routes = ["10.244.0.0/24", "10.244.1.0/24"];
            await checkAndCreate(provider, nodeInputsFor(sim, "w1", { timeouts: { ready: 30 } }));
            assert.deepEqual(sim.getHost("w1").routes, ["10.244.0.0/24"]);
        });
    }

    it("fails a join if the host cannot reach its own pod", async () => {
        sim.onEvent(() => {
            sim.getHost("w1").routes = ["10.244.1.0/24"];
        });
        await assert.rejects(join(QUICK), /cannot reach a pod on its own Node/);
    });

    it("is drift if it disagrees with the Node, and up restarts only kube-router and the pods", async () => {
        const joined = await join();
        const host = sim.getHost("w1");
        host.files.write(
            KUBE_ROUTER_CNI_FILE,
            host.files.text(KUBE_ROUTER_CNI_FILE)?.replace("244.1.", "244.7.") ?? "",
        );
        host.bridgeAddresses = ["10.244.7.1/24"];
        addDaemonSet(sim.cluster, "kube-router");
        const { store, watchers } = sim.cluster;
        const ownerReferences = [{ kind: "DaemonSet", name: "kube-router" }];
        const status = { conditions: [{ type: "Ready", status: "True" }], containerStatuses: [{ ready: true }] };
        const router = (name: string): unknown =>
            store.create(RESOURCES.pods, {
                metadata: { name, namespace: "kube-system", ownerReferences },
                ...{ spec: { nodeName: "w1" }, status },
            });
        router("old");
        watchers.push((_, { metadata }, change) => {
            if (metadata.name === "old" && change === "deleted") router("new");
        });

        const drifted = await refresh(joined);
        assert.deepEqual(drifted.outs["drift"], [
            "the host's pod network uses 10.244.7.0/24, but the pod CIDR of Node w1 is 10.244.1.0/24",
        ]);
        const since = sim.events.length;
        const repaired = await up(drifted);
        assertRange("10.244.1.0/24");
        assert.notEqual(store.get(RESOURCES.pods, "new", "kube-system"), undefined);
        assert.ok(!sim.events.slice(since).some(({ detail }) => detail === "service"));
        assert.deepEqual((await refresh(repaired)).outs["drift"], []);
    });
});
