import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RefusedError } from "../../provider/basics/errors";
import type { RawObject } from "../../provider/model/raw-object";
import { RESOURCES, type SimHost } from "../world/sim";
import { startStandalone } from "../world/engine/manual-changes";
import { useShortLockRelease, TestCluster, withStoredTimeouts } from "../world/support/test-cluster";
import { controller } from "../world/support/provider";

/** c3 lost its data and started without its token: it serves a cluster of its own, with the same CA (safety.md 2). */
describe("a controller that serves a second cluster of the same CA, and whose sshd forwards no ports", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    let c3: SimHost;

    afterEach(() => world.close());

    async function startSecondCluster(isExpelled: boolean): Promise<{ id: string; outs: RawObject }> {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        c3 = sim.getHost("c3");
        const created = await world.create("c3", { backup: { skip: true } });
        if (isExpelled) sim.removeEtcdMember(BigInt(`0x${String(created.outs["memberId"])}`));
        c3.stopService();
        if (isExpelled) sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.etcdMembers, "c3"));
        c3.files.removeTree("/var/lib/k0s/etcd/member");
        sim.world.runAtomically(() => {
            const args = c3.units.installed?.args.filter((arg) => !arg.startsWith("--token-file")) ?? [];
            c3.units.remove("k0scontroller");
            c3.units.install("k0scontroller", args);
        });
        c3.startService();
        await sim.waitUntil("c3 serves", () => sim.world.clusters[1]?.etcd.isAvailable === true, 120);
        await world.settle();
        c3.forbidsForwarding = true;
        return created;
    }

    async function refusalOf({ id, outs }: { id: string; outs: RawObject }): Promise<RefusedError> {
        const error = await controller.delete(id, withStoredTimeouts(outs, { ready: 3 })).then(
            () => undefined,
            (failure: unknown) => failure,
        );
        assert.ok(error instanceof RefusedError, String(error));
        return error;
    }

    function assertUntouched(): void {
        assert.equal(c3.units.installed?.active, "active");
        assert.ok(c3.files.isDirectory("/var/lib/k0s/etcd"));
    }

    /** What the error tells to do. */
    async function stopThere(created: { id: string; outs: RawObject }): Promise<void> {
        c3.stopService();
        await controller.delete(created.id, created.outs);
        assert.deepEqual(world.sim.memberNames(), ["c1", "c2"]);
        assert.equal(c3.units.installed, undefined);
        assert.ok(!c3.files.isDirectory("/var/lib/k0s/etcd"));
    }

    it("is not reset, until somebody stops it there", async () => {
        const created = await startSecondCluster(true);
        const error = await refusalOf(created);
        assert.equal(error.topic, "second-cluster");
        assert.match(error.message, /its SSH server forbids port forwarding[^]*systemctl stop k0scontroller/);
        assertUntouched();
        await stopThere(created);
    });

    it("leaves a ghost behind that is taken out, and is not reset either", async () => {
        const created = await startSecondCluster(false);
        const error = await refusalOf(created);
        assert.equal(error.topic, "second-cluster");
        assert.match(error.message, /the host was not reset[^]*The node has left the cluster[^]*systemctl stop/);
        assert.deepEqual(world.sim.memberNames(), ["c1", "c2"]);
        assertUntouched();
        await stopThere(created);
    });

    it("is not reset where it was started in the midst of its removal", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        c3 = sim.getHost("c3");
        const created = await world.create("c3", { backup: { skip: true } });
        sim.onEvent(({ detail }) => {
            if (!/^PATCH \S+\/etcdmembers\/c3$/.test(detail)) return;
            sim.onEvent(undefined);
            sim.world.runAtomically(() => startStandalone(c3));
        });
        const error = await refusalOf(created);
        assert.equal(error.topic, "second-cluster");
        assert.match(error.message, /now belongs to a different cluster/);
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
        assertUntouched();
    });
});
