/** Tests the renewal times that the simulated API server reports for kubelet Leases. */
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { countRenewals } from "../../../provider/decide/state/lease-renewals";
import { startSimulation } from ".";
import { NODE_LEASES } from "./k0s/kubelet";
import { type KubeObject, RESOURCES } from "./model/store";
import type { ApiTarget } from "./servers/api-request";
import { withRenewals } from "./servers/kubelet-leases";

describe("a simulated kubelet's Lease", () => {
    it("shows each renewal, even if the Lease is older at every read", async () => {
        const sim = await startSimulation({ speed: 0, flapNewNodes: false });
        try {
            sim.addHost("c1", { address: "10.77.0.11" });
            sim.bootstrapController("c1");
            const { clock } = sim.cluster.world;
            const target = { resource: RESOURCES.leases, namespace: NODE_LEASES } as ApiTarget;
            const response = { status: 200, content: { metadata: { name: "c1" } } };
            // The kubelet renews every 10 s, so each read finds a new renewal, with an age that grows by 1 s.
            const times = [11, 11, 11, 11].map((seconds) => {
                clock.advance(seconds);
                const { content } = withRenewals(
                    sim.cluster,
                    target,
                    response,
                    (at) => clock.toEpochMs(at) + clock.drift,
                );
                return String((content as KubeObject).spec?.["renewTime"]);
            });
            assert.equal(countRenewals(times), 3);
        } finally {
            await sim.close();
        }
    });
});
