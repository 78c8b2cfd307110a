/** Tests the simulated StatefulSets, operators, claims and volumes. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import {
    type App,
    type AppOptions,
    ARGO_WORKFLOW,
    CLOUDNATIVE_PG,
    launchUnmanaged,
    RESOURCES,
    type Simulation,
    VIRTUAL_MACHINE,
} from "..";
import { discover } from "../servers/api-discovery";
import { callApi, patchNodeSpec, startCluster } from "./test-support";

const NAMESPACE_PATH = "/api/v1/namespaces/default";

describe("a simulated stateful application", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startCluster(["w1", "w2", "w3"]);
    });
    afterEach(() => sim.close());

    const addApp = (options: Partial<AppOptions>) =>
        sim.cluster.apps.add({ name: "db", kind: "StatefulSet", on: ["w1", "w2"], ...options });
    const podNames = ({ pods }: App) => pods.map(({ object }) => object.metadata.name).sort();
    const volumePhases = () => sim.cluster.store.list(RESOURCES.volumes).map(({ status }) => status?.["phase"]);
    const get = (path: string) => callApi(sim, "GET", path);
    const evict = (podName = "") => callApi(sim, "POST", `${NAMESPACE_PATH}/pods/${podName}/eviction`);

    it("keeps a deleted claim until its scheduled pod is gone, and then gets an empty volume", () => {
        const app = addApp({ on: ["w1"], volume: "local", reclaimPolicy: "Retain" });
        const path = `${NAMESPACE_PATH}/persistentvolumeclaims/data-db-0`;
        const { uid } = get(path).metadata;
        assert.throws(() => callApi(sim, "DELETE", path, { preconditions: { uid: "another" } }), { status: 409 });
        callApi(sim, "DELETE", path, { preconditions: { uid } });
        sim.advance(60);
        assert.ok(get(path).metadata.deletionTimestamp);
        patchNodeSpec(sim, "w1", { unschedulable: true });
        evict("db-0");
        sim.advance(30);
        assert.notEqual(get(path).metadata.uid, uid);
        assert.deepEqual([app.nodes, app.serving, volumePhases().sort()], [["w2"], 1, ["Bound", "Released"]]);
    });

    it("creates an instance with a new name only after both the claim and its Pending pod are deleted", () => {
        const app = addApp(CLOUDNATIVE_PG);
        patchNodeSpec(sim, "w1", { unschedulable: true });
        evict("db-1");
        sim.advance(30);
        callApi(sim, "DELETE", `${NAMESPACE_PATH}/persistentvolumeclaims/db-1`);
        sim.advance(60);
        const pod = get(`${NAMESPACE_PATH}/pods/db-1`);
        assert.match(JSON.stringify(pod.status), /available: persistentvolumeclaim \\"db-1\\" not found\./);
        callApi(sim, "DELETE", `${NAMESPACE_PATH}/pods/db-1`, { preconditions: { uid: pod.metadata.uid } });
        sim.advance(60);
        assert.deepEqual([podNames(app), app.nodes, app.serving], [["db-2", "db-3"], ["w2", "w3"], 2]);
        assert.deepEqual(volumePhases(), ["Bound", "Bound"]);
    });

    it("lists and serves the scale subresource only if the CustomResourceDefinition has one", () => {
        addApp(CLOUDNATIVE_PG);
        addApp({ ...ARGO_WORKFLOW, name: "etl" });
        const discoveryJson = (groupVersion: string) => JSON.stringify(discover(sim.cluster, `/apis/${groupVersion}`));
        assert.match(discoveryJson("postgresql.cnpg.io/v1"), /"namespaced":true,"kind":"Cluster".*"clusters\/scale"/);
        const workflowEntries = discoveryJson("argoproj.io/v1alpha1").match(/workflows[\w/]*/g);
        assert.deepEqual(workflowEntries, ["workflows", "workflows/status"]);
        assert.equal(discover(sim.cluster, "/apis/example.com/v1"), undefined);
        const scale = get("/apis/postgresql.cnpg.io/v1/namespaces/default/clusters/db/scale");
        assert.deepEqual(scale.spec, { replicas: 2 });
        const workflowScalePath = "/apis/argoproj.io/v1alpha1/namespaces/default/workflows/etl/scale";
        assert.throws(() => get(workflowScalePath), { status: 404 });
    });

    it("sets an evicted pod's deletionTimestamp to the end of the grace period, and removes the pod when its container exits", () => {
        const app = addApp({ graceSeconds: 7200, shutdownSeconds: 1200 });
        const graceEnd = Date.parse(sim.cluster.now()) + 7200_000;
        evict("db-0");
        app.isStuck = true;
        sim.advance(1190);
        evict("db-0");
        const { deletionTimestamp = "", deletionGracePeriodSeconds } = get(`${NAMESPACE_PATH}/pods/db-0`).metadata;
        assert.deepEqual([Date.parse(deletionTimestamp), deletionGracePeriodSeconds], [graceEnd, 7200]);
        sim.advance(30);
        assert.deepEqual(podNames(app), ["db-1"]);
    });

    it("removes a deleted pod only after its kubelet has restarted", () => {
        sim.addPod("w1", { name: "probe" });
        sim.getHost("w1").powerOff();
        callApi(sim, "DELETE", `${NAMESPACE_PATH}/pods/probe`);
        sim.advance(60);
        assert.ok(get(`${NAMESPACE_PATH}/pods/probe`).metadata.deletionTimestamp);
        sim.getHost("w1").powerOn();
        sim.advance(60);
        assert.throws(() => get(`${NAMESPACE_PATH}/pods/probe`), { status: 404 });
    });

    it("recreates no pod of an ordered set while a lower ordinal is unready", () => {
        const app = addApp({ ordered: true, volume: "local" });
        sim.getHost("w1").missingImages.add("db");
        for (const name of podNames(app)) evict(name);
        sim.advance(60);
        assert.deepEqual(podNames(app), ["db-0"]);
        sim.getHost("w1").missingImages.clear();
        sim.advance(60);
        assert.equal(app.serving, 2);
    });

    it("replaces the owner of an evicted virtual machine, but not the pod of a workflow", () => {
        const machine = addApp({ ...VIRTUAL_MACHINE, on: ["w1"] });
        const workflow = addApp({ ...ARGO_WORKFLOW, name: "etl", runSeconds: 30 });
        const path = "/apis/kubevirt.io/v1/namespaces/default/virtualmachineinstances/db";
        const before = get(path).metadata;
        for (const app of [machine, workflow]) evict(podNames(app)[0]);
        sim.advance(60);
        const after = get(path).metadata;
        assert.notEqual(after.uid, before.uid);
        assert.deepEqual([after.ownerReferences, machine.serving], [before.ownerReferences, 1]);
        assert.equal(workflow.pods.length, 1);
        assert.equal(workflow.pods[0]?.hasFinished, true);
    });

    it("makes the standby Ready only after the leader has exited", () => {
        const app = addApp({ hasStandby: true });
        const readiness = () => ["db-0", "db-1"].map((name) => app.podNamed(name)?.isHealthy === true);
        sim.advance(60);
        assert.deepEqual(readiness(), [true, false]);
        evict("db-0");
        sim.advance(60);
        assert.deepEqual(readiness(), [false, true]);
    });

    it("avoids a Node with a PreferNoSchedule taint unless no other Node fits", () => {
        for (const name of ["w1", "w2"])
            patchNodeSpec(sim, name, { taints: [{ key: "leaving", effect: "PreferNoSchedule" }] });
        assert.deepEqual(addApp({ on: [], replicas: 2 }).nodes, ["w3", "w3"]);
        assert.deepEqual(addApp({ name: "apart", on: [], replicas: 2, antiAffinity: true }).nodes, ["w1", "w3"]);
    });

    it("loses a TopoLVM claim with its Node, and an ephemeral claim with its pod", () => {
        const topolvmApp = addApp({ volume: "topolvm" });
        const cache = addApp({ name: "cache", on: ["w2"], volume: "ephemeral" });
        assert.deepEqual([...cache.claims.disks], [["cache-0-data", "w2"]]);
        cache.scale(0);
        sim.cluster.store.delete(RESOURCES.nodes, "w1");
        sim.advance(20);
        assert.deepEqual([...topolvmApp.claims.disks], [["data-db-1", "w2"]]);
        assert.equal(cache.volumeAffinities.size, 0);
    });

    it("labels a new Node only after the configured delays", () => {
        const { apps, store } = sim.cluster;
        addApp({ volume: "localCsi" });
        apps.driverSeconds = 60;
        apps.label("auto", { rack: "a" }, 30);
        launchUnmanaged(sim, "auto");
        const labelCounts = [20, 25, 30].map((seconds) => {
            sim.advance(seconds);
            const { labels = {} } = store.get(RESOURCES.nodes, "auto")?.metadata ?? {};
            return ["rack", "openebs.io/nodeid"].filter((key) => key in labels).length;
        });
        assert.deepEqual(labelCounts, [0, 1, 2]);
    });
});
