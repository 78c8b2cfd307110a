/**
 * A node's removal is planned in two parts. The caller first chooses the steps, which form the "outline". This file
 * completes the plan: it finds the Kubernetes objects to delete, and chooses how a controller leaves etcd.
 */
import { omitUndefined } from "../../basics/omit-undefined";
import type { ClusterFacts, Member, NodeObject } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { awaitBriefOutage, awaitResponsiveK0s, awaitUnreadWorkers, wasK0sStopped } from "../health/brief-outage";
import { hasPassedIrreversibleStep, isActiveMember } from "./finish-removal";
import { membershipProtocolOf } from "../etcd/membership-protocol";
import type { VerdictReport } from "../etcd/etcd-verdict";
import { findTargetControlNode, findTargetNode } from "./removal-target";
import { isActiveOrActivating, isHealthy, isExactNodeOf, k0sUnitOf } from "../identity/scenario";
import { isEtcdUnresponsive } from "../etcd/unresponsive-etcd";
import { findNodeReusingAddress } from "./reused-address";
import type { RemoveSteps } from "../tables/matrix";
import {
    countVoters,
    interruptedMembershipChange,
    isTransientClassification,
    type NodeClassification,
} from "../plans/plan-common";
import type { RemovalSituation, RemovePlan } from "../plans/plan-types";
import { chooseLeaveMethod, type LeaveMethod } from "../etcd/quorum";
import type { Refusal } from "../plans/refusal";
import { formerMachineOf } from "../../model/membership/node-identity";

/** The planned steps of a removal, before the quorum check. */
export interface RemovalOutline {
    readonly steps: RemoveSteps;
    /** The node's observed state, classified as one of the numbered scenarios of node-matrix.md. */
    readonly classification: NodeClassification | undefined;
    /** The node's etcd membership: `member` is its entry in etcd, and `object` is its k0s EtcdMember resource. */
    readonly verdict: VerdictReport | undefined;
    /** If false, the removal writes nothing to the host, and `notes` gives the reason. */
    readonly touchesHost: boolean;
    readonly notes: readonly string[];
    /** The interrupted operation that this removal finishes. */
    readonly resumedOperation?: OperationRecord;
    /** Why the host is not reset, if its data cannot be proven safe to erase. */
    readonly resetRefusal?: Refusal;
}

export function buildRemovePlan(situation: RemovalSituation, outline: RemovalOutline): RemovePlan {
    const { classification, verdict, touchesHost, resumedOperation, resetRefusal } = outline;
    const node = findTargetNode(situation);
    const member = verdict?.member;
    const host = touchesHost ? situation.host : undefined;
    const membership = { member, etcdMember: verdict?.object, steps: withStaleNodeDeleted(situation, outline, node) };
    // k0s stops the kubelet of a controller that has left etcd.
    const mayRunKubelet = situation.role === "worker" || isActiveMember(membership);
    const isDrainedFirst = mayRunKubelet && hasKubeletWithoutK0sStatus(host, node, situation.cluster);
    const steps: RemoveSteps = { ...membership.steps, ...(isDrainedFirst && { drain: true, order: "drain-first" }) };
    const outage =
        (mayRunKubelet ? awaitResponsiveK0s({ host, node }) : undefined) ??
        (hasPassedIrreversibleStep(host, membership)
            ? undefined
            : awaitBriefOutage({ host, node, member }, situation.cluster)) ??
        (member?.health === "healthy" ? awaitUnreadWorkers(situation.cluster) : undefined);
    const isNodeRetained = node !== undefined && !steps.deleteNode;
    const nodeReusingAddress = findNodeReusingAddress(situation);

    const notes = [...outline.notes];
    if (touchesHost && steps.hostCleanup === "none") notes.push("k0s is not installed: the host is left unchanged");
    if (isNodeRetained)
        notes.push(`Node ${node.name} stays registered: run \`kubectl delete node ${node.name}\` to remove it`);
    if (nodeReusingAddress !== undefined && formerMachineOf(nodeReusingAddress) !== undefined)
        notes.push(
            `Node ${nodeReusingAddress.name} stays: another machine has inherited it, with its labels and taints`,
        );
    if (resumedOperation !== undefined)
        notes.push(`finishing interrupted operation ${resumedOperation.id} (${resumedOperation.kind})`);

    return {
        kind: "remove",
        steps,
        leaveMethod: leaveMethodOf(situation, outline),
        member,
        etcdMember: verdict?.object,
        node: steps.deleteNode ? node : undefined,
        controlNode: situation.role === "worker" ? undefined : findTargetControlNode(situation),
        nodeReusingAddress,
        touchesHost,
        scenario: classification?.scenario.scenario,
        verdict,
        notes,
        // If true, the observed state may be transient, so the node is probed again for a limited time before the
        // removal.
        shouldRecheck:
            resetRefusal !== undefined ||
            isNodeRetained ||
            (!hasInterruptedLeave(situation) && mayBeTransient(outline)),
        ...outage,
        ...omitUndefined({ resumedOperation, resetRefusal }),
    };
}

