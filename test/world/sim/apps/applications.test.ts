/** Tests the simulated scheduler, disruption budgets and workload controllers. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type AppOptions, HOSTNAME, launchUnmanaged, RESOURCES, type Simulation, terminateUnmanaged, ZONE } from "..";
import { isReady } from "../k0s/kubelet";
import { matcherOf } from "../servers/api-request";
import { callApi, patchNodeSpec, startCluster } from "./test-support";

describe("a simulated application", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startCluster(["w1", "w2"]);
        for (const name of ["w1", "w2"]) sim.cluster.apps.label(name, { [ZONE]: name });
    });
    afterEach(() => sim.close());

    const addApp = (options: Partial<AppOptions> = {}) =>
        sim.cluster.apps.add({ name: "web", on: ["w1", "w2"], ...options });
    const getJson = (path: string) => JSON.stringify(callApi(sim, "GET", path));

    /** Cordons the Node and evicts its Ready pods. */
    function drain(name: string): void {
        patchNodeSpec(sim, name, { unschedulable: true });
        for (const { metadata, status } of sim.cluster.store.podsOn(name))
            if (isReady(status)) callApi(sim, "POST", `/api/v1/namespaces/default/pods/${metadata.name}/eviction`);
    }

    for (const [options, reason] of [
        [{ cpu: 1.5 }, "Insufficient cpu"],
        [{ antiAffinity: true }, "node(s) didn't match pod anti-affinity rules"],
        [{ spread: HOSTNAME }, "node(s) didn't match pod topology spread constraints"],
        [{ kind: "StatefulSet", volume: "local" }, "node(s) didn't match PersistentVolume's node affinity"],
        [{ kind: "StatefulSet", volume: "zonal" }, "node(s) didn't match PersistentVolume's node affinity"],
    ] as const) {
        it(`stays Pending after a drain with ${JSON.stringify(options)}`, () => {
            const app = addApp(options);
            drain("w1");
            sim.advance(60);
            assert.deepEqual(app.nodes, ["Pending", "w2"]);
            const pods = getJson("/api/v1/namespaces/default/pods");
            assert.ok(pods.includes(`0/2 nodes are available: 1 ${reason}, 1 node(s) were unschedulable.`), pods);
        });
    }

    it("refuses a second eviction until the first pod's replacement is Ready", () => {
        addApp({ startSeconds: 30, budget: { maxUnavailable: 1 } });
        drain("w1");
        sim.advance(29);
        assert.throws(() => drain("w2"), { status: 429 });
        assert.match(getJson("/apis/apps/v1/namespaces/default/replicasets"), /"readyReplicas":1/);
        sim.advance(2);
        assert.match(getJson("/apis/policy/v1/poddisruptionbudgets"), /"disruptionsAllowed":1/);
    });

    it("moves off a dead node after five minutes, or as a StatefulSet only after the Node is deleted", () => {
        const [web, db] = [addApp(), addApp({ name: "db", kind: "StatefulSet" })];
        sim.getHost("w1").powerOff();
        sim.advance(300);
        assert.deepEqual([web.serving, db.serving], [1, 1]);
        sim.advance(100);
        assert.deepEqual([web.serving, db.serving], [2, 1]);
        sim.cluster.store.delete(RESOURCES.nodes, "w1");
        sim.advance(70);
        assert.equal(db.serving, 2);
    });

    it("keeps all replicas serving during a rollout, and can be scaled and deleted", () => {
        const app = addApp();
        const oldPods = [...app.pods];
        app.rollOut();
        sim.advance(60);
        assert.equal(app.minServing, 2);
        assert.equal(app.pods.length, 2);
        assert.ok(!app.pods.some((pod) => oldPods.includes(pod)), "the rollout left an old pod");
        app.scale(1);
        sim.advance(20);
        assert.equal(app.serving, 1);
        app.delete();
        sim.advance(20);
        assert.deepEqual(sim.cluster.store.list(RESOURCES.pods), []);
    });

    it("runs a DaemonSet pod on an autoscaled Node for as long as the Node exists", () => {
        const app = addApp({ kind: "DaemonSet" });
        launchUnmanaged(sim, "auto");
        sim.advance(30);
        assert.equal(isReady(sim.cluster.store.get(RESOURCES.nodes, "auto")?.status), false);
        sim.advance(20);
        assert.equal(app.serving, 3);
        terminateUnmanaged(sim, "auto");
        sim.advance(100);
        assert.deepEqual(app.nodes, ["w1", "w2"]);
    });

    it("is selected by every form of label selector", () => {
        const { object } = addApp().pods[0] ?? assert.fail();
        const matching = ["app=web", "app!=db", "app in (db, web),!tier", "tier notin (a)", "app"];
        const notMatching = ["app=db", "app notin (db,web)", "!app", "app,tier"];
        const selectsPod = (labelSelector: string) => matcherOf(new URLSearchParams({ labelSelector }))(object);
        assert.deepEqual([...matching, ...notMatching].filter(selectsPod), matching);
    });
});
