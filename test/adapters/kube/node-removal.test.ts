import assert from "node:assert/strict";
import { it } from "mocha";
import { Deadline, waitFor } from "../../../provider/basics/deadline";
import { deleteNode } from "../../../provider/stages/node/delete-node";
import { waitForVolumeDetach } from "../../../provider/stages/node/volumes";
import type { Operation } from "../../../provider/stages/operation";
import { buildOperation } from "../../world/support/fake-operation";
import { withTimeouts } from "../../world/support/stage-outcome";
import { describeReal } from "./real-server";

const NODES = "/api/v1/nodes";
const NAMESPACES = "/api/v1/namespaces";
const ATTACHMENTS = "/apis/storage.k8s.io/v1/volumeattachments";
const CLAIM = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };

describeReal("@long node removal, with the objects", (real) => {
    const create = (path: string, body: object): Promise<unknown> => real.server().request("POST", path, body);
    const createPod = (metadata: object, spec: object, namespace = "default"): Promise<unknown> =>
        create(`${NAMESPACES}/${namespace}/pods`, {
            metadata,
            spec: { containers: [{ name: "c", image: "none" }], ...spec },
        });

    /** Its waits fail after the first check. */
    function operationOn(nodeName: string): Operation {
        const { cluster, ...operation } = withTimeouts(buildOperation().operation, 0);
        return { ...operation, nodeName, requiresCompleteDrain: true, cluster: { ...cluster, kube: real.open() } };
    }

    it("treats an eviction in a terminating namespace as one to retry", async () => {
        const kube = real.open();
        await create(NAMESPACES, { metadata: { name: "ci" } });
        await createPod({ name: "job" }, { nodeName: "w1" }, "ci");
        await real.server().request("DELETE", `${NAMESPACES}/ci`);
        const [job] = await kube.podsOn("w1");
        assert.ok(job);
        // Admission learns of the deletion through a cache.
        const eviction = await waitFor({
            stage: "evicting",
            deadline: Deadline.afterSeconds(120),
            poll: async () => {
                const result = await kube.evict(job, undefined);
                return result === "accepted" ? { pendingReason: result } : { done: result };
            },
        });
        assert.deepEqual(eviction, { failed: "its namespace is being deleted" });
        await assert.rejects(createPod({ name: "late" }, {}, "ci"), ({ message }: Error) => {
            assert.match(message, /being terminated/);
            return !message.includes("certificate");
        });
    });

    it("lists the pods without a Node, in one namespace or in all", async () => {
        await create(NAMESPACES, { metadata: { name: "queue" } });
        await createPod({ name: "waiting" }, {}, "queue");
        await createPod({ name: "placed" }, { nodeName: "w7" }, "queue");
        await createPod({ name: "elsewhere" }, {});
        const { workloads } = real.open();
        const namesIn = async (namespace?: string): Promise<string[]> =>
            (await workloads.unscheduledPods(namespace)).map(({ name }) => name).sort();
        assert.deepEqual([await namesIn("queue"), await namesIn()], [["waiting"], ["elsewhere", "waiting"]]);
    });

    it("distinguishes a toleration of the cordon from the default tolerations", async () => {
        const tolerations = {
            all: [{ operator: "Exists" }],
            cordon: [{ operator: "Exists", key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" }],
            defaults: [],
            valued: [{ operator: "Equal", key: "node.kubernetes.io/unschedulable", value: "true" }],
            execute: [{ operator: "Exists", effect: "NoExecute" }],
        };
        for (const [name, list] of Object.entries(tolerations))
            await createPod({ name }, { nodeName: "w2", tolerations: list });
        const tolerant = (await real.open().podsOn("w2")).filter((pod) => pod.toleratesCordon);
        assert.deepEqual(
            tolerant.map(({ name }) => name),
            ["all", "cordon"],
        );
    });

    it("names the finalizer that holds a Node, and finishes once it is removed", async () => {
        const operation = operationOn("w3");
        await create(NODES, { metadata: { name: "w3", finalizers: ["example.com/hold"] } });
        const node = await operation.cluster.kube.node("w3");
        assert.ok(node);
        await assert.rejects(deleteNode(operation, node), /held by finalizers: example\.com\/hold/);
        await real.server().request("PATCH", `${NODES}/w3`, { metadata: { finalizers: null } });
        await deleteNode(operation, node);
        assert.equal(await operation.cluster.kube.node("w3"), undefined);
    });

    it("waits for the Node's VolumeAttachments, except those of a DaemonSet's claims", async () => {
        await create(NODES, { metadata: { name: "w4" }, status: { conditions: [{ type: "Ready", status: "True" }] } });
        for (const [name, nodeName] of Object.entries({ db: "w4", logs: "w4", "agent-scratch": "w4", other: "w5" })) {
            const volumeName = `pv-${name}`;
            const spec = { attacher: "disk.example.com", nodeName, source: { persistentVolumeName: volumeName } };
            await create(ATTACHMENTS, { metadata: { name }, spec });
            const csi = { driver: spec.attacher, volumeHandle: name };
            await create("/api/v1/persistentvolumes", {
                metadata: { name: volumeName },
                spec: { accessModes: CLAIM.accessModes, capacity: CLAIM.resources.requests, csi },
            });
            await create(`${NAMESPACES}/default/persistentvolumeclaims`, {
                metadata: { name },
                spec: { ...CLAIM, volumeName },
            });
        }
        const owner = { apiVersion: "apps/v1", kind: "DaemonSet", name: "agent", uid: "agent", controller: true };
        const volumes = [
            { name: "logs", persistentVolumeClaim: { claimName: "logs" } },
            { name: "scratch", ephemeral: { volumeClaimTemplate: { spec: CLAIM } } },
        ];
        await createPod({ name: "agent", ownerReferences: [owner] }, { nodeName: "w4", volumes });
        const wait = (): Promise<void> =>
            waitForVolumeDetach(operationOn("w4"), { drainSlot: { assertHeld: async () => undefined } });
        await assert.rejects(wait(), /1 volume still attached: pv-db/);
        await real.server().request("DELETE", `${ATTACHMENTS}/db`);
        await wait();
    });
});
