import assert from "node:assert/strict";
import { it } from "mocha";
import { forecastBlockingBudgets } from "../../../provider/stages/node/drain-forecast";
import { describeReal } from "./real-server";
import { parseSelector } from "../../../provider/model/selector";
import {
    deleteDrainRecord,
    readDrainRecords,
    writeDrainRecord,
} from "../../../provider/stages/workloads/drain-records";
import { findStrandedVolumes } from "../../../provider/stages/workloads/volumes";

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
            (await findStrandedVolumes(kube, "w1")).stranded.map(({ description }) => description),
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
        assert.equal(await kube.storage.volume("missing"), undefined);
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
