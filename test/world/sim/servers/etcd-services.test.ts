/** Tests the simulated etcd's `MemberAdd`, which the provider's own tests never call. */
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startSimulation } from "..";
import { ETCD_SERVICES } from "./etcd-services";

describe("the simulated etcd's MemberAdd", () => {
    it("returns an IPv6 peer URL unchanged", async () => {
        const sim = await startSimulation({ speed: 0 });
        try {
            const host = sim.addHost("c1", { address: "fd00::11" });
            const cluster = sim.bootstrapController("c1");
            const daemon = cluster.daemonOnHost(host);
            assert.ok(daemon?.member);
            const receiver = { daemon, cluster, etcd: cluster.etcd, member: daemon.member };
            const peerURLs = ["https://[fd00::12]:2380"];
            const response = await ETCD_SERVICES["Cluster"]?.["memberAdd"]?.(receiver, { peerURLs, isLearner: true });
            assert.deepEqual((response?.["member"] as { peerURLs: string[] }).peerURLs, peerURLs);
        } finally {
            await sim.close();
        }
    });
});
