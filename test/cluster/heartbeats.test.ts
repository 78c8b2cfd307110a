import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Kube } from "../../provider/adapters/kube";
import { readNodesAndHeartbeats, type Subject } from "../../provider/cluster/heartbeats";
import { hasHeartbeat } from "../../provider/decide/state/liveness";

const NOW = 1_000_000;
const CONTROLLERS = { members: [{ id: 1n, name: "c1", peerHosts: ["10.0.0.0"] }], etcdMembers: [] };

/** Reads a cluster with the Nodes n0, n1 and so on, none of whose kubelets has renewed its Lease for a long time. */
function read(count: number, subjects: readonly (Subject | undefined)[], isReady = (index: number) => index !== 5) {
    const nodes = Array.from({ length: count }, (_, index) => ({
        name: `n${index}`,
        ready: isReady(index),
        addresses: [`10.0.0.${index}`],
    }));
    const leaseOf = (name: string) => ({ name, renewTime: new Date(1000).toISOString() });
    const kube = {
        nodes: async () => nodes,
        leases: async () => nodes.map(({ name }) => leaseOf(name)),
        lease: async (_namespace: string, name: string) => leaseOf(name),
        now: () => NOW,
    };
    return readNodesAndHeartbeats(kube as unknown as Kube, subjects, Promise.resolve(CONTROLLERS));
}

describe("the heartbeats of a cluster", () => {
    const byName = { nodeName: "n7", host: "worker.example.com" };
    const byAddress = { nodeName: undefined, host: "10.0.0.8" };

    it("are read for the subjects, the controllers and the NotReady Nodes of a large cluster", async () => {
        const facts = await read(200, [byName, byAddress]);
        assert.deepEqual(Object.keys(facts.heartbeats).sort(), ["k0s-ctrl-c1", "k0s-ctrl-n0", "n0", "n5", "n7", "n8"]);
    });

    it("show a kubelet as stopped only if its Lease was read", async () => {
        const facts = await read(200, [byName]);
        const stopped = facts.nodes.filter((node) => !hasHeartbeat(node, facts)).map(({ name }) => name);
        assert.deepEqual(stopped, ["n0", "n5", "n7"]);
    });

    it("are all read in a small cluster, for a caller without a subject, and if many Nodes are NotReady", async () => {
        const reads = [read(100, [byName]), read(200, [byName, undefined]), read(200, [byName], (index) => index > 50)];
        for (const facts of await Promise.all(reads)) {
            assert.equal(facts.checkedHeartbeats, undefined);
            assert.equal(Object.keys(facts.heartbeats).length, facts.nodes.length);
        }
    });
});
