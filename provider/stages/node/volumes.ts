import type { Kube, PodObject } from "../../adapters/kube";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { formatCount, shortList } from "../../basics/text";
import { hasHeartbeat } from "../../decide/state/liveness";
import { type AttachedVolume, attachedVolumes, describeStillAttached } from "../../decide/state/attached-volumes";
import { hasWorkingKubelet } from "../../decide/state/readiness";
import type { NodeObject } from "../../model/cluster";
import type { Operation } from "../operation";
import { nothingToDo, type Outcome, stage } from "../stage";
import type { DrainConditions } from "./drain-node";
import { withDrainPolicy } from "./drain-policy";

const STAGE = "waiting for volumes to detach";
const NO_KUBELET = nothingToDo("no kubelet is running to unmount volumes");

/** Runs before k0s stops: a volume is detached only after the kubelet and the CSI node plugin have unmounted it. */
export const waitForVolumeDetach = stage(
    STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, { drainSlot, watch }: DrainConditions, deadline: Deadline) => {
        const { cluster, nodeName, heldLock } = operation;
        let hasWaited = false;
        const poll = async (): Promise<PollResult<Outcome>> => {
            const node = await cluster.kube.node(nodeName);
            if (node === undefined || !hasWorkingKubelet(node)) return { done: NO_KUBELET };
            // Pods that the drain left running, such as those of DaemonSets, never release their volumes.
            const volumes = await listVolumesOnNode(cluster.kube, node, (pod) => !pod.deleting);
            if (volumes.length === 0) return { done: hasWaited ? "detached" : nothingToDo("none attached") };
            await heldLock.assertHeld();
            await drainSlot.assertHeld();
            if ((await watch?.pollKubelet()) === true) return { done: NO_KUBELET };
            hasWaited = true;
            const names = shortList(volumes.map(({ name }) => name));
            return { seen: `${formatCount(volumes.length, "volume")} still attached: ${names}` };
        };
        const advice = "Check `kubectl get volumeattachments` and the CSI driver's logs, or raise `drain.timeout`.";
        return withDrainPolicy(operation, () =>
            waitFor({ stage: STAGE, host: nodeName, deadline, interval: 500, maxInterval: 5000, advice, poll }),
        );
    },
);

/**
 * Call before deleting the Node, whose status lists the attached volumes. Volumes of DaemonSets are reported only for a
 * dead node.
 */
export async function warnOfAttachedVolumes(
    { cluster, clusterFacts, log }: Operation,
    node: NodeObject,
): Promise<void> {
    const current = node.volumesAttached === undefined ? node : await cluster.kube.node(node.name);
    if (current?.uid !== node.uid) return;
    const wasAlive = hasHeartbeat(node, clusterFacts);
    const volumes = await listVolumesOnNode(cluster.kube, current, (pod) => wasAlive && pod.ownerKind === "DaemonSet");
    if (volumes.length > 0) log.warn(describeStillAttached(node.name, volumes));
}

/** The volumes attached to a Node, except those that an ignored pod uses. */
async function listVolumesOnNode(
    kube: Kube,
    node: NodeObject,
    isIgnored: (pod: PodObject) => boolean,
): Promise<AttachedVolume[]> {
    const volumes = attachedVolumes(node, await kube.storage.attachmentsOn(node.name));
    if (volumes.length === 0) return [];
    const pods = (await kube.podsOn(node.name)).filter(isIgnored);
    const ignoredVolumes = await Promise.all(
        pods.flatMap(({ namespace, claims = [] }) =>
            claims.map((claim) => kube.storage.volumeOfClaim(namespace, claim)),
        ),
    );
    return volumes.filter(({ name }) => !ignoredVolumes.includes(name));
}
