import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";

describe("a listed controller that is no member and is switched off", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    it("does not keep another one from joining @long", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        sim.getHost("c3").powerOff();
        sim.addHost("c4", { address: sim.getHost("c3").address.replace(/\d+$/, "14") });
        const { outs } = await world.create("c4", { backup: { skip: true } });
        assert.equal(outs["status"], "ready");
        assert.deepEqual(sim.memberNames(), ["c1", "c2", "c4"]);
    });
});
