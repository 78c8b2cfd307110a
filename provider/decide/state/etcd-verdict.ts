import type { Verdict } from "../tables/verdicts";
import { defined } from "../../basics/defined";
import { type ClusterFacts, type EtcdMemberObject, type Member, memberIdIn, memberIdToHex } from "../../model/cluster";
import { shareAddress } from "../../model/addresses";
import { describeMember } from "./cluster-health";
import { cellFor } from "../tables/matrix";
import { outcomeOf, strictest } from "../tables/strictest";

/**
 * On an EtcdMember: the hexadecimal ID of the member that pulumi-mke asked to leave. It outlives a revoked `spec.leave`
 * (k0s#8141).
 */
export const LEAVE_ANNOTATION = "pulumi-mke/leave-member-id";
/**
 * On an EtcdMember: the hexadecimal ID of a member that has left. It is written only to make k0s reconcile the object.
 */
export const LEFT_ANNOTATION = "pulumi-mke/left-member-id";
/** On an EtcdMember: the id of the operation that asked for the leave. */
export const LEAVE_OPERATION_ANNOTATION = "pulumi-mke/operation";

/** The node whose etcd membership is classified. The resulting class is called a verdict. */
export interface Subject {
    /** Every address of the machine. */
    readonly addresses: readonly string[];
    /** The Node's name and the host name, in lower case. The node's EtcdMember may be named after either. */
    readonly nodeName: string;
    readonly hostName?: string;
    /** The member ID in the Pulumi state, if one was recorded. */
    readonly memberId?: bigint;
}

export interface VerdictReport {
    readonly verdict: Verdict;
    readonly member?: Member;
    readonly object?: EtcdMemberObject;
    readonly evidence: readonly string[];
    /** Every normal join or leave passes through this state, so recheck for a limited time before acting. */
    readonly isTransientState?: boolean;
    /** Set if several members or objects match, in which case none of them may be changed. */
    readonly several?: "members" | "objects";
}

/**
 * Compares etcd's authoritative member list with the EtcdMember objects, which express intent (observed.md 13). A host
 * should have one of each. If several match its addresses, the verdict is always one that makes the operation fail: the
 * strictest of the matches' verdicts if it has that effect, otherwise `VerdictUnknown`.
 */
export function verdictFor(subject: Subject, cluster: ClusterFacts): VerdictReport {
    const members = cluster.members.filter((member) => isMemberOf(member, subject));
    const ids = [...members.map((member) => member.id), ...(subject.memberId === undefined ? [] : [subject.memberId])];
    const objects = objectsOf(subject, ids, cluster.etcdMembers);
    const evidence = [...describeMembers(members, subject), ...describeObjects(objects)];
    if (isElsewhere(members, subject)) return { verdict: "VerdictUnknown", evidence };
    const [one, ...others] = pairsOf(members, objects);
    if (others.length > 0) {
        const several = members.length > 1 ? "members" : "objects";
        return { ...classifyPairs([one, ...others]), evidence, several };
    }
    return { ...classifyPair(one), evidence, ...one };
}

/** A member and its EtcdMember object. */
interface Pair {
    readonly member?: Member;
    readonly object?: EtcdMemberObject;
}

/** Pairs by member ID. A single member and a single object are paired even if their IDs differ. */
function pairsOf(members: readonly Member[], objects: readonly EtcdMemberObject[]): readonly [Pair, ...Pair[]] {
    const [member] = members;
    const [object] = objects;
    if (members.length <= 1 && objects.length <= 1) {
        return [defined({ member, object })];
    }
    const known = new Set(members.map(({ id }) => id));
    const pairs = members.flatMap((one): Pair[] => {
        const own = objects.filter(({ memberId }) => memberId === one.id);
        return own.length === 0 ? [{ member: one }] : own.map((its) => ({ member: one, object: its }));
    });
    const alone = objects.filter(({ memberId }) => memberId === undefined || !known.has(memberId));
    const [first = {}, ...others] = [...pairs, ...alone.map((its): Pair => ({ object: its }))];
    return [first, ...others];
}

/**
 * Verdicts are ranked by their effect on the removal of a broken, registered node (scenario 6 in matrix.ts), because
 * that case refuses only the six verdicts that are always refused.
 */
const COMPARED_IN = [6, "remove"] as const;

function classifyPairs(pairs: readonly [Pair, ...Pair[]]): PairVerdict {
    const [first, ...others] = pairs;
    const [one, ...rest] = [classifyPair(first), ...others.map(classifyPair)] as const;
    const verdict = strictest([one.verdict, ...rest.map((other) => other.verdict)], ...COMPARED_IN);
    const isFailing = outcomeOf(cellFor(COMPARED_IN[0], verdict, "controller", COMPARED_IN[1])) === "fail";
    const isTransientState = [one, ...rest].some((judged) => judged.isTransientState === true);
    return { verdict: isFailing ? verdict : "VerdictUnknown", ...(isTransientState ? { isTransientState } : {}) };
}

