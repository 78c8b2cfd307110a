/**
 * A controller's etcd membership is recorded in two places:
 * - The "member" is its entry in etcd's member list, which is authoritative.
 * - The "object" is k0s's EtcdMember custom resource. Setting its `spec.leave` asks k0s to remove the member. Its
 *   `Joined` condition can lag behind etcd (observed.md 13).
 *
 * The two can disagree. For example, after `etcdctl member remove` for c2, the object of c2 may still report
 * `Joined=True`. A "verdict" names the combination that was found. The decision table in matrix.ts uses the verdict to
 * choose what a join or removal does (node-matrix.md).
 *
 * The verdict names come from MKE 4's "Node scenarios" document. CR means the custom resource. OOB means out of band:
 * the removal was not requested by pulumi-mke.
 */
import type { Verdict } from "../tables/verdicts";
import { omitUndefined } from "../../basics/omit-undefined";
import {
    type ClusterFacts,
    type EtcdMemberObject,
    type Member,
    tryParseMemberId,
    memberIdToHex,
} from "../../model/cluster";
import { haveCommonAddress } from "../../model/addresses";
import { describeMember } from "../health/cluster-health";
import { selectStrictestVerdict } from "../tables/strictest-verdict";

/**
 * On an EtcdMember: the hexadecimal ID of the member that pulumi-mke asked to leave. The annotation remains even if
 * `spec.leave` is reset (k0s#8141).
 */
export const LEAVE_ANNOTATION = "pulumi-mke/leave-member-id";
/**
 * On an EtcdMember: the hexadecimal ID of a member that has left. It is written only to make k0s reconcile the object.
 */
export const LEFT_ANNOTATION = "pulumi-mke/left-member-id";
/** On an EtcdMember: the id of the operation that asked for the leave. */
export const LEAVE_OPERATION_ANNOTATION = "pulumi-mke/operation";

/** The node whose etcd membership is classified. */
export interface VerdictSubject {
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
    /** Descriptions of the matching members and objects, for messages. */
    readonly evidence: readonly string[];
    /** Every normal join or leave passes through this state, so recheck for a limited time before acting. */
    readonly isTransientState?: boolean;
    /** Set if several members or objects match, in which case none of them may be changed. */
    readonly ambiguity?: "members" | "objects";
}

/**
 * Finds the node's member and object, and returns their verdict. If several members or several objects match the node,
 * it is unclear which to change, so the result is a verdict that fails the operation.
 */
export function classifyEtcdMembership(subject: VerdictSubject, cluster: ClusterFacts): VerdictReport {
    const members = cluster.members.filter((member) => matchesSubject(member, subject));
    const ids = [...members.map((member) => member.id), ...(subject.memberId === undefined ? [] : [subject.memberId])];
    const objects = findEtcdMemberObjects(subject, ids, cluster.etcdMembers);
    const evidence = [...describeMembers(members, subject), ...describeObjects(objects)];
    if (hasMemberAtOtherAddress(members, subject)) return { verdict: "VerdictUnknown", evidence };
    if (members.length > 1 || objects.length > 1) {
        const ambiguity = members.length > 1 ? "members" : "objects";
        return { ...classifyAmbiguousPairs(pairMembersWithObjects(members, objects)), evidence, ambiguity };
    }
    // A single member and a single object are paired even if their IDs differ.
    const pair = omitUndefined({ member: members[0], object: objects[0] });
    return { ...classifyPair(pair), evidence, ...pair };
}

/** A member and its EtcdMember object. */
interface MemberObjectPair {
    readonly member?: Member;
    readonly object?: EtcdMemberObject;
}

/** Pairs by member ID. */
function pairMembersWithObjects(members: readonly Member[], objects: readonly EtcdMemberObject[]): MemberObjectPair[] {
    const memberIds = new Set(members.map(({ id }) => id));
    const pairs = members.flatMap((listedMember): MemberObjectPair[] => {
        const matchingObjects = objects.filter(({ memberId }) => memberId === listedMember.id);
        return matchingObjects.length === 0
            ? [{ member: listedMember }]
            : matchingObjects.map((etcdMember) => ({ member: listedMember, object: etcdMember }));
    });
    const unmatchedObjects = objects.filter(({ memberId }) => memberId === undefined || !memberIds.has(memberId));
    return [...pairs, ...unmatchedObjects.map((object) => ({ object }))];
}

/**
 * Classifies a node that matches several pairs, for example because two EtcdMembers have its address. The operation
 * must fail, because it could change the wrong pair. If the strictest of the pairs' verdicts causes a failure, returns
 * that verdict. Otherwise returns `VerdictUnknown`, which always causes a failure.
 */
