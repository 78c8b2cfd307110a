import { defined } from "../../basics/defined";
import type { Member, NodeObject } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { hasHeartbeat } from "../state/alive";
import { membershipProtocolOf } from "../state/era";
import type { VerdictReport } from "../state/etcd-verdict";
import { controlNodeObject, nodeObject } from "../state/own-objects";
import { isHealthy, isExactNodeOf, unitOf } from "../state/scenario";
import { isSilent } from "../state/silent-etcd";
import { successorOf } from "../state/successor";
import type { RemoveSteps } from "../tables/matrix";
import { countVoters, interruptedOperation, isTransientClassification, type NodeClassification } from "./plan-common";
import type { RemovalSituation, RemovePlan } from "./plan-types";
import { howToLeave, type LeaveMethod } from "./quorum";
import type { Refusal } from "./refusal";

/** The planned steps of a removal, before the quorum check. */
export interface RemovalOutline {
    readonly steps: RemoveSteps;
    /** The classification of the node's observed state, including its scenario (docs/node-matrix.md). */
    readonly seen: NodeClassification | undefined;
    /** The state of the node's etcd membership. */
    readonly verdict: VerdictReport | undefined;
    readonly touchesHost: boolean;
    readonly notes: readonly string[];
    /** The interrupted operation that this removal finishes. */
    readonly resumes?: OperationRecord;
    /** Why the host is not reset, if its data cannot be proven safe to erase. */
    readonly resetRefusal?: Refusal;
}

export function toPlan(situation: RemovalSituation, planOutline: RemovalOutline): RemovePlan {
    const { seen, verdict, touchesHost, notes, resumes, resetRefusal } = planOutline;
    const node = nodeObject(situation);
    const steps = withStaleNodeDeleted(situation, planOutline, node);
    const nodeStays = node !== undefined && !steps.deleteNode;
    return {
        kind: "remove",
        steps,
        howToLeave: leaveMethodOf(situation, planOutline),
        member: verdict?.member,
        object: verdict?.object,
        node: steps.deleteNode ? node : undefined,
        controlNode: situation.role === "worker" ? undefined : controlNodeObject(situation),
        successor: successorOf(situation),
        touchesHost,
        scenario: seen?.scenario.scenario,
        verdict,
        notes: [
            ...notes,
            ...(touchesHost && steps.machine === "none" ? ["k0s is not installed: the host is left unchanged"] : []),
            ...(nodeStays
                ? [`Node ${node.name} stays registered: run \`kubectl delete node ${node.name}\` to remove it`]
                : []),
            ...(resumes === undefined ? [] : [`finishing interrupted operation ${resumes.id} (${resumes.kind})`]),
        ],
        shouldRecheck:
            resetRefusal !== undefined || nodeStays || (!hasInterruptedLeave(situation) && mayBeTransient(planOutline)),
        ...defined({ resumes, resetRefusal }),
    };
}

/**
 * Adds the deletion of the Node if its kubelet is gone, as on a manually reset host. mkectl, MKE's installer, omits
 * that step, but the Node would stay NotReady and block later operations. A Node whose Lease is still renewed may be
 * alive on another machine.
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

/** True if the Node's own machine is reachable and has no k0s service, even if the Node still appears Ready. */
function hasNoKubelet(host: HostFacts | undefined, node: NodeObject): boolean {
    return host !== undefined && unitOf(host) === undefined && isExactNodeOf(host, node);
}

function mayBeTransient({ seen, verdict }: RemovalOutline): boolean {
    return seen === undefined ? verdict?.isTransientState === true : isTransientClassification(seen);
}

/**
 * True if an earlier removal or rebuild of this node was interrupted. After leaving etcd, k0s idles and looks as if it
 * were starting, but waiting for it is pointless.
 */
function hasInterruptedLeave(situation: RemovalSituation): boolean {
    const record = interruptedOperation(situation);
    return record !== undefined && record.kind !== "add";
}

function leaveMethodOf(situation: RemovalSituation, { verdict, resumes }: RemovalOutline): LeaveMethod {
    const member = verdict?.member;
    // An interrupted leave is finished through etcd's API, instead of asking k0s to leave again.
    if (member === undefined || resumes !== undefined) return "member-remove";
    return howToLeave({
        ...countVoters(situation.cluster),
        targetIsVoter: !member.learner,
        targetHealthy: !isSilent(situation.targetEtcd) && isResponsive(situation.host, member),
        hasObject: verdict?.object !== undefined,
        era: membershipProtocolOf(situation.cluster.helper.k0sVersion),
    });
}

/** Both etcd and k0s must respond, because k0s performs the leave. */
function isResponsive(host: HostFacts | undefined, { health }: Member): boolean {
    return health === "healthy" && (host === undefined || isHealthy(host));
}
