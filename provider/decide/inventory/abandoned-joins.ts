/** Decides what a run does about the joins that Pulumi never stored (safety.md 41). */
import { formatMessage, type Lines } from "../../basics/message";

import { haveCommonAddress } from "../../model/addresses";
import { type Member, memberIdToHex, type NodeObject, tryParseMemberId } from "../../model/cluster";
import type { DepartingNode } from "../../model/program/intent";
import { TOKEN_ANNOTATION } from "../../model/membership/node-identity";
import { findNodeByName } from "../../model/membership/node-lookup";
import { parseOwner } from "../../model/program/owner";
import { isTargeted, type PulumiCommand } from "../../model/program/pulumi-command";
import type { RemovePlan } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import { findHostMember } from "../etcd/host-member";
import { ownershipMarkerOf } from "../identity/identity";
import { RESOURCE_ANNOTATION } from "../identity/recorded-nodes";
import type { Facts, Plan } from "../tasks/facts";
import { decideRemovalIfDead, decideRemoveFromCluster } from "../tasks/remove";
import type { Declared, Inventory } from "./inventory";
import { type UnstoredJoin } from "./unstored-joins";

export const ABANDONED_TOPIC = "abandoned-join";

/** The joins that the program does not declare, as far as the run has seen it. */
export interface UndeclaredJoins {
    /** In the order of their removal. Those with an `obstacle` must stay. */
    readonly abandoned: readonly UnstoredJoin[];
    readonly undecided: readonly UnstoredJoin[];
}

const TARGETED = {
    what: "This run is limited to some resources.",
    advice: "Run `pulumi up` without `--target` or `--exclude`, which removes it.",
};

const PROGRAM_FAILED = {
    what: "The program has failed, perhaps before it could declare the node.",
    advice: "Correct the program, then run again.",
};

export function selectUndeclaredJoins(
    joins: readonly UnstoredJoin[],
    { declared, inventory, command }: { declared: Declared; inventory: Inventory; command: PulumiCommand },
): UndeclaredJoins {
    const { name } = command;
    const undeclared = joins.filter((join) => inventory.standingOfJoin(join) !== "declared");
    // Without the CLI's arguments, only a `check` of every node shows that the run is not targeted.
    const mayBeTargeted = name === undefined && declared.nodes.some(({ progress }) => progress === "declared");
    const knowsProgram = declared.batchCount > 0 || (name === "destroy" && !isTargeted(command));
    const isDecided = knowsProgram && (declared.isComplete || !mayBeTargeted);
    const abandoned = undeclared.filter((join) => isDecided && inventory.standingOfJoin(join) === "abandoned");
    // An unhealthy controller blocks every other removal, and a worker may use a controller as its API server.
    const rank = ({ kind, isReady }: UnstoredJoin): number => (kind === "worker" ? 1 : isReady ? 2 : 0);
    const obstacle = declared.hasFailed ? PROGRAM_FAILED : isTargeted(command) || mayBeTargeted ? TARGETED : undefined;
    return {
        abandoned: abandoned
            .map((join) => (obstacle ? { obstacle, ...join } : join))
            .sort((one, other) => rank(one) - rank(other)),
        undecided: undeclared.filter((join) => !abandoned.includes(join)),
    };
}

/** Pulumi may terminate the machine of a voter that it does not know, so etcd's majority must not come to depend on it. */
export function blocksControllerChanges({ kind, isInCluster, obstacle }: UnstoredJoin): boolean {
    return kind === "controller" && isInCluster && obstacle !== undefined;
}

export function refuseOverObstacle(join: UnstoredJoin): Refusal {
    const { what = "", advice = "" } = join.obstacle ?? {};
    const refusal = refuse(
        `${describeNode(join)}, which has no resource, cannot be removed`,
        [what, describeInterruption(join)],
        { topic: ABANDONED_TOPIC },
    );
    return { ...refusal, advice: `${advice}\n${redeclareAdvice(join)}`.trim() };
}

/** A warning that says what becomes of the node. `outcome` is the predicate of its first line. */
export function warnOfUnstoredJoin(join: UnstoredJoin, outcome: string, advice?: Lines): string {
    return formatMessage({ what: `${describeNode(join)} ${outcome}`, evidence: describeInterruption(join), advice });
}

function describeNode({ kind, host, nodeName }: UnstoredJoin): string {
    return `the ${kind} ${nodeName} (${host})`;
}

function describeInterruption({ owner }: UnstoredJoin): string {
    return `Its join as ${JSON.stringify(parseOwner(owner).name)} was interrupted before Pulumi stored it.`;
}

/** The run cannot tell a part of the program that is still to come from one that was deleted. */
export function describeUndecidedJoin(join: UnstoredJoin): string {
    return warnOfUnstoredJoin(join, "has not been declared so far", [
        "Unless the program declares it after an `await`, it is removed and ERASED if this run deletes a node.",
        "Otherwise it may stay in the cluster without a resource, so do not terminate its machine.",
        redeclareAdvice(join),
    ]);
}

