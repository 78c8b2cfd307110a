import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, it } from "mocha";
import type { Kube } from "../../provider/adapters/kube";
import { readNodesAndHeartbeats, type Subject, withHeartbeatOf } from "../../provider/cluster/heartbeats";
import { hasHeartbeat } from "../../provider/decide/dead-nodes/liveness";

const NOW = 1_000_000;
const CONTROLLERS = { members: [{ id: 1n, name: "c1", peerHosts: ["10.0.0.0"] }], etcdMembers: [] };

/** A cluster with the Nodes n0, n1 and so on, none of whose kubelets has renewed its Lease for a long time. */
function clusterOf(count: number, isReady = (index: number) => index !== 5): Kube {
    const nodes = Array.from({ length: count }, (_, index) => ({
        name: `n${index}`,
        ready: isReady(index),
        addresses: [`10.0.0.${index}`],
        labels: index === 0 ? { "node.k0sproject.io/role": "control-plane" } : {},
        annotations: {},
    }));
    const leaseOf = (name: string) => ({ name, renewTime: new Date(1000).toISOString() });
    const kube = {
        nodes: async () => nodes,
        leases: async () => nodes.map(({ name }) => leaseOf(name)),
        lease: async (_namespace: string, name: string) => leaseOf(name),
        now: () => NOW,
    };
    return kube as unknown as Kube;
}

function read(kube: Kube, subjects: readonly (Subject | undefined)[]) {
    return readNodesAndHeartbeats(kube, subjects, Promise.resolve(CONTROLLERS));
}

describe("the heartbeats of a cluster", () => {
    const byName = { nodeName: "n7", host: "worker.example.com" };
    const byAddress = { nodeName: undefined, host: "10.0.0.8" };

    it("are read for the subjects, the controllers and the NotReady Nodes of a large cluster", async () => {
        const facts = await read(clusterOf(200), [byName, byAddress]);
        assert.deepEqual(Object.keys(facts.heartbeats).sort(), ["k0s-ctrl-c1", "k0s-ctrl-n0", "n0", "n5", "n7", "n8"]);
    });

    it("show a kubelet as stopped only if its Lease was read", async () => {
        const facts = await read(clusterOf(200), [byName]);
        const stopped = facts.nodes.filter((node) => !hasHeartbeat(node, facts)).map(({ name }) => name);
        assert.deepEqual(stopped, ["n0", "n5", "n7"]);
    });

    it("gain the Lease of a Node whose name becomes known later", async () => {
        const kube = clusterOf(200);
        const facts = await read(kube, [byAddress]);
        const extended = await withHeartbeatOf(kube, facts, "n9");
        assert.deepEqual([hasHeartbeat({ name: "n9" }, facts), hasHeartbeat({ name: "n9" }, extended)], [true, false]);
        assert.deepEqual(extended.heartbeats, { ...facts.heartbeats, n9: 1000 });
        for (const name of ["n8", "unregistered"]) assert.equal(await withHeartbeatOf(kube, facts, name), facts);
    });

    it("are all read in a small cluster, for a caller without a subject, and if many Nodes are NotReady", async () => {
        const reads = [
            read(clusterOf(100), [byName]),
            read(clusterOf(200), [byName, undefined]),
            read(
                clusterOf(200, (index) => index > 50),
                [byName],
            ),
        ];
        for (const facts of await Promise.all(reads)) {
            assert.equal(facts.checkedHeartbeats, undefined);
            assert.equal(Object.keys(facts.heartbeats).length, facts.nodes.length);
        }
    });

    it("are read alongside the Nodes only if the cluster is known to be small, and are dated by their arrival", async () => {
        /** Each list of the Nodes takes 30 s. Returns the times of the heartbeats of two reads, since their starts. */
        async function readTwice(count: number): Promise<number[]> {
            const cluster = clusterOf(count);
            let elapsed = 0;
            const nodes = async () => {
                await nextTurn();
                elapsed += 30_000;
                return cluster.nodes();
            };
            const kube = { ...cluster, nodes, now: () => elapsed };
            const first = await read(kube, [undefined]);
            elapsed = 0;
            return [first.now, (await read(kube, [undefined])).now];
        }
        assert.deepEqual(await readTwice(100), [30_000, 0]);
        assert.deepEqual(await readTwice(101), [30_000, 30_000]);
    });
});
