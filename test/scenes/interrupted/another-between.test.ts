import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { RESOURCES } from "../../world/sim";
import { useShortLockRelease, runUntilKilled, ChangeRecorder, TestCluster } from "../../world/support/test-cluster";
import { controller } from "../../world/support/provider";

describe("a dead controller's removal that was killed, and another operation on the control plane after it", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    it("is finished all the same, although nothing but its record explains what is left @long", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        sim.addJoinedNode("c3", "controller");
        const gone: RawObject = { role: "controller", onUnreachable: "remove-from-cluster", timeouts: { connect: 4 } };
        const { id, outs } = await world.create("c3", gone);
        sim.getHost("c3").powerOff();
        const watch = new ChangeRecorder(sim, { change: "etcd-write c1 MemberRemove ID", occurrence: 1 });
        await runUntilKilled(world, () => controller.delete(id, outs));
        assert.ok(watch.hasKilled);
        await world.settle();
        const { annotations = {} } = sim.cluster.store.get(RESOURCES.etcdMembers, "c3")?.metadata ?? {};
        assert.equal(annotations["pulumi-mke/leave-member-id"], outs["memberId"]);
        sim.addHost("c4", { address: sim.getHost("c3").address.replace(/\d+$/, "14") });
        const controllers = ["c1", "c2"].map((name) => ({
            host: sim.getHost(name).address,
            connection: sim.connectionArgs(name),
        }));
        await world.create("c4", { cluster: { controllers } });
        await controller.delete(id, outs);
        assert.deepEqual(sim.memberNames(), ["c1", "c2", "c4"]);
        assert.equal(sim.cluster.store.get(RESOURCES.etcdMembers, "c3"), undefined);
        const leases = sim.cluster.store.list(RESOURCES.leases).map(({ metadata }) => metadata.name);
        assert.ok(!leases.includes("pulumi-mke-control-plane"), "what is finished is not kept");
    });
});
