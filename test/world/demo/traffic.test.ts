import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, it } from "mocha";
import { DemoCluster, OLD_NODES } from "./cluster";
import { measureTraffic, type Traffic } from "./traffic";

describe("the demo's traffic", () => {
    let cluster: DemoCluster;

    beforeEach(async () => {
        cluster = await DemoCluster.start();
    });
    afterEach(() => cluster.sim.close());

    /** Sends one request of each kind after these machines have lost power. */
    function measureWithout(machines: readonly string[]): Promise<Traffic> {
        for (const name of machines) cluster.sim.getHost(name).powerOff();
        return measureTraffic(cluster, () => sleep(100));
    }

    it("counts no failure in a healthy cluster", async () => {
        assert.deepEqual(await measureWithout([]), {
            api: { sent: 1, failures: [] },
            database: { sent: 1, failures: [] },
        });
    });

    for (const [title, machines, target, reason] of [
        ["an API request without an etcd quorum", ["c1", "c2"], "api", /HTTP 500/],
        ["an API request without a controller", OLD_NODES.controllers, "api", /ECONNRESET|disconnected/],
        ["a write to a dead replica that is still Ready", ["w1"], "database", /connection refused/],
        ["a write without a majority of the replicas", ["w2", "w3"], "database", /no quorum/],
    ] as const) {
        it(`counts ${title} as failed`, async () => {
            assert.match((await measureWithout(machines))[target].failures.join(), reason);
        });
    }
});
