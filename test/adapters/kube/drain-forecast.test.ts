import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { it } from "mocha";
import { forecastBlockingBudgets } from "../../../provider/stages/node/drain-forecast";
import { describeReal } from "./real-server";
import { parseSelector } from "../../../provider/model/drains/selector";
import {
    deleteDrainRecord,
    readDrainRecords,
    writeDrainRecord,
} from "../../../provider/stages/workloads/drain-records";
import { describeVolume } from "../../../provider/decide/workloads/losses";
import { findStrandedVolumes } from "../../../provider/stages/workloads/volume-evidence";

const CORE = "/api/v1/namespaces/default";
const BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";

describeReal("the budgets and volumes", (real) => {
    it("predict the eviction that the server blocks, and the volume that pins a pod", async () => {
        const [kube, server] = [real.open(), real.server()];
        const size = { accessModes: ["ReadWriteOnce"] };
        const hostname = { key: "kubernetes.io/hostname", operator: "In", values: ["w1"] };
        await server.request("POST", "/api/v1/persistentvolumes", {
            metadata: { name: "disk" },
            spec: {
                ...{ ...size, capacity: { storage: "1Gi" }, csi: { driver: "example.com", volumeHandle: "1" } },
                nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [hostname] }] } },
            },
        });
        await server.request("POST", `${CORE}/persistentvolumeclaims`, {
            metadata: { name: "data" },
            spec: { ...size, volumeName: "disk", resources: { requests: { storage: "1Gi" } } },
        });
        await server.request("POST", `${CORE}/pods`, {
            metadata: { name: "db-0", labels: { app: "db" } },
            spec: {
                ...{ nodeName: "w1", containers: [{ name: "c", image: "none" }] },
                volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
            },
        });
        await server.request("PATCH", `${CORE}/pods/db-0/status`, {
            status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
        });
        const selector = {
            matchLabels: { app: "db" },
            matchExpressions: [{ key: "canary", operator: "DoesNotExist" }],
        };
        await server.request("POST", BUDGETS, { metadata: { name: "db" }, spec: { minAvailable: 1, selector } });
        assert.deepEqual(await forecastBlockingBudgets(kube, "w1"), []);
        await server.request("POST", "/api/v1/nodes", { metadata: { name: "w1", labels: { [hostname.key]: "w1" } } });
        assert.deepEqual(
            (await findStrandedVolumes(kube, "w1")).stranded.map((volume) => describeVolume(volume, "w1")),
            ["volume disk (claim default/data, pod default/db-0) exists only on Node w1"],
        );
        const selected = await kube.workloads.podsInNamespace(
            "default",
            parseSelector("app in (db,web),app,!canary,tier!=a") ?? assert.fail(),
        );
        assert.deepEqual(
            selected.map(({ name, state }) => [name, state]),
            [["db-0", "ready"]],
        );

        const counts = { disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 1 };
        await server.request("PATCH", `${BUDGETS}/db/status`, { status: { observedGeneration: 1, ...counts } });
        const what = "disruption budget default/db holds db-0: it requires all of its pods (1)";
        assert.deepEqual(await forecastBlockingBudgets(kube, "w1"), [{ what, isPermanent: true }]);
        const [pod] = await kube.podsOn("w1");
        assert.ok(pod);
        assert.match(JSON.stringify(await kube.evict(pod, undefined)), /blocked.*needs 1 healthy pods/);
    });

    it("delete a claim only by its UID", async () => {
        const [{ storage }, server] = [real.open(), real.server()];
        const name = { namespace: "default", name: "replica" };
        await server.request("POST", `${CORE}/persistentvolumeclaims`, {
            metadata: name,
            spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
        });
        const { uid } = (await storage.claim(name)) ?? assert.fail();
        await storage.deleteClaim({ ...name, uid: "of an earlier claim" });
        const kept = await storage.claim(name);
        assert.deepEqual([kept?.uid, kept?.volumeName, kept?.isDisposable], [uid, undefined, false]);
        await storage.deleteClaim({ ...name, uid });
        // No controller runs here that would remove the finalizer `kubernetes.io/pvc-protection`.
        assert.equal((await storage.claim(name))?.isDisposable, true);
        await storage.deleteClaim({ ...name, name: "missing", uid });
    });

    it("read a custom owner and its scale, and tell a deleted owner from an unknown kind", async () => {
        const [kube, server] = [real.open(), real.server()];
        const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
        const scale = { specReplicasPath: ".spec.instances", statusReplicasPath: ".status.instances" };
        await server.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            metadata: { name: "databases.example.com" },
            spec: {
                ...{ group: "example.com", scope: "Namespaced", names: { plural: "databases", kind: "Database" } },
                versions: [{ name: "v1", served: true, storage: true, schema, subresources: { status: {}, scale } }],
            },
        });
        const owner = { apiVersion: "example.com/v1", kind: "Database", namespace: "default", name: "db" };
        while ((await kube.workloads.findOwner(owner)) === undefined) await sleep(100);
        assert.equal((await kube.workloads.findOwner(owner))?.isDeleted, true);
        const { apiVersion, kind } = owner;
        await server.request("POST", "/apis/example.com/v1/namespaces/default/databases", {
            ...{ apiVersion, kind, metadata: { name: "db" }, spec: { instances: 3 } },
        });
        assert.equal((await kube.workloads.findOwner(owner))?.replicas, 3);
        assert.equal(await kube.workloads.findOwner({ ...owner, apiVersion: "example.org/v1" }), undefined);
    });

    it("store, replace and delete a drain note", async () => {
        const kube = real.open();
        const note = { nodeName: "w1", writtenAt: 1, workloads: [], lostClaims: [] };
        await writeDrainRecord(kube, note);
        await writeDrainRecord(kube, { ...note, writtenAt: 2 });
        assert.deepEqual(await readDrainRecords(kube), [{ ...note, writtenAt: 2 }]);
        await deleteDrainRecord(kube, note);
        assert.deepEqual(await readDrainRecords(kube), []);
    });
});
