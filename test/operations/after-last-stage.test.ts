import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "mocha";
import { DEFAULT_TIMING } from "../../provider/lock/timing";
import { RESOURCES, type SimEvent } from "../world/sim";
import type { RawObject } from "../../provider/model/raw-object";
import { TestCluster } from "../world/support/test-cluster";

const MARKER = "/etc/pulumi-mke/node.json";

/** Seen on real machines: the network to the helper was cut for 25 s while a worker's create ended, and the create failed. */
describe("a network that is cut after the last stage of an operation", function () {
    this.timeout("5m");
    let world: TestCluster;
    const { retryIntervalMs } = DEFAULT_TIMING;
    before(() => void Object.assign(DEFAULT_TIMING, { retryIntervalMs: 200 }));
    after(() => void Object.assign(DEFAULT_TIMING, { retryIntervalMs }));
    afterEach(() => world.close());

    /** Nobody reaches c1 any more, from the moment when the host's mark says that nothing is under way. */
    function cutAtTheEnd(): void {
        const { sim } = world;
        sim.onEvent((event) => {
            if (!isLastMark(event)) return;
            sim.onEvent(undefined);
            queueMicrotask(() => {
                sim.getHost("c1").addFirewallRule({ port: 22 });
                sim.world.disconnect(sim.getHost("c1"));
            });
        });
    }

    /** The last change of a join. */
    function isLastMark({ kind, host, detail, values }: SimEvent): boolean {
        const isWritten = kind === "program" && host === "w1" && detail === "write-file" && values?.["FILE"] === MARKER;
        return isWritten && world.sim.getHost("w1").units.installed !== undefined;
    }

    function assertEnded({ status, nodeName }: RawObject): void {
        assert.deepEqual([status, nodeName], ["ready", "w1"]);
        const locks = world.sim.cluster.store.list(RESOURCES.leases).map(({ metadata }) => metadata.name);
        assert.deepEqual(
            locks.filter((name) => name.startsWith("pulumi-mke")),
            [],
        );
    }

    it("does not make it a failed one, nor leaves its lock, where another controller answers", async () => {
        world = await TestCluster.start(["c2"]);
        cutAtTheEnd();
        const { outs } = await world.create("w1");
        assertEnded(outs);
        assert.ok(world.sim.events.some(({ detail }) => detail.startsWith("firewall")));
        world.sim.assertInvariants();
    });

    it("is waited for where there is one controller", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        cutAtTheEnd();
        const creating = world.create("w1");
        await sim.waitUntil("it is cut", () => sim.events.some(({ detail }) => detail.startsWith("firewall")));
        const cut = sim.now;
        await sim.waitUntil("25 s have passed", () => sim.now > cut + 25);
        sim.getHost("c1").clearFirewall();
        assertEnded((await creating).outs);
    });
});