/**
 * Adds the deletion of the Node if its kubelet is gone, as on a manually reset host. The Node would otherwise stay
 * NotReady and block later operations. (MKE's installer, mkectl, leaves such a Node.) If the Node still has heartbeats,
 * its kubelet may run on another machine, so the step is added only if `hasNoKubelet` rules that out.
 */
function withStaleNodeDeleted(
    situation: RemovalSituation,
    { steps, resetRefusal }: RemovalOutline,
    node: NodeObject | undefined,
): RemoveSteps {
    if (node === undefined || resetRefusal !== undefined) return steps;
    const isKubeletGone = hasNoKubelet(situation.host, node) || !hasHeartbeat(node, situation.cluster);
    return isKubeletGone ? { ...steps, deleteNode: true } : steps;
}

/** The node matrix drains a host whose k0s does not respond late or never, but its kubelet may still stop pods. */
function hasKubeletWithoutK0sStatus(
    host: HostFacts | undefined,
    node: NodeObject | undefined,
    cluster: ClusterFacts,
): boolean {
    const unit = host && k0sUnitOf(host);
    if (!host || !unit || !node || isHealthy(host) || wasK0sStopped(host)) return false;
    return node.ready || (isActiveOrActivating(unit) && hasHeartbeat(node, cluster));
}

/** True if the Node's own machine is reachable and has no k0s service, even if the Node still appears Ready. */
function hasNoKubelet(host: HostFacts | undefined, node: NodeObject): boolean {
    return host !== undefined && k0sUnitOf(host) === undefined && isExactNodeOf(host, node);
}

function mayBeTransient({ classification, verdict }: RemovalOutline): boolean {
    return classification === undefined
        ? verdict?.isTransientState === true
        : isTransientClassification(classification);
}

/**
 * True if an earlier removal or rebuild of this node was interrupted. After leaving etcd, k0s idles and looks as if it
 * were starting, but waiting for it is pointless.
 */
function hasInterruptedLeave(situation: RemovalSituation): boolean {
    const record = interruptedMembershipChange(situation);
    return record !== undefined && record.kind !== "add";
}

/** Chooses between asking k0s to remove the member ("spec-leave") and calling etcd's API ("member-remove"). */
function leaveMethodOf(situation: RemovalSituation, { verdict, resumedOperation }: RemovalOutline): LeaveMethod {
    const member = verdict?.member;
    // An interrupted leave is finished through etcd's API, instead of asking k0s to leave again.
    if (member === undefined || resumedOperation !== undefined) return "member-remove";
    return chooseLeaveMethod({
        ...countVoters(situation.cluster),
        targetIsVoter: !member.learner,
        targetHealthy: !isEtcdUnresponsive(situation.targetEtcd) && isResponsive(situation.host, member),
        hasEtcdMember: verdict?.object !== undefined,
        protocol: membershipProtocolOf(situation.cluster.helperController.k0sVersion),
    });
}

/** Both etcd and k0s must respond, because k0s performs the leave. */
function isResponsive(host: HostFacts | undefined, { health }: Member): boolean {
    return health === "healthy" && (host === undefined || isHealthy(host));
}