export function describeStrayVoter({ owner, host, nodeName }: UnstoredJoin): string {
    return formatMessage({
        what: `the etcd member on ${host} has this stack's mark, but no resource`,
        evidence: "It counts towards quorum, so do not terminate its machine.",
        advice: [
            `To adopt it, declare ${host} as ${JSON.stringify(parseOwner(owner).name)} and run \`pulumi up\`.`,
            "To remove it, then undo that edit and run again.",
            `To leave it unmanaged and end this warning, run \`kubectl annotate etcdmember ${nodeName} ` +
                `${RESOURCE_ANNOTATION}-\`.`,
        ],
    });
}

export function redeclareAdvice({ owner, host }: UnstoredJoin): string {
    return (
        `To keep the node, or to remove it with your own settings, declare ${host} as ${JSON.stringify(parseOwner(owner).name)} again ` +
        "and run `pulumi up`, which stores it."
    );
}

/** Builds the state that the killed create would have stored, from its host's marker if that is still there. */
export function identifyJoin(join: UnstoredJoin, facts: Facts): DepartingNode {
    const { owner, host, nodeName } = join;
    const { clusterId, caFingerprint } = facts.cluster.helperController;
    const ownHost = hasMarkerOf(join, facts) ? facts.host : undefined;
    const member = ownHost ? findHostMember(ownHost, facts.cluster, facts.peerAddress) : findMemberOf(join, facts);
    const node = findNodeByName(facts.cluster.nodes, nodeName);
    return {
        ...{ owner, host, nodeName, clusterId, caFingerprint },
        token: ownHost?.marker?.token ?? join.token ?? "",
        machineId: ownHost?.machineId ?? node?.machineId,
        memberId: join.kind === "controller" && member ? memberIdToHex(member.id) : join.record?.removing,
        peerAddress: member?.peerHosts[0] ?? (ownHost ? facts.peerAddress : node?.addresses[0]),
    };
}

/** True if the probed host is the machine that this join claimed. */
export function hasMarkerOf(
    { owner, nodeName, token, pendingTokens = [], mustBeDead }: UnstoredJoin,
    { host, state }: Pick<Facts, "host" | "state">,
): boolean {
    const marker = mustBeDead ? undefined : host && ownershipMarkerOf(host);
    if (marker?.owner !== owner || marker.nodeName !== nodeName || marker.clusterId !== state.clusterId) return false;
    return token === undefined || [token, ...pendingTokens].includes(marker.token);
}

/** Without its host, an unfinished join's member is the one that appeared since, with its name or address or not started. */
function findMemberOf({ memberId, record, host, nodeName }: UnstoredJoin, { cluster }: Facts): Member | undefined {
    const id = tryParseMemberId(memberId ?? record?.removing);
    if (id !== undefined || record === undefined) return cluster.members.find((member) => member.id === id);
    const added = cluster.members.filter((member) => !record.baseline.includes(memberIdToHex(member.id)));
    return (
        added.find(({ name, peerHosts }) => name.toLowerCase() === nodeName || haveCommonAddress(peerHosts, [host])) ??
        added.find(({ name }) => name === "")
    );
}

/** Nothing of the join is in the cluster, and its host cannot be cleaned up. Only its record remains to be deleted. */
export interface ForgetJoinPlan extends Plan {
    readonly kind: "forget";
}

/** `state` comes from `identifyJoin`. Without its marker, the node leaves only if it is proven dead. */
export function decideAbandonedRemoval(
    facts: Facts,
    join: UnstoredJoin,
    state: DepartingNode,
): RemovePlan | ForgetJoinPlan | Refusal {
    const { node, member } = findNodeAndMember(state, facts.cluster);
    const { record } = join;
    if (member !== undefined && record?.kind === "add" && record.baseline.includes(memberIdToHex(member.id)))
        return refuse("it was an etcd member before that join", [], { topic: ABANDONED_TOPIC });
    const isOwnHost = hasMarkerOf(join, facts);
    const hasLeft = node === undefined && member === undefined;
    const id = tryParseMemberId(state.memberId);
    const hasObject = id !== undefined && facts.cluster.etcdMembers.some(({ memberId }) => memberId === id);
    if (hasLeft && !isOwnHost && !hasObject) return { kind: "forget", shouldRecheck: false };
    const plan =
        isOwnHost || hasLeft
            ? decideRemoveFromCluster(withTokenOfHost(facts, join, state))
            : decideRemovalIfDead(facts, state);
    if (plan.kind !== "leave-alone") return plan;
    return refuse("its host responds, but cannot be proven to be the machine that joined", [plan.why], {
        topic: ABANDONED_TOPIC,
    });
}

/** After a killed retry, the Node may still have the token of the first create. Both creates are the same join. */
function withTokenOfHost(facts: Facts, { pendingTokens = [] }: UnstoredJoin, { token = "" }: DepartingNode): Facts {
    const retag = (node: NodeObject): NodeObject =>
        node.name === facts.nodeName && pendingTokens.includes(node.annotations[TOKEN_ANNOTATION] ?? "")
            ? { ...node, annotations: { ...node.annotations, [TOKEN_ANNOTATION]: token } }
            : node;
    return { ...facts, cluster: { ...facts.cluster, nodes: facts.cluster.nodes.map(retag) } };
}