function classifyPair({ member, object }: Pair): PairVerdict {
    return member === undefined ? classifyUnlistedMember(object) : classifyListedMember(member, object);
}

/** True if `LEAVE_ANNOTATION` has the object's current member ID, so that pulumi-mke requested this member's leave. */
export function isProviderRequestedLeave({
    annotations,
    memberId,
}: Pick<EtcdMemberObject, "annotations" | "memberId">): boolean {
    return memberId !== undefined && memberIdIn(annotations[LEAVE_ANNOTATION]) === memberId;
}

type PairVerdict = Pick<VerdictReport, "verdict" | "isTransientState">;

function classifyListedMember(member: Member, object: EtcdMemberObject | undefined): PairVerdict {
    // A learner has no EtcdMember object. The object appears a few seconds after the promotion to voter.
    if (object === undefined) return { verdict: "VerdictHazardCRMissing", isTransientState: true };
    if (hasIncompleteStatus(object)) return { verdict: "VerdictCRStatusNeverWritten", isTransientState: true };
    // Both mismatches can be transient: the object keeps the old member ID for 15 s after a rejoin, and may show
    // Joined=False just before etcd drops the member.
    if (object.memberId !== member.id || object.joined === "False") {
        return { verdict: "VerdictCRStatusStale", isTransientState: true };
    }
    if (object.leave) return { verdict: "VerdictLeaveRequested" };
    if (member.learner || member.name === "") return { verdict: "VerdictUnknown", isTransientState: true };
    return { verdict: "VerdictHealthy" };
}

/**
 * Classifies a node that etcd does not list. A combination that MKE 4's "Node scenarios" document does not cover gets a
 * verdict that makes the operation fail.
 */
function classifyUnlistedMember(object: EtcdMemberObject | undefined): PairVerdict {
    if (object === undefined) return { verdict: "VerdictClean" };
    if (hasIncompleteStatus(object)) return { verdict: "VerdictCRStatusNeverWritten", isTransientState: true };
    const ours = isProviderRequestedLeave(object);
    if (object.joined === "True") {
        if (object.leave && ours) return { verdict: "VerdictLeftCRNotUpdated" };
        return { verdict: object.leave || ours ? "VerdictCorruptedRemoval" : "VerdictOOBRemovalStaleCR" };
    }
    if (object.leave && ours) return { verdict: "VerdictMemberLeftCRNeedsCleanup" };
    return { verdict: ours ? "VerdictCorruptedRemoval" : "VerdictOOBRemovalStaleCR" };
}

function hasIncompleteStatus({ joined, memberId }: EtcdMemberObject): boolean {
    return joined === undefined || joined === "Unknown" || memberId === undefined;
}

function isMemberOf(member: Member, { addresses, memberId }: Subject): boolean {
    return member.id === memberId || shareAddress(member.peerHosts, addresses);
}

/** True if the member in state has an address that is not the node's. */
function isElsewhere(members: readonly Member[], { addresses }: Subject): boolean {
    return members.some(({ peerHosts }) => !shareAddress(peerHosts, addresses));
}

/** Matches by address or member ID. A match by name alone counts only if the object has no peer address. */
function objectsOf(
    { addresses, nodeName, hostName }: Subject,
    ids: readonly bigint[],
    objects: readonly EtcdMemberObject[],
): EtcdMemberObject[] {
    const names = [nodeName, ...(hostName === undefined ? [] : [hostName])];
    return objects.filter(({ name, peerAddress, memberId }) => {
        if (peerAddress !== undefined && shareAddress([peerAddress], addresses)) return true;
        if (memberId !== undefined && ids.includes(memberId)) return true;
        return names.includes(name) && peerAddress === undefined;
    });
}

function describeMembers(members: readonly Member[], { addresses, memberId }: Subject): string[] {
    if (members.length === 0) return [`etcd lists no member at ${addresses.join(", ")}`];
    return members.map((member) => {
        const kind = member.name === "" ? "an unstarted member" : member.learner ? "a learner" : "a voter";
        const other =
            memberId === undefined || memberId === member.id
                ? ""
                : `, not ${memberIdToHex(memberId)} as recorded in state`;
        return `etcd lists ${kind} ${describeMember(member)}${other}`;
    });
}

function describeObjects(objects: readonly EtcdMemberObject[]): string[] {
    if (objects.length === 0) return ["it has no EtcdMember object"];
    return objects.map((object) => {
        const id = object.memberId === undefined ? "no member ID" : `member ID ${memberIdToHex(object.memberId)}`;
        const asked = object.annotations[LEAVE_ANNOTATION];
        const annotation = asked === undefined ? "" : `, leave annotation for member ${asked}`;
        const joined = `Joined=${object.joined ?? "never written"}`;
        const leave = object.leave ? ", leave requested" : "";
        return `EtcdMember ${object.name} has ${id} at ${object.peerAddress ?? "no address"}, ${joined}${leave}${annotation}`;
    });
}
