/** Tests the renewal times that the simulated API server reports for kubelet Leases. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { countRenewals } from "../../../provider/decide/dead-nodes/lease-renewals";
import { NODE_LEASES } from "./k0s/kubelet";
import { type KubeObject, RESOURCES } from "./model/store";
import type { ApiTarget } from "./servers/api-request";
import { withRenewals } from "./servers/kubelet-leases";
import { closeAll, startWithHosts } from "./test-setup";

describe("a simulated kubelet's Lease", () => {
    afterEach(closeAll);

    it("shows each renewal, even if the Lease is older at every read", async () => {
        const { cluster, world } = await startWithHosts(1, { speed: 0, flapNewNodes: false });
        const target = { resource: RESOURCES.leases, namespace: NODE_LEASES } as ApiTarget;
        const response = { status: 200, content: { metadata: { name: "c1" } } };
        const toRealTime = (seconds: number) => world.clock.toEpochMs(seconds) + world.clock.realTimeOffsetMs;
        // The kubelet renews every 10 s, so each of the four reads finds a new renewal, with an age that grows by 1 s.
        const renewTimes = Array.from({ length: 4 }, () => {
            world.clock.advance(11);
            const { content } = withRenewals(cluster, target, response, toRealTime);
            return String((content as KubeObject).spec?.["renewTime"]);
        });
        assert.equal(countRenewals(renewTimes), 3);
    });
});
