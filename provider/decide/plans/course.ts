import { defined } from "../../basics/defined";
import type { Member, NodeObject } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { hasHeartbeat } from "../state/alive";
import { eraOf } from "../state/era";
import type { VerdictReport } from "../state/etcd-verdict";
import { controlNodeObject, nodeObject } from "../state/own-objects";
import { isHealthy, isVeryNodeOf, unitOf } from "../state/scenario";
import { isSilent } from "../state/silent-etcd";
import { successorOf } from "../state/successor";
import type { RemoveSteps } from "../tables/matrix";
import { countVoters, interruptedOperation, isPassing, type Look } from "./plan-common";
import type { RemovalSituation, RemovePlan } from "./plan-types";
import { howToLeave, type LeaveMethod } from "./quorum";
import type { Refusal } from "./refusal";

/** What is to be done, before quorum is looked at. */
export interface Course {
    readonly steps: RemoveSteps;
    readonly seen: Look | undefined;
    readonly verdict: VerdictReport | undefined;
    readonly touchesHost: boolean;
    readonly notes: readonly string[];
    readonly resumes?: OperationRecord;
    /** Why its machine is not reset, where that is not known to be ours to lose. */
    readonly doubt?: Refusal;
}

export function toPlan(situation: RemovalSituation, course: Course): RemovePlan {
    const { seen, verdict, touchesHost, notes, resumes, doubt } = course;
    const node = nodeObject(situation);
    const steps = withLeftNode(situation, course, node);
    const nodeStays = node !== undefined && !steps.deleteNode;
    return {
        kind: "remove",
        steps,
        howToLeave: methodOf(situation, course),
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
        lookAgain: doubt !== undefined || nodeStays || (!isOurOwnLeaving(situation) && mayPass(course)),
        ...defined({ resumes, doubt }),
    };
}

/**
 * Somebody may have reset the machine by hand: the document's rows for it know of no Node. One that was left stays NotReady, and
 * keeps later operations from starting. While a kubelet renews its Lease it may live elsewhere.
 */
function withLeftNode(
    situation: RemovalSituation,
    { steps, doubt }: Course,
    node: NodeObject | undefined,
): RemoveSteps {
    if (node === undefined || doubt !== undefined) return steps;
    const isOver = hasNoKubelet(situation.host, node) || !hasHeartbeat(node, situation.cluster);
    return isOver ? { ...steps, deleteNode: true } : steps;
}

/** The Node's own machine answers, and has no k0s, however Ready the Node still is. */
function hasNoKubelet(host: HostFacts | undefined, node: NodeObject): boolean {
    return host !== undefined && unitOf(host) === undefined && isVeryNodeOf(host, node);
}

function mayPass({ seen, verdict }: Course): boolean {
    return seen === undefined ? verdict?.passing === true : isPassing(seen);
}

/** A k0s that idles after the leave we asked for looks like one that starts; our record tells that it never will. */
function isOurOwnLeaving(situation: RemovalSituation): boolean {
    const record = interruptedOperation(situation);
    return record !== undefined && record.kind !== "add";
}

function methodOf(situation: RemovalSituation, { verdict, resumes }: Course): LeaveMethod {
    const member = verdict?.member;
    // What was interrupted once is not left to k0s a second time.
    if (member === undefined || resumes !== undefined) return "member-remove";
    return howToLeave({
        ...countVoters(situation.cluster),
        targetIsVoter: !member.learner,
        targetHealthy: !isSilent(situation.targetEtcd) && isResponsive(situation.host, member),
        hasObject: verdict?.object !== undefined,
        era: eraOf(situation.cluster.helper.k0sVersion),
    });
}

/** Its etcd answers, and so does its k0s, which would have to carry the leave out. */
function isResponsive(host: HostFacts | undefined, { health }: Member): boolean {
    return health === "healthy" && (host === undefined || isHealthy(host));
}
