/** Tests that the demo's clients count requests as failed when the simulated cluster cannot serve them. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, it } from "mocha";
import { DemoCluster, OLD_NODES } from "./cluster";
import { measureTraffic } from "./traffic";

describe("the demo's traffic", () => {
    let cluster: DemoCluster;

    beforeEach(async () => {
        cluster = await DemoCluster.start();
    });
    afterEach(() => cluster.sim.close());

    /** Sends one request of each kind after these machines have lost power. */
    function measureAfterPowerLoss(machines: readonly string[]) {
        for (const name of machines) cluster.sim.getHost(name).powerOff();
        return measureTraffic(cluster, () => sleep(100));
    }

    it("counts no failure in a healthy cluster", async () => {
        assert.deepEqual(await measureAfterPowerLoss([]), {
            api: { sent: 1, failures: [] },
            database: { sent: 1, failures: [] },
        });
    });

    for (const [request, machines, target, reason] of [
        ["an API request without an etcd quorum", ["c1", "c2"], "api", /HTTP 500/],
        ["an API request without a controller", OLD_NODES.controllers, "api", /ECONNRESET|disconnected/],
        ["a write to a dead replica that is still Ready", ["w1"], "database", /connection refused/],
        ["a write without a majority of the replicas", ["w2", "w3"], "database", /no quorum/],
    ] as const) {
        it(`counts ${request} as failed`, async () => {
            const traffic = await measureAfterPowerLoss(machines);
            assert.match(traffic[target].failures.join(), reason);
        });
    }
});
