import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RefusedError } from "../../provider/basics/errors";
import { RESOURCES } from "../world/sim";
import { ControllerDaemon } from "../world/sim/k0s/controller";
import { publishControlNode, publishEtcdMember, publishEtcdMemberStatus } from "../world/sim/k0s/controller-objects";
import { isReady } from "../world/sim/k0s/kubelet";
import { useShortLockRelease, captureLog, TestCluster } from "../world/support/test-cluster";
import { newRun } from "../world/support/provider";
import { isRestart, NEXT_PATCH, upgradeTo } from "../world/support/upgrade";

describe("a machine that was renamed", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());
    const isNodeReady = (): boolean => isReady(world.sim.cluster.store.get(RESOURCES.nodes, "w1")?.status);

    it("says so at once, and is mended by its old name", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const made = await world.create("w1");
        const host = sim.getHost("w1");
        const restart = (): void => {
            host.stopService();
            host.startService();
        };
        host.hostName = "Gitea-7";
        restart();
        await sim.waitUntil("the Node is NotReady", () => !isNodeReady());
        const outs = await world.refresh("w1", made);
        assert.match(String(outs["state"]), /^the machine was renamed to gitea-7, but its Node is w1/);
        await assert.rejects(world.update("w1", made.id, outs), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /renamed to gitea-7[^]*`hostnamectl set-hostname w1`[^]*#renamed-machine/);
            return true;
        });
        // The way out.
        host.hostName = "w1";
        restart();
        await sim.waitUntil("the Node is Ready", isNodeReady);
        assert.equal((await world.update("w1", made.id, outs))["status"], "ready");
    });

    it("is only reported while k0s runs, and no restart until its name is restored", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const target = upgradeTo(sim, NEXT_PATCH);
        const [c1, w1] = await Promise.all([world.create("c1"), world.create("w1")]);
        await world.update("c1", c1.id, c1.outs, target);
        sim.getHost("w1").hostName = "w1.corp.example";
        const log = await captureLog(async () => (w1.outs = await world.refresh("w1", w1)));
        assert.match(log.join("\n"), /warning: the machine was renamed to w1\.corp\.example/);
        assert.match(String(w1.outs["drift"]), /^not repaired by up: the machine was renamed/);

        const since = sim.events.length;
        const refusal = { topic: "renamed-machine", message: /`hostnamectl set-hostname w1`/ };
        for (const change of [target, { installFlags: ["--debug"] }])
            await assert.rejects(world.update("w1", w1.id, w1.outs, change), refusal);
        const disruptions = sim.events
            .slice(since)
            .filter((event) => isRestart(event) || event.detail.includes("/nodes/w1"));
        assert.deepEqual(disruptions, []);
        const tainted = await world.update("w1", w1.id, w1.outs, { taints: ["a:NoSchedule"] });

        sim.getHost("w1").hostName = "w1";
        newRun();
        assert.equal((await world.update("w1", w1.id, tainted, target))["k0sVersion"], NEXT_PATCH);
    });

    it("leaves no objects of its new name, where it got that in the midst of its removal", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const { id, outs } = await world.create("c3", { backup: { skip: true } });
        const host = sim.getHost("c3");
        sim.onEvent(({ detail }) => {
            if (!detail.startsWith("PATCH /api/v1/nodes/")) return;
            sim.onEvent(undefined);
            host.hostName = "c3-again";
            const { daemon } = host.units;
            assert.ok(daemon instanceof ControllerDaemon);
            // As its k0s does when it starts.
            Object.assign(daemon, { config: { ...daemon.config, nodeName: host.hostName } });
            for (const publish of [publishEtcdMember, publishEtcdMemberStatus, publishControlNode]) publish(daemon);
            sim.cluster.acquireLease(daemon);
        });
        await TestCluster.providerFor("c3").delete(id, outs);
        for (const kind of [RESOURCES.etcdMembers, RESOURCES.controlNodes]) {
            const names = sim.cluster.store.list(kind).map(({ metadata }) => metadata.name);
            assert.deepEqual(names, ["c1", "c2"]);
        }
        const leases = sim.cluster.store.list(RESOURCES.leases).map(({ metadata }) => metadata.name);
        assert.deepEqual(leases, ["c1", "c2", "k0s-ctrl-c1", "k0s-ctrl-c2"]);
    });
});