function classifyAmbiguousPairs(pairs: readonly MemberObjectPair[]): PairVerdict {
    const results = pairs.map(classifyPair);
    const verdict = selectStrictestVerdict(results.map((result) => result.verdict)) ?? "VerdictUnknown";
    const isTransientState = results.some((result) => result.isTransientState === true);
    return { verdict, ...(isTransientState ? { isTransientState } : {}) };
}

function classifyPair({ member, object }: MemberObjectPair): PairVerdict {
    return member === undefined ? classifyUnlistedMember(object) : classifyListedMember(member, object);
}

/**
 * True if pulumi-mke asked this member to leave. The IDs are compared because the annotation may refer to an earlier
 * member of the same host.
 */
export function isProviderRequestedLeave({
    annotations,
    memberId,
}: Pick<EtcdMemberObject, "annotations" | "memberId">): boolean {
    return memberId !== undefined && tryParseMemberId(annotations[LEAVE_ANNOTATION]) === memberId;
}

type PairVerdict = Pick<VerdictReport, "verdict" | "isTransientState">;

/** Classifies a node that is in etcd's member list. */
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
    // etcd lists a member with an empty name until that member has started.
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
    // pulumi-mke requests a leave by setting both `spec.leave` and `LEAVE_ANNOTATION`.
    const isProviderRequested = isProviderRequestedLeave(object);
    const stillReportsJoined = object.joined === "True";
    // Both are set: the member left as requested. `Joined` shows whether k0s has updated the object yet.
    if (object.leave && isProviderRequested)
        return { verdict: stillReportsJoined ? "VerdictLeftCRNotUpdated" : "VerdictMemberLeftCRNeedsCleanup" };
    // Only the annotation is set: `spec.leave` was reset.
    if (isProviderRequested) return { verdict: "VerdictCorruptedRemoval" };
    // Only `spec.leave` is set: another client requested the leave.
    if (object.leave) return { verdict: stillReportsJoined ? "VerdictCorruptedRemoval" : "VerdictOOBRemovalStaleCR" };
    // Neither is set: the member was removed out of band.
    return { verdict: "VerdictOOBRemovalStaleCR" };
}

function hasIncompleteStatus({ joined, memberId }: EtcdMemberObject): boolean {
    return joined === undefined || joined === "Unknown" || memberId === undefined;
}

function matchesSubject(member: Member, { addresses, memberId }: VerdictSubject): boolean {
    return member.id === memberId || haveCommonAddress(member.peerHosts, addresses);
}

/** True if a member matched the node only by the stored member ID, and has none of the node's addresses. */
function hasMemberAtOtherAddress(members: readonly Member[], { addresses }: VerdictSubject): boolean {
    return members.some(({ peerHosts }) => !haveCommonAddress(peerHosts, addresses));
}

/** Matches by address or member ID. A match by name alone counts only if the object has no peer address. */
function findEtcdMemberObjects(
    { addresses, nodeName, hostName }: VerdictSubject,
    ids: readonly bigint[],
    objects: readonly EtcdMemberObject[],
): EtcdMemberObject[] {
    const names = [nodeName, ...(hostName === undefined ? [] : [hostName])];
    return objects.filter(({ name, peerAddress, memberId }) => {
        if (peerAddress !== undefined && haveCommonAddress([peerAddress], addresses)) return true;
        if (memberId !== undefined && ids.includes(memberId)) return true;
        return names.includes(name) && peerAddress === undefined;
    });
}

function describeMembers(members: readonly Member[], { addresses, memberId }: VerdictSubject): string[] {
    if (members.length === 0) return [`etcd lists no member at ${addresses.join(", ")}`];
    return members.map((member) => {
        const kind = describeMemberKind(member);
        const idMismatchText =
            memberId === undefined || memberId === member.id
                ? ""
                : `, not ${memberIdToHex(memberId)} as recorded in state`;
        return `etcd lists ${kind} ${describeMember(member)}${idMismatchText}`;
    });
}

function describeMemberKind({ name, learner }: Member): string {
    if (name === "") return "an unstarted member";
    return learner ? "a learner" : "a voter";
}

function describeObjects(objects: readonly EtcdMemberObject[]): string[] {
    if (objects.length === 0) return ["it has no EtcdMember object"];
    return objects.map((object) => {
        const id = object.memberId === undefined ? "no member ID" : `member ID ${memberIdToHex(object.memberId)}`;
        const leaveMemberId = object.annotations[LEAVE_ANNOTATION];
        const annotation = leaveMemberId === undefined ? "" : `, leave annotation for member ${leaveMemberId}`;
        const joined = `Joined=${object.joined ?? "never written"}`;
        const leave = object.leave ? ", leave requested" : "";
        return `EtcdMember ${object.name} has ${id} at ${object.peerAddress ?? "no address"}, ${joined}${leave}${annotation}`;
    });
}
