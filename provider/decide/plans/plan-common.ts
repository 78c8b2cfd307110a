/**
 * Checks and lookups that the plans for adding, updating and removing a node share.
 *
 * Planning starts from a "situation": the resource's inputs and Pulumi state, plus what was just read from the host and
 * the cluster. A check returns a `Refusal` if the operation must not run.
 */
import { type Classification } from "../../basics/concerns";
import { omitUndefined } from "../../basics/omit-undefined";
import { type Member, memberIdFromHex, tryParseMemberId, memberIdToHex, type NodeObject } from "../../model/cluster";
import type { MemberState } from "../../model/membership/etcd-reading";
import { type OperationRecord, RECONFIGURE } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { addressesOf, normalizeAddress } from "../../model/addresses";
import { describeMember } from "../health/cluster-health";
import { refuseDirectoryMismatch } from "../host/directories";
import { type VerdictReport, classifyEtcdMembership } from "../etcd/etcd-verdict";
import { HOST_CONDITIONS } from "../tables/host-conditions";
import type { Verdict } from "../tables/verdicts";
import { ownershipMarkerOf, type RecordedOwnership, identifyHostCluster } from "../identity/identity";
import { type Cell, needsVerdict, type NodeOperation } from "../tables/matrix";
import { controllerObjectName, OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../host/names";
import type { PlanInputs, RemovalSituation, ReachableSituation } from "./plan-types";
import type { MemberAddition, MemberRemoval } from "../etcd/quorum";
import { type Refusal, refuse } from "./refusal";
import { etcdDrift } from "../repair/repair-plan";
import { checkRole } from "../identity/role";
import { isForeignClusterScenario, type ScenarioReport, classifyHostScenario } from "../identity/scenario";

/**
 * The first checks of every plan: the host's role (safety.md 3), its directories (safety.md 15) and its etcd cluster
 * (safety.md 2).
 */
export function refuseWrongHost(
    situation: Pick<ReachableSituation, "role" | "host" | "cluster" | "targetEtcd">,
): Refusal | undefined {
    const roleRefusal = checkRole(situation.role, situation.host, situation.cluster);
    if (roleRefusal !== undefined) return roleRefusal;
    // A host with another cluster's CA needs no further check here, because planning always refuses that host later.
    const isForeign = identifyHostCluster(situation.host, situation.cluster.helperController) === "other-cluster";
    return isForeign ? undefined : (refuseDirectoryMismatch(situation) ?? refuseSecondCluster(situation));
}

/**
 * Refuses if the host's own etcd (`targetEtcd`) is not in the same etcd cluster as the "helper", the controller through
 * which the cluster is read. `targetEtcd` is undefined if no etcd runs on the host.
 */
function refuseSecondCluster({
    targetEtcd,
    cluster,
}: Pick<ReachableSituation, "cluster" | "targetEtcd">): Refusal | undefined {
    if (targetEtcd === undefined || "queryFailure" in targetEtcd) return undefined;
    const { helperController } = cluster;
    const what = "the host's etcd belongs to a separate cluster";
    const hostEvidence = `the host's etcd serves cluster ${memberIdToHex(targetEtcd.clusterId)}`;
    if (targetEtcd.clusterId !== helperController.etcdClusterId) {
        const helperEvidence = `${helperController.address} serves cluster ${memberIdToHex(helperController.etcdClusterId)}`;
        return refuse(what, [hostEvidence, helperEvidence], { concern: "unfit-host", topic: "second-cluster" });
    }
    // `memberIds` is undefined on a learner, which cannot list members.
    const mayListHelper = targetEtcd.memberIds?.includes(helperController.memberId) ?? true;
    if (mayListHelper) return undefined;
    const memberListEvidence = `${helperController.address} (${memberIdToHex(helperController.memberId)}) is not in the host's etcd member list`;
    // The helper may have left etcd between the two queries, so the operation reads the state again before failing.
    return {
        ...refuse(what, [hostEvidence, memberListEvidence], { concern: "unfit-host", topic: "second-cluster" }),
        shouldRecheck: true,
    };
}

/**
 * The two keys by which a plan looks up its action in a decision table, the "matrix" (node-matrix.md):
 * - The "scenario" is a numbered state of k0s on the host and of its Node.
 * - The "verdict" is a named state of a controller's etcd membership, such as `VerdictHealthy`.
 *
 * A `Cell` of the matrix gives an operation's action for one scenario and verdict.
 */
export interface NodeClassification {
    readonly scenario: ScenarioReport;
    /** Undefined unless the scenario requires a verdict. */
    readonly verdict: VerdictReport | undefined;
}

export function classifyNode(situation: ReachableSituation): NodeClassification | Refusal {
    const { role, host, cluster, nodeName } = situation;
    const scenario = classifyHostScenario(host, cluster, nodeName);
    if (scenario.kind === "refuse") return scenario;
    const verdict = verdictOf(situation);
    return { scenario, verdict: needsVerdict(scenario.scenario, nodeKindOf(role)) ? verdict : undefined };
}

/** Classifies the node's etcd membership, even if the host's scenario does not require a verdict. */
export function verdictOf({
    host,
    cluster,
    nodeName,
    peerAddress,
    state,
}: Pick<RemovalSituation, "host" | "cluster" | "nodeName" | "peerAddress" | "state">): VerdictReport {
    const addresses = [...new Set([normalizeAddress(peerAddress), ...(host === undefined ? [] : addressesOf(host))])];
    return classifyEtcdMembership(
        {
            addresses,
            nodeName,
            ...(host === undefined ? {} : { hostName: controllerObjectName(host) }),
            ...omitUndefined({ memberId: tryParseMemberId(state?.memberId) }),
        },
        cluster,
    );
}

export function isTransientClassification({ scenario, verdict }: NodeClassification): boolean {
    return scenario.isTransientState || verdict?.isTransientState === true;
}

/**
 * Refuses a host whose etcd serves this cluster but is not a listed member. Treating it as a non-member would skip the
 * etcd steps, which must never happen while its etcd is running (safety.md 2).
 */
export function refuseUnlistedMember(
    { targetEtcd }: ReachableSituation,
    { verdict }: NodeClassification,
): Refusal | undefined {
    if (targetEtcd === undefined || "queryFailure" in targetEtcd) return undefined;
    if (verdict === undefined || verdict.member !== undefined) return undefined;
    // It is unclear which member belongs to the host. The matrix refuses that case anyway.
    if (verdict.ambiguity !== undefined || verdict.verdict === "VerdictUnknown") return undefined;
    const what = "the host's etcd is running, but the cluster does not list it as a member";
    return {
        ...refuse(what, verdict.evidence, { concern: "unfit-host", topic: "second-cluster" }),
        shouldRecheck: true,
    };
}

export function refusalForMatrixCell(cell: Cell, { scenario, verdict }: NodeClassification): Refusal {
    const hostCondition = HOST_CONDITIONS[scenario.scenario].clause;
    const { what, evidence } = describeRefusedCell(cell, hostCondition);
    const refusal = refuse(
        what,
        [...scenario.evidence, ...(verdict?.evidence ?? []), ...evidence],
        verdict?.ambiguity === undefined ? classifyCell(cell) : BY_AMBIGUITY[verdict.ambiguity],
        isTransientClassification({ scenario, verdict }),
    );
    return { ...refusal, matrixCell: { scenario: cell.scenario, verdict: cell.verdict } };
}

/**
 * The runbook sections for a host that matches several etcd members (`members`) or several EtcdMember resources
 * (`objects`). The usual sections do not fit, because their instructions select a member by address or name.
 */
const BY_AMBIGUITY: Readonly<Record<NonNullable<VerdictReport["ambiguity"]>, Classification>> = {
    members: { concern: "ghost-member" },
    objects: { topic: "unknown-state" },
};

const LEAVING: Classification = { concern: "concurrent-change", topic: "leave-in-progress" };

/**
 * The verdicts that are faults of the etcd membership, which a refusal also names. In these names, "CR" is the EtcdMember
 * custom resource, and "OOB" means out of band.
 */
const MEMBERSHIP_FAULTS: Readonly<Partial<Record<Verdict, Classification>>> = {
    VerdictLeaveRequested: LEAVING,
    VerdictLeftCRNotUpdated: LEAVING,
    VerdictHazardCRMissing: { topic: "member-without-cr" },
    VerdictCRStatusNeverWritten: { topic: "cr-status-never-written" },
    VerdictCRStatusStale: { topic: "cr-status-stale" },
    VerdictOOBRemovalStaleCR: { topic: "removed-out-of-band" },
    VerdictCorruptedRemoval: { topic: "interrupted-removal" },
    VerdictUnknown: { topic: "unknown-state" },
    VerdictMemberLeftCRNeedsCleanup: { topic: "interrupted-removal" },
};

/** The concern and the runbook section of a cell that refuses. */
export function classifyCell({
    scenario,
    verdict,
    operation,
}: Pick<Cell, "scenario" | "verdict"> & { operation: NodeOperation }): Classification {
    if (isForeignClusterScenario(scenario)) return { concern: "unfit-host", topic: "foreign-cluster" };
    // k0s is on the host, but no cluster CA was found.
    if (scenario === 9) return { topic: "unknown-state" };
    const fault = verdict && MEMBERSHIP_FAULTS[verdict];
    if (fault !== undefined) return fault;
    // etcd lists the member, but k0s is not installed on its host.
    if (operation === "add" && verdict === "VerdictHealthy" && scenario < 2) return { topic: "member-on-wiped-host" };
    // k0s is installed on the host, but etcd does not list it.
    if (verdict === "VerdictClean" && scenario >= 2 && scenario <= 4) return { topic: "removed-out-of-band" };
    return { topic: "broken-installation" };
}

/**
 * Finds this resource's interrupted add, removal or rebuild (safety.md 11). Before its first change, an operation
 * writes a record to the host's marker and to the cluster lock's Lease. A record that is still there shows that the
 * operation did not finish.
 *
 * Reconfigurations and upgrades are skipped, because they do not change membership. Otherwise, an upgrade's record in
 * the marker file would hide a removal's record in the Lease.
 */
export function interruptedMembershipChange(query: OperationRecordQuery): OperationRecord | undefined {
    return findOperationRecords(query).find(isMembershipChange);
}

/** True if any earlier operation on this node was interrupted, so that its changes may still be in place. */
export function hasInterruptedOperation(query: OperationRecordQuery): boolean {
    return findOperationRecords(query).length > 0;
}

type OperationRecordQuery = Pick<RemovalSituation, "host" | "record" | "peerAddress" | "state"> & {
    readonly inputs: Pick<PlanInputs, "owner" | "host">;
};

/** This resource's unfinished operations on the host: first from the host's marker file, then from the lock's Lease. */
function findOperationRecords({ host, record, inputs, peerAddress, state }: OperationRecordQuery): OperationRecord[] {
    const marker = host === undefined ? undefined : ownershipMarkerOf(host);
    // `owner` names a resource. `token` is a random ID from the resource's create, and still matches after a rename.
    const isOwnMarker = marker !== undefined && (marker.owner === inputs.owner || marker.token === state?.token);
    const targets = [peerAddress, inputs.host ?? peerAddress, host?.address ?? peerAddress].map(normalizeAddress);
    // `record` comes from the Lease, and may describe an operation on another node.
    const isOwnLeaseRecord = record?.owner === inputs.owner && targets.includes(normalizeAddress(record.target));
    const records: OperationRecord[] = [];
    if (isOwnMarker && marker.operation !== undefined) records.push(marker.operation);
    if (isOwnLeaseRecord) records.push(record);
    return records;
}

function isMembershipChange({ kind }: OperationRecord): boolean {
    return kind !== RECONFIGURE && kind !== "upgrade";
}

export function wasMemberBeforeOperation(record: OperationRecord, member: Member): boolean {
    return record.baseline.some((id) => memberIdFromHex(id) === member.id);
}

export function isRemovalOfMember(record: OperationRecord | undefined, memberId: bigint | undefined): boolean {
    return record?.removing !== undefined && memberId !== undefined && memberIdFromHex(record.removing) === memberId;
}

export function ownershipAnnotationsOf(node: NodeObject | undefined): RecordedOwnership | undefined {
    if (node === undefined) return undefined;
    return { owner: node.annotations[OWNER_ANNOTATION], token: node.annotations[TOKEN_ANNOTATION] };
}

/** Voters, and those of them proven healthy. */
export function countVoters({
    members,
}: {
    readonly members: readonly MemberState[];
}): Pick<MemberRemoval, "voters" | "healthy"> {
    const voters = members.filter((member) => !member.learner);
    return { voters: voters.length, healthy: voters.filter((member) => member.health === "healthy").length };
}

/** The counts from which `mayAdd` (quorum.ts) decides whether etcd can safely gain a member. */
export function toMemberAddition(members: readonly Member[], maxControllers: number): MemberAddition {
    return {
        ...countVoters({ members }),
        learners: members.filter(({ learner }) => learner).length,
        unstarted: members.filter(({ name }) => name === "").length,
        maxControllers,
    };
}

/** The counts from which `mayRemove` (quorum.ts) decides whether etcd can safely lose the member `target`. */
export function toMemberRemoval(target: Member, members: readonly Member[], minControllers: number): MemberRemoval {
    return {
        ...countVoters({ members }),
        targetIsVoter: !target.learner,
        targetHealthy: target.health === "healthy",
        targetUnknown: target.health === "unknown",
        minControllers,
    };
}

export function describeMemberHealth(member: Member): string {
    const health = member.health === "unknown" ? "health unknown" : member.health;
    return `${member.learner ? "learner" : "voter"} ${describeMember(member)}: ${health}`;
}

/**
 * What a failing cell of the matrix means for the user. A faulty etcd membership is the reason whatever the host's
 * condition. The evidence then names the verdict, by which docs/runbook.md and MKE's documents list that fault.
 */
export function describeRefusedCell(cell: Cell, hostCondition: string): Pick<Refusal, "what" | "evidence"> {
    const { operation, verdict } = cell;
    const cannot = `cannot ${operation} the node`;
    const [membership = "etcd lists it as a member"] = etcdDrift(verdict);
    if (verdict === undefined) return { what: `${cannot}: ${hostCondition}`, evidence: [] };
    if (verdict in MEMBERSHIP_FAULTS)
        return { what: `${cannot}: ${membership}`, evidence: [`MKE calls this state ${verdict}`] };
    return { what: `${cannot}: ${hostCondition}; ${membership}`, evidence: [] };
}
