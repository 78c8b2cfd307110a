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
    startSimulation,
    VIRTUAL_MACHINE,
} from "..";
import type { KubeObject } from "../model/store";
import { discover } from "../servers/api-discovery";
import { serveObjects } from "../servers/api-objects";
import { parseTarget } from "../servers/api-request";

const CORE = "/api/v1/namespaces/default";

describe("a simulated stateful application", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startSimulation({ speed: 0 });
        ["c1", "w1", "w2", "w3"].forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
        sim.bootstrapController("c1", {}, { role: "controller" });
        for (const name of ["w1", "w2", "w3"]) sim.addJoinedNode(name, "worker");
    });
    afterEach(() => sim.close());

    const add = (options: Partial<AppOptions>): App =>
        sim.cluster.apps.add({ name: "db", kind: "StatefulSet", on: ["w1", "w2"], ...options });
    const namesOf = ({ pods }: App): string[] => pods.map(({ object }) => object.metadata.name).sort();
    const phases = (): unknown[] => sim.cluster.store.list(RESOURCES.volumes).map(({ status }) => status?.["phase"]);
    const evict = (name = ""): unknown => request("POST", `${CORE}/pods/${name}/eviction`);

    function request(method: string, path: string, body = {}): KubeObject {
        const target = parseTarget(sim.cluster, path) ?? assert.fail(path);
        const query = new URLSearchParams();
        return serveObjects(sim.cluster, target, { method, path, query, contentType: "", body }).content as KubeObject;
    }

    function changeNode(name: string, spec: object): void {
        sim.cluster.store.update(RESOURCES.nodes, name, (node) => (node.spec = { ...node.spec, ...spec }));
    }

    it("keeps a deleted claim until its scheduled pod is gone, and then gets an empty volume", () => {
        const app = add({ on: ["w1"], volume: "local", reclaimPolicy: "Retain" });
        const path = `${CORE}/persistentvolumeclaims/data-db-0`;
        const { uid } = request("GET", path).metadata;
        assert.throws(() => request("DELETE", path, { preconditions: { uid: "another" } }), { status: 409 });
        request("DELETE", path, { preconditions: { uid } });
        sim.advance(60);
        assert.ok(request("GET", path).metadata.deletionTimestamp);
        changeNode("w1", { unschedulable: true });
        evict("db-0");
        sim.advance(30);
        assert.notEqual(request("GET", path).metadata.uid, uid);
        assert.deepEqual([app.nodes, app.serving, phases().sort()], [["w2"], 1, ["Bound", "Released"]]);
    });

    it("creates an instance with a new name only after both the claim and its Pending pod are deleted", () => {
        const app = add(CLOUDNATIVE_PG);
        changeNode("w1", { unschedulable: true });
        evict("db-1");
        sim.advance(30);
        request("DELETE", `${CORE}/persistentvolumeclaims/db-1`);
        sim.advance(60);
        const pod = request("GET", `${CORE}/pods/db-1`);
        assert.match(JSON.stringify(pod.status), /available: persistentvolumeclaim \\"db-1\\" not found\./);
        request("DELETE", `${CORE}/pods/db-1`, { preconditions: { uid: pod.metadata.uid } });
        sim.advance(60);
        assert.deepEqual([namesOf(app), app.nodes, app.serving], [["db-2", "db-3"], ["w2", "w3"], 2]);
        assert.deepEqual(phases(), ["Bound", "Bound"]);
    });

    it("lists and serves the scale subresource only if the CustomResourceDefinition has one", () => {
        add(CLOUDNATIVE_PG);
        add({ ...ARGO_WORKFLOW, name: "etl" });
        const listed = (group: string): string => JSON.stringify(discover(sim.cluster, `/apis/${group}`) ?? 404);
        assert.match(listed("postgresql.cnpg.io/v1"), /"namespaced":true,"kind":"Cluster".*"clusters\/scale"/);
        assert.deepEqual(listed("argoproj.io/v1alpha1").match(/workflows[\w/]*/g), ["workflows", "workflows/status"]);
        assert.equal(listed("example.com/v1"), "404");
        const scale = request("GET", "/apis/postgresql.cnpg.io/v1/namespaces/default/clusters/db/scale");
        assert.deepEqual(scale.spec, { replicas: 2 });
        assert.throws(() => request("GET", "/apis/argoproj.io/v1alpha1/namespaces/default/workflows/etl/scale"), {
            status: 404,
        });
    });

    it("sets an evicted pod's deletionTimestamp to the end of the grace period, and removes the pod when its container exits", () => {
        const app = add({ graceSeconds: 7200, shutdownSeconds: 1200 });
        const end = Date.parse(sim.cluster.now()) + 7200_000;
        evict("db-0");
        app.isStuck = true;
        sim.advance(1190);
        evict("db-0");
        const { deletionTimestamp = "", deletionGracePeriodSeconds } = request("GET", `${CORE}/pods/db-0`).metadata;
        assert.deepEqual([Date.parse(deletionTimestamp), deletionGracePeriodSeconds], [end, 7200]);
        sim.advance(30);
        assert.deepEqual(namesOf(app), ["db-1"]);
    });

    it("removes a deleted pod only after its kubelet has restarted", () => {
        sim.addPod("w1", { name: "probe" });
        sim.getHost("w1").powerOff();
        request("DELETE", `${CORE}/pods/probe`);
        sim.advance(60);
        assert.ok(request("GET", `${CORE}/pods/probe`).metadata.deletionTimestamp);
        sim.getHost("w1").powerOn();
        sim.advance(60);
        assert.throws(() => request("GET", `${CORE}/pods/probe`), { status: 404 });
    });

    it("recreates no pod of an ordered set while a lower ordinal is unready", () => {
        const app = add({ ordered: true, volume: "local" });
        sim.getHost("w1").missingImages.add("db");
        for (const name of namesOf(app)) evict(name);
        sim.advance(60);
        assert.deepEqual(namesOf(app), ["db-0"]);
        sim.getHost("w1").missingImages.clear();
        sim.advance(60);
        assert.equal(app.serving, 2);
    });

    it("replaces the owner of an evicted virtual machine, but not the pod of a workflow", () => {
        const [machine, workflow] = [
            add({ ...VIRTUAL_MACHINE, on: ["w1"] }),
            add({ ...ARGO_WORKFLOW, name: "etl", runSeconds: 30 }),
        ];
        const path = "/apis/kubevirt.io/v1/namespaces/default/virtualmachineinstances/db";
        const before = request("GET", path).metadata;
        for (const app of [machine, workflow]) evict(namesOf(app)[0]);
        sim.advance(60);
        const after = request("GET", path).metadata;
        assert.notEqual(after.uid, before.uid);
        assert.deepEqual([after.ownerReferences, machine.serving], [before.ownerReferences, 1]);
        assert.deepEqual(
            workflow.pods.map(({ hasFinished }) => hasFinished),
            [true],
        );
    });

    it("makes the standby Ready only after the leader has exited", () => {
        const app = add({ hasStandby: true });
        const ready = (): boolean[] => ["db-0", "db-1"].map((name) => app.podNamed(name)?.isHealthy === true);
        sim.advance(60);
        assert.deepEqual(ready(), [true, false]);
        evict("db-0");
        sim.advance(60);
        assert.deepEqual(ready(), [false, true]);
    });

    it("avoids a Node with a PreferNoSchedule taint unless no other Node fits", () => {
        for (const name of ["w1", "w2"]) changeNode(name, { taints: [{ key: "leaving", effect: "PreferNoSchedule" }] });
        assert.deepEqual(add({ on: [], replicas: 2 }).nodes, ["w3", "w3"]);
        assert.deepEqual(add({ name: "apart", on: [], replicas: 2, antiAffinity: true }).nodes, ["w1", "w3"]);
    });

    it("loses a TopoLVM claim with its Node, and an ephemeral claim with its pod", () => {
        const [lvm, cache] = [add({ volume: "topolvm" }), add({ name: "cache", on: ["w2"], volume: "ephemeral" })];
        assert.deepEqual([...cache.claims.disks], [["cache-0-data", "w2"]]);
        cache.scale(0);
        sim.cluster.store.delete(RESOURCES.nodes, "w1");
        sim.advance(20);
        assert.deepEqual([[...lvm.claims.disks], cache.volumes.size], [[["data-db-1", "w2"]], 0]);
    });

    it("labels a new Node only after the configured delays", () => {
        const { apps, store } = sim.cluster;
        add({ volume: "localCsi" });
        apps.driverSeconds = 60;
        apps.label("auto", { rack: "a" }, 30);
        launchUnmanaged(sim, "auto");
        const seen = [20, 25, 30].map((seconds) => {
            sim.advance(seconds);
            const { labels = {} } = store.get(RESOURCES.nodes, "auto")?.metadata ?? {};
            return ["rack", "openebs.io/nodeid"].filter((key) => key in labels).length;
        });
        assert.deepEqual(seen, [0, 1, 2]);
    });
});
