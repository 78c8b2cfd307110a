import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { messageOf } from "../../../provider/basics/errors";
import type { RawObject } from "../../../provider/model/raw-object";
import { useShortLockRelease, TestCluster } from "../../world/support/test-cluster";
import { controller } from "../../world/support/provider";

describe("a controller whose power is cut in the middle of its removal", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    it("is removed to the end once it is back, although a worker is broken by then", async () => {
        world = await TestCluster.start(["c2", "c3", "w1"]);
        const { sim } = world;
        const c3 = sim.getHost("c3");
        const inputs = { backup: { skip: true }, timeouts: { connect: 5, ready: 5 }, allowStrandedWorkers: true };
        const { id, outs } = await world.create("c3", inputs);
        sim.onEvent(({ kind, detail, host }) => {
            if (kind === "program" && detail === "service" && host === "c3" && !sim.memberNames().includes("c3"))
                c3.powerOff();
        });
        // If time remains for a new round, that round refuses the unreachable host.
        await assert.rejects(controller.delete(id, outs), {
            name: /^(Connection|Timeout|Refused)Error$/,
            message: /connect|unreachable/i,
        });
        sim.onEvent(undefined);
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
        sim.getHost("w1").powerOff();
        await world.settle();
        await assert.rejects(controller.delete(id, outs), (error: unknown) => {
            assert.match(messageOf(error), /Nothing more was changed/);
            return true;
        });
        c3.powerOn();
        await world.settle();
        await controller.delete(id, outs);
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
        assert.equal(c3.units.installed, undefined);
    });
});

describe("a controller that is restarted for other settings, while the only other one loses its power", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    it("has its old settings back, says what is missing, and gets the new ones once the other is there again @long", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        const c1 = sim.getHost("c1");
        const inputs = { backup: { skip: true }, timeouts: { connect: 5, ready: 5 } };
        const { id, outs } = await world.create("c2", inputs);
        const changed = { ...inputs, installFlags: ["--debug"] };
        sim.onEvent(({ kind, detail, host }) => {
            if (kind === "host" && host === "c2" && detail === "k0scontroller runs")
                sim.world.clock.after(0, () => c1.powerOff());
        });
        await assert.rejects(world.update("c2", id, outs, changed), (error: unknown) => {
            assert.match(messageOf(error), /check that k0s runs on the other controllers \(10\.\d+\.\d+\.11\)/);
            assert.match(messageOf(error), /old settings were restored, but k0s does not come up with them either/);
            return true;
        });
        sim.onEvent(undefined);
        c1.powerOn();
        await world.settle();
        await world.update("c2", id, outs, changed);
        assert.match(sim.getHost("c2").units.installed?.args.join(" ") ?? "", /--debug/);
    });
});

describe("a controller whose way to the others' etcd closes while it joins", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    it("founds no cluster of its own, and joins once the way is open", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        const others = [sim.getHost("c1"), sim.getHost("c2")];
        const from = sim.getHost("c3").address;
        sim.onEvent(({ kind, detail, host }) => {
            if (kind !== "host" || host !== "c3" || detail !== "k0scontroller installed") return;
            for (const other of others) sim.world.clock.after(0, () => other.addFirewallRule({ port: 2380, from }));
        });
        const inputs = { backup: { skip: true }, timeouts: { connect: 5, ready: 5 } };
        const failed = await world.create("c3", inputs).then(
            () => assert.fail("it cannot join"),
            (error: unknown) => error as Error & { readonly id: string; readonly properties: RawObject },
        );
        sim.onEvent(undefined);
        assert.match(failed.message, /k0s does not stay up/);
        await world.settle();
        assert.equal(sim.world.clusters.length, 1);
        for (const other of others) other.clearFirewall();
        await world.update("c3", failed.id, failed.properties, inputs);
        assert.deepEqual(sim.memberNames(), ["c1", "c2", "c3"]);
        sim.assertInvariants();
    });
});
