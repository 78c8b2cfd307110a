import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";

const SKIP = { backup: { skip: true } };

describe("the only controller that there is", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    it("is updated while a second one joins in the same run: that one helps as soon as it can", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const { id, outs } = await world.create("c1", SKIP);
        const joins = new Promise<void>((resolve) => {
            sim.onEvent(() => {
                if (sim.members().length === 2) resolve();
            });
        });
        const second = world.create("c2", SKIP);
        await joins;
        const first = world.update("c1", id, outs, { ...SKIP, installFlags: ["--debug"] });
        const [updated, made] = await Promise.allSettled([first, second]);
        assert.equal(updated.status === "fulfilled" ? updated.value["status"] : updated.reason, "ready");
        assert.equal(made.status === "fulfilled" ? made.value.outs["status"] : made.reason, "ready");
    });
});
