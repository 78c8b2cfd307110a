/**
 * Cloud controllers, CSI drivers and feature discovery label a Node some time after its join. Until then, a volume seems
 * to have no Node, and a DaemonSet seems not to be meant for it. A removal therefore waits for the labels that matter on
 * the leaving Node, for as long as the new Node is evidently still being set up.
 */
import type { Kube } from "../../adapters/kube";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { isStillStarting, LABEL_DELAY_MS, missingLabelKeys } from "../../decide/join/new-node";
import { matchesVolumeAffinity } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import { matchesSelector } from "../../model/drains/selector";
import type { Operation } from "../operation";
import { nothingToDo, type Outcome, stage } from "../stage";
import { takersOf } from "../workloads/leaving-nodes";

const STAGE = "waiting for the new nodes' labels";

export const waitForNewLabels = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: Operation, oldNode: NodeObject, deadline: Deadline): Promise<Outcome> => {
        const { cluster, clusterFacts, inputs } = operation;
        const { kube } = cluster;
        const isNew = ({ createdAt = 0 }: NodeObject): boolean =>
            createdAt > (oldNode.createdAt ?? 0) &&
            clusterFacts.now - createdAt < LABEL_DELAY_MS.afterRegistration + inputs.timeouts.ready * 1000;
        const newNodes = takersOf(operation, clusterFacts.nodes).filter(
            (node) => isNew(node) && missingLabelKeys(oldNode, node).length > 0,
        );
        if (newNodes.length === 0) return nothingToDo("no new Node lacks a label");
        const neededKeys = await readNeededKeys(kube, oldNode);
        const poll = async (): Promise<PollResult<Outcome>> => {
            for (const { name } of newNodes.filter((node) => missingLabelKeys(oldNode, node, neededKeys).length > 0)) {
                const node = await kube.node(name);
                const missing = node === undefined ? [] : missingLabelKeys(oldNode, node, neededKeys);
                if (node === undefined || missing.length === 0 || deadline.expired) continue;
                if (isStillStarting(node, await kube.system.podsOn(name), kube.now()))
                    return { pendingReason: `Node ${name} does not have ${shortList(missing)} yet` };
            }
            return { done: undefined };
        };
        return waitFor({ stage: STAGE, deadline, interval: 2000, maxInterval: 5000, isReversible: true, poll });
    },
    { retriesApi: true },
);

/** The label keys by which the Node's pods, DaemonSets and network volumes select it. */
async function readNeededKeys(kube: Kube, node: NodeObject): Promise<string[]> {
    const [pods, daemonSets, volumes] = await Promise.all([
        kube.workloads.podsOn(node.name),
        kube.system.daemonSets(),
        kube.storage.volumes(),
    ]);
    const usableVolumes = volumes.filter(
        (volume) => volume.claim !== undefined && volume.hostPath === undefined && matchesVolumeAffinity(node, volume),
    );
    const terms = [...daemonSets, ...usableVolumes].flatMap(({ nodeSelectorTerms }) => nodeSelectorTerms);
    const matchingTerms = terms.filter((term) => matchesSelector(node.labels, term));
    return [...pods.flatMap(({ nodeLabelKeys }) => nodeLabelKeys), ...matchingTerms.flat().map(({ key }) => key)];
}
