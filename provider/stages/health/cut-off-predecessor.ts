/** A firewall may isolate one node's pods on purpose, as in a DMZ. The successor of that node may then be cut off too. */
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import { shortHash } from "../../basics/hash";
import { Queue } from "../../basics/queue";
import { GLITCH_MS } from "../../decide/health/glitches";
import { isExpired } from "../../decide/workloads/baseline";
import { protectsWorkloads } from "../../decide/workloads/protection";
import { findPredecessors } from "../../decide/workloads/successors";
import { HEALTH_CHECK } from "../../model/checks/health";
import type { NodeObject } from "../../model/cluster";
import { SUCCESSOR_ANNOTATION_PREFIX } from "../../model/drains/handover";
import type { Operation } from "../operation";
import { measureNetwork } from "./measure";
import { isInService } from "./traffic";

/** On a Node that is cut off: the owner of the one new node that it excuses. */
const EXCUSED_ANNOTATION = `${SUCCESSOR_ANNOTATION_PREFIX}cut-off`;
/** On `kube-system`, with the hash of an owner: when its node, which was deleted first, was found to be cut off. */
const RECORD_ANNOTATION_PREFIX = "pulumi-mke/cut-off-";

/** Joins take turns, so that no two claim the same predecessor. */
const comparisons = new Queue(1);

/** Tests a node that leaves before its successor joins. A failure is ignored, because it only makes the join stricter. */
export async function recordIfCutOff(operation: Operation, node: NodeObject): Promise<void> {
    const { cluster, handover } = operation;
    if (!protectsWorkloads(handover) || handover.pendingSuccessor === undefined) return;
    if ((handover.pendingSuccessor.inputs ?? operation.inputs).waitFor === "registered") return;
    const key = RECORD_ANNOTATION_PREFIX + shortHash(handover.pendingSuccessor.owner);
    const record = async ({ kube } = cluster): Promise<void> => {
        if (await isCutOff(operation, node)) await kube.annotateCluster({ [key]: String(kube.now()) });
        else if (key in (await kube.clusterAnnotations())) await kube.annotateCluster({ [key]: null });
    };
    await bestEffort(record());
}

/** Compares with the resource's own old node. Without one, each dropped node that is cut off excuses one new node. */
export async function replacesCutOffNode(operation: Operation): Promise<boolean> {
    const { cluster, clusterFacts, departures, inputs, kind } = operation;
    const { kube } = cluster;
    const all = findPredecessors(kind, inputs.owner, clusterFacts, departures());
    const own = all.filter(({ owner }) => owner === inputs.owner);
    const writtenAt = Number((await kube.clusterAnnotations())[RECORD_ANNOTATION_PREFIX + shortHash(inputs.owner)]);
    if (own.length === 0 && writtenAt > 0 && !isExpired({ writtenAt }, kube.now())) return true;
    const otherOwners = departures().declaredNodes.flatMap(({ owner }) => (owner === inputs.owner ? [] : owner));
    return comparisons.run(async () => {
        const names = (own.length > 0 ? own : all).map(({ nodeName }) => nodeName);
        const unclaimed = (await kube.nodes()).filter(
            ({ name, annotations }) =>
                names.includes(name) && !otherOwners.includes(annotations[EXCUSED_ANNOTATION] ?? ""),
        );
        const results = await Promise.all(unclaimed.map((node) => isCutOff(operation, node)));
        const cutOff = unclaimed.find((_, index) => results[index]);
        if (cutOff !== undefined) await kube.annotateNode(cutOff.name, { [EXCUSED_ANNOTATION]: inputs.owner });
        return cutOff !== undefined;
    });
}

/** The operation's own host is no source of the test, because a broken new worker would excuse itself. */
async function isCutOff({ cluster, clusterFacts, hostOf, nodeName }: Operation, node: NodeObject): Promise<boolean> {
    const nodes = clusterFacts.nodes.filter(({ name }) => name !== nodeName);
    const subject = { cluster, clusterFacts: { nodes }, nodeName: node.name, hostOf };
    const fails = async (patienceMs: number): Promise<boolean> => {
        const wait = { stage: "testing pod traffic", deadline: Deadline.after(2 * GLITCH_MS) };
        return (await measureNetwork(subject, node, wait, patienceMs))[HEALTH_CHECK.inbound]?.status === "failing";
    };
    return isInService(node) && (await fails(0)) && (await fails(GLITCH_MS));
}
