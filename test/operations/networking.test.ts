import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { readyCondition } from "../world/sim/k0s/objects";
import { NLLB_KUBECONFIG } from "../world/sim/k0s/worker";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { controller, newRun, worker } from "../world/support/provider";

const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
const CILIUM = "node.cilium.io/agent-not-ready";
const startupTaints = [`${CILIUM}=true:NoExecute`];

describe("networking of a simulated cluster", () => {
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        ["c1", "c2", "w1", "w2"].forEach((name, index) => sim.addHost(name, { address: `10.77.0.1${index + 1}` }));
        sim.bootstrapController("c1", CONFIG);
    });

    afterEach(async () => {
        await sim.close();
    });

    const refresh = async ({ id, outs }: { id: string; outs: RawObject }): Promise<RawObject> =>
        (await worker.read(id, outs)).props ?? {};

    it("keeps the controller that a worker uses now, and corrects the stale annotation", async () => {
        sim.addJoinedNode("c2", "controller+worker", CONFIG);
        sim.addJoinedNode("w1", "worker");
        const inputs = await checkedInputs(worker, nodeInputsFor(sim, "w1"));
        const w1 = await worker.create(inputs);
        const c1 = await checkAndCreate(controller, nodeInputsFor(sim, "c1"));
        const assertKept = (): Promise<void> =>
            assert.rejects(controller.delete(c1.id, c1.outs), { message: /w1 reaches the API through 10\.77\.0\.11/ });
        sim.getHost("w1").files.remove(NLLB_KUBECONFIG);

        // An `up` of the same stack, without a refresh.
        await worker.diff(w1.id, w1.outs, inputs);
        await assertKept();

        const refreshed = await refresh(w1);
        assert.equal(refreshed["apiServer"], "https://10.77.0.11:6443");
        assert.match(String(refreshed["drift"]), /annotated with https:\/\/127\.0\.0\.1:7443/);
        await worker.update(w1.id, refreshed, inputs);
        // Another stack has only the annotation.
        newRun();
        await assertKept();
    });

    it("does not count Nodes without a CNI when it waits for registration only", async () => {
        const markNotReady = (name: string, ready: false | "unknown"): unknown =>
            sim.cluster.store.update(RESOURCES.nodes, name, (node) => {
                node.status = { ...node.status, conditions: [readyCondition(ready, "2020-01-01T00:00:00Z")] };
            });
        const waitFor = "registered";
        markNotReady("c1", false);
        await assert.rejects(
            checkAndCreate(worker, nodeInputsFor(sim, "w1")),
            /c1 is NotReady \(container runtime network not ready\).*waitFor/s,
        );
        await checkAndCreate(worker, nodeInputsFor(sim, "w1", { waitFor }));
        markNotReady("c1", "unknown");
        await assert.rejects(checkAndCreate(worker, nodeInputsFor(sim, "w2", { waitFor })), /c1 is NotReady/);

        sim.addJoinedNode("w2", "worker");
        markNotReady("w2", false);
        const { id, outs } = await checkAndCreate(worker, nodeInputsFor(sim, "w2", { waitFor }));
        assert.deepEqual((await refresh({ id, outs }))["drift"], []);
        const strict = await refresh({ id, outs: { ...outs, waitFor: "ready" } });
        assert.deepEqual(strict["drift"], ["Node w2 is NotReady (container runtime network not ready)"]);
    });

    it("sets startup taints at registration and never restores them", async () => {
        const keys = (): string[] => {
            const taints = sim.cluster.store.get(RESOURCES.nodes, "w1")?.spec?.["taints"] as { key: string }[];
            return taints.map(({ key }) => key);
        };
        const inputs = await checkedInputs(worker, nodeInputsFor(sim, "w1", { startupTaints }));
        const w1 = await worker.create(inputs);
        assert.deepEqual(keys(), [CILIUM]);
        sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => (node.spec = { ...node.spec, taints: [] }));
        assert.deepEqual((await refresh(w1))["drift"], []);
        await worker.update(w1.id, w1.outs, { ...inputs, labels: { zone: "a" }, taints: ["gpu:NoSchedule"] });
        assert.deepEqual(keys(), ["gpu"]);
    });

    it("refuses startup taints that are malformed, also permanent, or on a node without a kubelet", async () => {
        for (const [more, reason] of [
            [{ startupTaints: ["no-effect"] }, /startupTaints\[0\]/],
            [{ startupTaints, taints: [`${CILIUM}:NoExecute`] }, /startupTaints\[0\].*key and effect/],
            [{ startupTaints, role: "controller" }, /startupTaints.*has no Node/],
        ] as const) {
            const { failures } = await controller.check({}, nodeInputsFor(sim, "c2", more));
            assert.match(JSON.stringify(failures), reason);
        }
    });
});
