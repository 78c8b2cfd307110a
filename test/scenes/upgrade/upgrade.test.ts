import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { buildHostReport } from "../../../provider/inspect/host-report";
import { NODE_UPGRADING_ANNOTATION } from "../../../provider/model/versions/upgrade";
import { dryRun } from "../../../provider/operations/dry-run";
import { Run } from "../../../provider/run/run";
import { inputsFromOutputs } from "../../../provider/state/outputs";
import { K0S_VERSION, RESOURCES } from "../../world/sim";
import { captureLog, captureStages, TestCluster } from "../../world/support/test-cluster";
import { isRestart, NEXT_PATCH, runningVersion, upgradeTo, upgradeLeftovers } from "../../world/support/upgrade";
import { versionOfBinary } from "../../world/sim/model/k0s-binary";

const PENDING = [`upgrade pending: k0s ${K0S_VERSION} to ${NEXT_PATCH}`];

describe("upgrading a node", function () {
    this.timeout("3m");
    let world: TestCluster;
    afterEach(() => world.close());

    it("needs the opt-in, defers a worker until the controllers are done, and keeps an administrator's cordon", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const inputs = { ...upgradeTo(sim, NEXT_PATCH), labels: { zone: "a" } };
        const [c1, w1] = await Promise.all([world.create("c1"), world.create("w1")]);
        const stored = await world.update("c1", c1.id, c1.outs, { k0s: inputs.k0s });
        const log = await captureLog(async () => (w1.outs = await world.update("w1", w1.id, w1.outs, inputs)));
        assert.match(log.join("\n"), /warning: upgrade deferred: controllers are upgraded first/);
        assert.deepEqual([stored["drift"], w1.outs["drift"], sim.events.filter(isRestart)], [[], PENDING, []]);
        assert.deepEqual((await world.refresh("w1", w1))["drift"], PENDING);

        sim.cluster.store.update(
            RESOURCES.nodes,
            "w1",
            (node) => void (node.spec = { ...node.spec, unschedulable: true }),
        );
        const both = await Promise.all([
            world.update("w1", w1.id, w1.outs, inputs),
            world.update("c1", c1.id, stored, inputs),
        ]);
        for (const { status, drift, k0sVersion } of both)
            assert.deepEqual([status, drift, k0sVersion], ["ready", [], NEXT_PATCH]);
        assert.deepEqual(
            sim.events.filter(isRestart).map(({ host }) => host),
            ["c1", "w1"],
        );
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "w1")?.spec?.["unschedulable"], true);
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "c1")?.metadata.labels?.["zone"], "a");
    });

    it("runs the steps that inspect lists, and a worker that joins meanwhile gets the patch release", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const target = { ...upgradeTo(world.sim, NEXT_PATCH), drain: { enabled: true } };
        const { id, outs } = await world.create("c1", target);
        assert.deepEqual(outs["drift"], PENDING);
        const inputs = inputsFromOutputs(outs);
        const { update } = buildHostReport({ ...inputs, name: "c1" }, await dryRun(new Run(), inputs, outs));
        const ran = await captureStages(() => world.update("c1", id, outs, target));
        // A dry run lists neither the drain slot's own read of the workloads, nor what depends on the run's other nodes.
        const steps = ran
            .toSpliced(ran.indexOf("noting the workloads"), 1)
            .filter((stage) => stage !== "tainting the other departing Nodes");
        assert.deepEqual(update, { does: "upgrade", steps, notes: [`k0s ${K0S_VERSION} to ${NEXT_PATCH}`] });

        assert.deepEqual((await world.create("w1", target)).outs["drift"], []);
        assert.deepEqual(world.sim.hosts.map(runningVersion), [NEXT_PATCH, K0S_VERSION, K0S_VERSION, NEXT_PATCH]);
        world.sim.assertInvariants();
    });

    it("stops at a worker whose new kubelet never reports, although its Node is still Ready", async () => {
        world = await TestCluster.start(["w1"], { speed: 5 });
        const { sim } = world;
        const target = upgradeTo(sim, NEXT_PATCH);
        const [c1, w1] = await Promise.all([world.create("c1"), world.create("w1")]);
        await world.update("c1", c1.id, c1.outs, target);
        // The kubelet's certificate does not cover the name that it gets at this restart.
        sim.onEvent(({ detail }) => {
            if (detail === "swap-binary") sim.getHost("w1").hostName = "other";
        });
        await assert.rejects(world.update("w1", w1.id, w1.outs, { ...target, timeouts: { ready: 3 } }), {
            topic: "upgrade-failed",
            message: /^waiting for kubelet/,
        });
        // This annotation holds the other workers back.
        assert.equal(
            sim.cluster.store.get(RESOURCES.nodes, "w1")?.metadata.annotations?.[NODE_UPGRADING_ANNOTATION],
            NEXT_PATCH,
        );
    });

    it("announces the API outage of a single controller once", async () => {
        world = await TestCluster.start([]);
        const { id, outs } = await world.create("c1");
        const log = await captureLog(() => world.update("c1", id, outs, upgradeTo(world.sim, NEXT_PATCH)));
        assert.equal(log.filter((line) => line.includes("the Kubernetes API is unavailable")).length, 1);
    });

    it("neither cordons nor marks the first controller if its backup fails", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        const { id, outs } = await world.create("c1");
        for (const host of sim.hosts) host.failingScripts.set("backup", "the disk is full");
        await assert.rejects(world.update("c1", id, outs, upgradeTo(sim, NEXT_PATCH)), /the disk is full/);
        assert.notEqual(sim.cluster.store.get(RESOURCES.nodes, "c1")?.spec?.["unschedulable"], true);
        assert.deepEqual(upgradeLeftovers(sim), ["k0s.pulumi-mke-next"]);
        assert.deepEqual((await world.refresh("c1", { id, outs }))["drift"], []);
    });

    it("restores the running binary if the upgrade is abandoned between the swap and the restart", async () => {
        world = await TestCluster.start([]);
        const c1 = world.sim.getHost("c1");
        const made = await world.create("c1");
        c1.failingScripts.set("service", "Failed to connect to bus");
        await assert.rejects(world.update("c1", made.id, made.outs, upgradeTo(world.sim, NEXT_PATCH)), {
            topic: "upgrade-failed",
        });
        c1.failingScripts.clear();
        const outs = await world.refresh("c1", made);
        assert.deepEqual(outs["drift"], ["an upgrade of k0s did not complete"]);
        await world.update("c1", made.id, outs);
        assert.equal(versionOfBinary(c1.files.read("/usr/local/bin/k0s")), K0S_VERSION);
        assert.deepEqual(upgradeLeftovers(world.sim), []);
    });

    it("deletes the cluster's record when the last old controller is removed instead of upgraded", async () => {
        world = await TestCluster.start(["c2"]);
        const [c1, c2] = [await world.create("c1"), await world.create("c2")];
        await world.update("c1", c1.id, c1.outs, upgradeTo(world.sim, NEXT_PATCH));
        assert.deepEqual(upgradeLeftovers(world.sim), ["pulumi-mke/upgrade"]);
        await TestCluster.providerFor("c2").delete(c2.id, c2.outs);
        assert.deepEqual([world.sim.memberNames(), upgradeLeftovers(world.sim)], [["c1"], []]);
    });
});
