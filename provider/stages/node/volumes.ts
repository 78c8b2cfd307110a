import type { Kube, PodObject } from "../../adapters/kube";
import type { Deadline, PollResult } from "../../basics/deadline";
import { formatCount, shortList } from "../../basics/text";
import { hasHeartbeat } from "../../decide/dead-nodes/liveness";
import {
    type AttachedVolume,
    attachedVolumes,
    describeAttachmentError,
    describeStillAttached,
} from "../../decide/workloads/attached-volumes";
import { hasWorkingKubelet } from "../../decide/health/readiness";
import type { NodeObject } from "../../model/cluster";
import { redactToSingleLine } from "../../model/options/secrets";
import type { Operation } from "../operation";
import { nothingToDo, type Outcome, stage } from "../stage";
import type { DrainConditions } from "./drain-node";
import { withDrainPolicy } from "./drain-policy";

const STAGE = "waiting for volumes to detach";
const NO_KUBELET = nothingToDo("no kubelet is running to unmount volumes");

/**
 * Waits after a drain until the evicted pods' volumes are detached from the Node. Must run before k0s stops, because a
 * volume is detached only after the kubelet and the CSI node plugin have unmounted it.
 */
export const waitForVolumeDetach = stage(
    STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, { drainSlot, watch }: DrainConditions, deadline: Deadline) => {
        const { cluster, inputs, nodeName, heldLock } = operation;
        let hasWaited = false;
        const poll = async (): Promise<PollResult<Outcome>> => {
            const node = await cluster.kube.node(nodeName);
            if (node === undefined || !hasWorkingKubelet(node)) return { done: NO_KUBELET };
            // Ignore the volumes of pods that are not terminating, such as DaemonSet pods. They are never released.
            const volumes = await listVolumesOnNode(cluster.kube, node, (pod) => !pod.deleting);
            if (volumes.length === 0) return { done: hasWaited ? "detached" : nothingToDo("none attached") };
            // Fail if the operation has lost its lock or its drain slot (the lock that limits concurrent drains).
            await heldLock.assertHeld();
            await drainSlot.assertHeld();
            // `hasKubeletStopped` returns true if the kubelet has stopped renewing its Lease.
            if ((await watch?.hasKubeletStopped()) === true) return { done: NO_KUBELET };
            hasWaited = true;
            const names = shortList(volumes.map(({ name }) => name));
            const failed = volumes.find(({ attachment }) => attachment?.error)?.attachment;
            const cause = failed ? ` (the ${redactToSingleLine(describeAttachmentError(failed), inputs)})` : "";
            return { pendingReason: `${formatCount(volumes.length, "volume")} still attached: ${names}${cause}` };
        };
        const advice = "Check `kubectl get volumeattachments` and the CSI driver's logs.";
        return withDrainPolicy(operation, { stage: STAGE, deadline, maxInterval: 5000, advice, poll });
    },
);

/** Warns about volumes that are still attached. Call before deleting the Node, because its status lists them. */
export async function warnOfAttachedVolumes(
    { cluster, clusterFacts, log }: Operation,
    node: NodeObject,
): Promise<void> {
    // `node` was read earlier. If it had volumes then, read it again, because they may have been detached since.
    const currentNode = node.volumesAttached === undefined ? node : await cluster.kube.node(node.name);
    if (currentNode?.uid !== node.uid) return;
    // A drain leaves DaemonSet pods running, so their volumes are expected to remain. Report those volumes only if the
    // kubelet was already down when the operation was planned.
    const wasAlive = hasHeartbeat(node, clusterFacts);
    const volumes = await listVolumesOnNode(
        cluster.kube,
        currentNode,
        (pod) => wasAlive && pod.ownerKind === "DaemonSet",
    );
    if (volumes.length > 0) log.warn(describeStillAttached(node.name, volumes));
}

/** The volumes attached to a Node, except those that an ignored pod uses. */
async function listVolumesOnNode(
    kube: Kube,
    node: NodeObject,
    isIgnored: (pod: PodObject) => boolean,
): Promise<AttachedVolume[]> {
    // VolumeAttachments have no field selector for the Node.
    const attachments = (await kube.storage.attachments()).filter(({ nodeName }) => nodeName === node.name);
    const volumes = attachedVolumes(node, attachments, attachments.length === 0 ? [] : await kube.storage.volumes());
    if (volumes.length === 0) return [];
    const pods = (await kube.podsOn(node.name)).filter(isIgnored);
    const ignoredVolumes = await Promise.all(
        pods.flatMap(({ namespace, claims = [] }) =>
            claims.map(async (name) => (await kube.storage.claim({ namespace, name }))?.volumeName),
        ),
    );
    return volumes.filter(({ name }) => !ignoredVolumes.includes(name));
}
