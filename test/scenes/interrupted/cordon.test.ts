import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RESOURCES } from "../../world/sim";
import type { KubeObject } from "../../world/sim/model/store";
import { useShortLockRelease, runUntilKilled, ChangeRecorder, TestCluster } from "../../world/support/test-cluster";
import { worker } from "../../world/support/provider";

describe("a cordon", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());
    const node = (): KubeObject | undefined => world.sim.cluster.store.get(RESOURCES.nodes, "w1");
    const change = (by: (object: KubeObject) => void): void => {
        const { sim } = world;
        sim.world.runAtomically(() => sim.cluster.store.update(RESOURCES.nodes, "w1", by));
    };
    const annotation = (): string | undefined => node()?.metadata.annotations?.["pulumi-mke/cordoned"];
    const isCordoned = (): boolean => node()?.spec?.["unschedulable"] === true;

    for (const uncordonedBy of ["the next up", "somebody else, who leaves our mark"]) {
        it(`of a person's stays, after one of ours was left by a killed removal and taken back by ${uncordonedBy}`, async () => {
            world = await TestCluster.start(["w1"]);
            const { sim } = world;
            const made = await world.create("w1");
            const watch = new ChangeRecorder(sim, { change: "api-write c1 PATCH /api/v1/nodes/w1", occurrence: 1 });
            await runUntilKilled(world, () => worker.delete(made.id, made.outs));
            assert.ok(watch.hasKilled);
            assert.deepEqual([isCordoned(), annotation() !== undefined], [true, true]);
            if (uncordonedBy !== "the next up") change((object) => delete object.spec?.["unschedulable"]);
            const outs = await world.update("w1", made.id, await world.refresh("w1", made));
            assert.deepEqual([isCordoned(), annotation(), outs["status"]], [false, undefined, "ready"]);
            change((object) => (object.spec = { ...object.spec, unschedulable: true }));
            await world.update("w1", made.id, outs);
            assert.equal(isCordoned(), true);
        });
    }
});
