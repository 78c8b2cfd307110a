/** Tests joins, drift repair and the drain of a worker on a real cluster. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, clusterSnapshot, waitForStableNodes } from "./checks";
import { describeOnLab } from "./lab";
import { c1, c2, c3, runOn, w1 } from "./machines";
import { MIN_AVAILABLE, podsOf, REPLICAS, replicasDuring, startPods } from "./pods";

const FILE = "/opt/lab/file";
/** The worker's inputs that configure the host itself. */
const WORKER_INPUTS = {
    environment: { LAB: "here" },
    files: { [FILE]: { content: "for the lab" } },
    hooks: { afterAdd: [`cp ${FILE} /run/lab-added`] },
    pool: { name: "lab", maxUnavailable: 1 },
};
const NODES = { controllers: [c2, c3], workers: [w1], workerInputs: WORKER_INPUTS };

describeOnLab("nodes of a real cluster", (lab) => {
    it("joins two controllers and a worker to the first controller", async () => {
        await lab().up(NODES);
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
        assert.equal(await runOn(w1, `cat ${FILE} /run/lab-added`), "for the lab".repeat(2));
        const variables = await runOn(w1, "tr '\\0' '\\n' < /proc/$(systemctl show -P MainPID k0sworker)/environ");
        assert.match(variables, /^LAB=here$/m);
    });

    it("changes nothing when run again", async () => {
        assert.deepEqual((await lab().up(NODES)).changes, { same: 4 });
    });

    it("detects a stopped k0s service on refresh, and starts the service again", async () => {
        await runOn(w1, "systemctl stop k0sworker");
        await lab().engine.refresh();
        const drifted = await lab().engine.outputsOf("w1");
        assert.equal(drifted["status"], "degraded");
        assert.notDeepEqual(drifted["drift"], []);
        await lab().up(NODES);
        assert.equal((await runOn(w1, "systemctl is-active k0sworker")).trim(), "active");
        assert.equal((await lab().engine.outputsOf("w1"))["status"], "ready");
        assert.deepEqual((await lab().up(NODES)).changes, { same: 4 });
    });

    it("refuses a worker resource that points at a controller, and changes nothing", async () => {
        const before = await clusterSnapshot(c1, [c1]);
        const refusal = await lab().failingUp({ ...NODES, workers: [w1, c1] });
        assert.match(refusal, /the resource is a worker, the host is not/);
        assert.match(refusal, /docs\/runbook\.md#wrong-role/);
        assert.deepEqual(await clusterSnapshot(c1, [c1]), before);
        assert.deepEqual((await lab().up(NODES)).changes, { same: 4 });
    });

    it("respects a disruption budget while draining a worker, and does not wait for DaemonSet pods", async () => {
        await waitForStableNodes(c1);
        await startPods(c1);
        const onWorker = (await podsOf(c1, "shop")).filter(({ node }) => node === w1.name);
        assert.ok(onWorker.length > REPLICAS - MIN_AVAILABLE, "the worker has too few pods to test the budget");
        const outputStart = lab().output.length;
        const readyCounts = await replicasDuring(c1, () => lab().up({ controllers: [c2, c3] }));
        console.log(`  ready replicas while the worker left: ${readyCounts.join(" ")}`);
        assert.ok(readyCounts.length > onWorker.length, "the watch recorded too few changes");
        assert.ok(Math.min(...readyCounts) >= MIN_AVAILABLE, `fewer than ${MIN_AVAILABLE} replicas were ready`);
        await assertCluster({ controllers: [c1, c2, c3], blank: [w1] });
        assert.equal(await runOn(w1, "ls -d /opt/lab 2>/dev/null; true"), "");
        const evicted = new RegExp(`w1 .*draining … ${onWorker.length} pods evicted`);
        assert.match(lab().output.slice(outputStart), evicted, "only the Deployment's pods must be evicted");
    });
});
