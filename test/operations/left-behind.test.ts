import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RESOURCES } from "../world/sim";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";
import { currentRun } from "../world/support/provider";

describe("the Node of a wiped host", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    it("does not block a join, and goes when the host is removed", async () => {
        world = await TestCluster.start(["c2", "w1"]);
        const { sim } = world;
        const made = await world.create("w1");
        const host = sim.getHost("w1");
        const { machineId } = host;
        host.replaceWithBlankMachine({ keepsHostKey: true });
        host.machineId = machineId;
        await world.settle();
        await world.create("c3", { backup: { skip: true } });
        await TestCluster.providerFor("w1").delete(made.id, made.outs);
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "w1"), undefined);
    });

    it("is ignored by the health checks of its run while it is rebuilt or removed", async () => {
        world = await TestCluster.start(["c2", "w1"]);
        const { sim } = world;
        const { id, outs } = await world.create("w1");
        const clusterId = String(outs["clusterId"]);
        const departing = (): string[] => currentRun().inFlight.listNodesInTransition(clusterId);
        const seen: (readonly string[])[] = [];
        sim.onEvent(({ kind, detail }) => {
            if (kind === "api-write" && detail.includes("/leases")) seen.push(departing());
        });
        const moved = async (operation: () => Promise<unknown>): Promise<void> => {
            seen.length = 0;
            await operation();
            assert.ok(seen.length > 0);
            assert.ok(
                seen.every((names) => names.join() === "w1"),
                JSON.stringify(seen),
            );
            assert.deepEqual(departing(), []);
        };
        sim.getHost("w1").replaceWithBlankMachine({ keepsHostKey: true });
        await world.settle();
        let rebuilt = await world.refresh("w1", { id, outs });
        await moved(async () => (rebuilt = await world.update("w1", id, rebuilt)));
        await moved(() => TestCluster.providerFor("w1").delete(id, rebuilt));
    });
});

describe("a controller that leaves", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    it("takes its Lease along, whatever its Node is called", async () => {
        world = await TestCluster.start(["c2"]);
        const leases = (): string[] =>
            world.sim.cluster.store.list(RESOURCES.leases).map(({ metadata }) => metadata.name);
        const before = leases();
        for (const role of ["controller", "controller+worker"]) {
            const { id, outs } = await world.create("c3", { role, nodeName: "node-3", backup: { skip: true } });
            assert.equal(leases().length, before.length + (role === "controller" ? 1 : 2));
            await TestCluster.providerFor("c3").delete(id, outs);
            assert.deepEqual(leases(), before);
        }
    });
});
