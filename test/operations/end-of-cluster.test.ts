import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RESOURCES } from "../world/sim";
import { useShortLockRelease, runUntilKilled, ChangeRecorder, TestCluster } from "../world/support/test-cluster";
import { controller, newRun, worker } from "../world/support/provider";

const PROGRAM = { onLastController: "reset", backup: { skip: true } };

describe("the end of a cluster, on a simulated one", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    for (const [what, name, role, why] of [
        ["a Node", "w1", "worker", /other Nodes still exist: w1/],
        ["a member", "c2", "controller", /it is not the only etcd member/],
    ] as const) {
        it(`is refused where ${what} appears after the first look`, async () => {
            world = await TestCluster.start([]);
            const { sim } = world;
            const { id, outs } = await world.create("c1", PROGRAM);
            sim.onEvent((event) => {
                if (event.kind !== "api-write" || !event.detail.includes("/leases")) return;
                sim.onEvent(undefined);
                sim.addJoinedNode(name, role);
            });
            await assert.rejects(controller.delete(id, outs), { message: why });
            assert.equal(sim.getHost("c1").units.installed?.active, "active");
        });
    }

    for (const [listing, names] of [
        ["blank controllers", ["c2", "c3"]],
        ["only itself", ["c1"]],
    ] as const) {
        it(`can be repeated after its last change, if the controller lists ${listing}`, async () => {
            world = await TestCluster.start([]);
            const controllers = names.map((name) => ({
                host: world.sim.getHost(name).address,
                connection: world.sim.connectionArgs(name),
            }));
            const { id, outs } = await world.create("c1", { ...PROGRAM, cluster: { controllers } });
            await TestCluster.remove("c1", { id, outs });
            await TestCluster.remove("c1", { id, outs });
            for (const other of [{ onLastController: "fail" }, { machineId: "another" }])
                await assert.rejects(TestCluster.remove("c1", { id, outs: { ...outs, ...other } }), {
                    message: /finding a usable controller/,
                });
        });
    }

    it("resets no machine on which somebody made another cluster since", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const one = await world.create("c1", { ...PROGRAM, onUnreachable: "remove-from-cluster" });
        const c1 = sim.getHost("c1");
        c1.stopService();
        // As `k0s reset` does: our marker stays.
        sim.world.runAtomically(() => {
            for (const directory of ["/var/lib/k0s", "/etc/k0s"]) c1.files.removeTree(directory);
            c1.units.remove("k0scontroller");
        });
        sim.bootstrapController("c1");
        await sim.runFor(60);
        assert.deepEqual((await world.refresh("c1", one))["drift"], ["the host belongs to another cluster"]);
        for (const act of [() => undefined, () => c1.stopService()]) {
            act();
            await assert.rejects(controller.delete(one.id, one.outs), { message: /#foreign-cluster/ });
            assert.notEqual(c1.units.installed, undefined);
        }
    });

    it("may be called off: what is removed later is one controller of those that joined since", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const itself = { host: sim.getHost("c1").address, connection: sim.connectionArgs("c1") };
        const one = await world.create("c1", { ...PROGRAM, cluster: { controllers: [itself] } });
        new ChangeRecorder(sim, { change: "program c1 service disable", occurrence: 1 });
        await runUntilKilled(world, () => controller.delete(one.id, one.outs));
        const c1 = sim.getHost("c1");
        await sim.runFor(60);
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        await sim.runFor(60);
        newRun();
        // Its service is disabled, so that it stays down after a reboot.
        c1.powerOff();
        c1.powerOn();
        await sim.runFor(60);
        assert.notEqual(c1.units.installed?.active, "active");
        await controller.delete(one.id, one.outs);
        assert.deepEqual([...sim.memberNames()].sort(), ["c2", "c3"]);
        assert.equal(c1.units.installed, undefined);
    });

    it("resets no machine that is not provably ours", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const one = await world.create("c1", PROGRAM);
        const two = await world.create("w1");
        const w1 = sim.getHost("w1");
        w1.stopService();
        sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.nodes, "w1"));
        await controller.delete(one.id, one.outs);
        w1.machineId = "another-machine";
        await worker.delete(two.id, two.outs);
        assert.notEqual(w1.units.installed, undefined, "its service is still there");
    });
});
