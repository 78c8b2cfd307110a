/**
 * Finds the dead nodes that must be removed before a new node can join (safety.md 25).
 *
 * For example, the controller c1 dies, and the user replaces c1 with c4 in the Pulumi program. Pulumi creates c4 before
 * it deletes c1. But etcd accepts no new member while c1 is down, so the create of c4 must remove c1 first. c1 is
 * called a "predecessor" of c4.
 *
 * A dead controller also blocks the delete of a healthy controller. That delete uses this file too, with the healthy
 * controller in the place of the "joining node".
 */
import { adviceText } from "../../basics/errors";
import { formatList } from "../../basics/text";
import { permitRemovalAdvice } from "../../model/waivers";
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, tryParseMemberId } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeKind } from "../../model/inputs";
import { type DepartingNode, findKeyInComponent, type Lifecycle, type ListedHost } from "../../model/program/intent";
import { areInSameStack } from "../../model/program/owner";
import { hostsToNodes, DeclaredNodeIndex } from "../../model/program/declared-node-index";
import { findNodeAndMember, statusOf } from "./dead-nodes";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../identity/recorded-nodes";
import { isOtherMachine } from "../identity/identity";
import { hasK0sState } from "../join/bootstrap";
import { isProviderRequestedLeave } from "../etcd/etcd-verdict";
import { type Refusal, refuse } from "../plans/refusal";

/** The joining node, and what the provider knows about the Pulumi program. */
export interface ReplacementContext {
    readonly kind: NodeKind;
    /** The ID of the joining node's Pulumi resource. Like a URN, the ID includes the stack. */
    readonly owner: string;
    /** The joining node's resource options, such as `protect`. */
    readonly lifecycle: Lifecycle;
    /** The joining node's `onUnreachable` permits removing a node whose host is unreachable. */
    readonly mayRemoveUnreachable: boolean;
    /** The control plane or worker pool that the joining node belongs to. */
    readonly component?: {
        /** The `owner` of each node in the component is this prefix followed by the node's key in `hosts`. */
        readonly prefix: string;
        readonly hosts: readonly ListedHost[];
        /**
         * For a control plane: the addresses in `hosts`, minus those that `--target` is known to skip. Default: all.
         */
        readonly hostsInRun?: readonly string[];
        /** The component's `onUnreachable` permits removing a node whose host is unreachable. */
        readonly mayRemoveUnreachable: boolean;
    };
    /** The nodes in the stack's state that Pulumi replaces in this run. */
    readonly replaced: readonly Predecessor[];
    /** The nodes whose address has passed to the joining machine. See `findDisplacedNodes`. */
    readonly displaced?: readonly Predecessor[];
    /** The joining machine's addresses, and hosts that the program is known to keep as nodes of this kind. */
    readonly keptAddresses: readonly string[];
    /** Hosts whose removal the user has permitted in the environment variable `PULUMI_MKE_REMOVE_UNREACHABLE`. */
    readonly removeUnreachableHosts: readonly string[];
    /** The dead voters without a resource, except those of other stacks. */
    readonly ghosts?: readonly DepartingNode[];
    /** The interrupted operations that are recorded on the lock's Lease. */
    readonly records: readonly OperationRecord[];
}

export interface Predecessor {
    readonly node: DepartingNode;
    /** The user permits removing the node even though its host is unreachable. */
    readonly mayRemoveUnreachable: boolean;
}

/**
 * Returns the obsolete nodes that appear to be down. A node is obsolete if the program has dropped or replaced the
 * node, or if k0s was erased from its host. Each node must still be proven dead before its removal.
 */
export function findDownPredecessors(context: ReplacementContext, cluster: ClusterFacts): Predecessor[] {
    const { kind, replaced, displaced = [], keptAddresses, component, records } = context;
    const ghosts = selectPermittedGhosts(context);
    // `token` is the unique ID that a resource writes to its Node.
    const isReplacedInRun = ({ memberId, token }: DepartingNode): boolean =>
        replaced.some(({ node }) => (kind === "worker" ? node.token === token : node.memberId === memberId));
    // Pulumi passes the state of a dropped resource only to its delete, which runs later. So find such nodes through
    // the annotations that pulumi-mke has recorded on Nodes and EtcdMembers.
    const recordedNodes = kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, records);
    const componentAddresses = component?.hosts.flatMap(({ host }) => host ?? []) ?? [];
    const desiredAddresses = [...keptAddresses, ...componentAddresses];
    const recordedPredecessors = recordedNodes
        .filter((node) => isDown(node, cluster) && !isReplacedInRun(node))
        .filter(({ memberId }) => !ghosts.some((ghost) => ghost.memberId === memberId))
        .flatMap((node) => asPredecessor(node, context, isErased(node, cluster)) ?? []);
    const replacedPredecessors = replaced.filter(({ node }) => isDown(node, cluster));
    // Spare a node whose address the program still uses, unless k0s was erased from its host.
    const obsolete = [...replacedPredecessors, ...recordedPredecessors].filter(
        ({ node }) => isErased(node, cluster) || !haveCommonAddress(addressesOf(node), desiredAddresses),
    );
    const predecessors = [...obsolete, ...ghosts.map((node) => ({ node, mayRemoveUnreachable: true }))];
    const isListed = ({ node: { nodeName } }: Predecessor): boolean =>
        predecessors.some(({ node }) => node.nodeName === nodeName);
    return [...predecessors, ...displaced.filter((predecessor) => !isListed(predecessor))];
}

/**
 * Finds the down nodes of the stack's other resources, of either kind, whose address leads to the joining machine. A
 * cloud may give a terminated instance's address to any new instance. The host must be blank, so that a node with a
 * new machine ID is never taken for another machine (safety.md 4).
 */
export function findDisplacedNodes(owner: string, host: HostFacts, cluster: ClusterFacts): RecordedNode[] {
    if (hasK0sState(host)) return [];
    return [...recordedControllers(cluster, []), ...recordedWorkers(cluster)].filter(
        (node) =>
            haveCommonAddress(addressesOf(node), host.addresses) &&
            node.owner !== owner &&
            areInSameStack(node.owner, owner) &&
            // A controller without a Node has no recorded machine ID. But a blank host cannot run its member.
            (node.memberId !== undefined || isOtherMachine(host, node)) &&
            isDown(node, cluster),
    );
}

/** A removal that was killed after the member had left is known only from its record, and from the user's permission. */
export function isGhostOrItsRemains(node: DepartingNode, context: ReplacementContext, cluster: ClusterFacts): boolean {
    const hasLeft = node.memberId !== undefined && findNodeAndMember(node, cluster).member === undefined;
    return node.isGhost ?? (hasLeft && haveCommonAddress([node.host], context.removeUnreachableHosts));
}

function selectPermittedGhosts({ ghosts = [], removeUnreachableHosts }: ReplacementContext): DepartingNode[] {
    return ghosts.filter((node) => haveCommonAddress(addressesOf(node), removeUnreachableHosts));
}

/** True if the node is an unhealthy etcd member whose host is reachable but no longer has k0s. */
export function isErased({ memberId }: DepartingNode, { erasedMembers = [] }: ClusterFacts): boolean {
    return erasedMembers.some((id) => id === tryParseMemberId(memberId));
}

/** Only a controller has a `memberId`. A controller is judged by its etcd member, a worker by its heartbeat. */
function isDown(departingNode: DepartingNode, cluster: ClusterFacts): boolean {
    const { member, isUp } = statusOf(departingNode, cluster);
    return !isUp || (departingNode.memberId !== undefined && member === undefined);
}

/**
 * Decides whether a node found in the cluster is a predecessor, and which setting can permit its removal. Returns
 * undefined if the node belongs to another stack or is not known to be obsolete.
 */
function asPredecessor(
    recordedNode: RecordedNode,
    context: ReplacementContext,
    isHostErased: boolean,
): Predecessor | undefined {
    const { owner, lifecycle, component, removeUnreachableHosts } = context;
    // If the cluster has no record of the old node's owner or resource options, assume the joining node's values.
    const node = {
        ...recordedNode,
        owner: recordedNode.owner || owner,
        lifecycle: recordedNode.lifecycle ?? lifecycle,
    };
    if (!areInSameStack(node.owner, owner)) return undefined;
    if (haveCommonAddress(addressesOf(node), removeUnreachableHosts)) return { node, mayRemoveUnreachable: true };
    // The old node belongs to the same Pulumi resource as the joining node.
    if (recordedNode.owner === owner) return { node, mayRemoveUnreachable: context.mayRemoveUnreachable };
    return isDroppedOrReplaced(recordedNode, context, isHostErased)
        ? { node, mayRemoveUnreachable: component?.mayRemoveUnreachable === true }
        : undefined;
}

/** True if `node` belongs to the joining node's component, and the component's `hosts` shows that it is obsolete. */
function isDroppedOrReplaced(
    node: RecordedNode,
    { kind, component }: ReplacementContext,
    isHostErased: boolean,
): boolean {
    if (component === undefined || findKeyInComponent(component.prefix, node) === undefined) return false;
    // An address in `hosts` that Pulumi has not resolved yet may turn out to be this controller's.
    if (kind === "controller" && component.hosts.some(({ host }) => host === undefined)) return false;
    const { disposition, resource } = new DeclaredNodeIndex(hostsToNodes(kind, component)).match(kind, node);
    // `resource` is the entry of `hosts` that has the node's key. Without such an entry, the node was dropped.
    if (resource === undefined) return true;
    const isInRun = component.hostsInRun?.some((host) => host === resource.host) ?? true;
    // An entry with overrides has its own resource options or `onUnreachable`, so the component's settings cannot
    // permit its removal.
    if (resource.hasOverrides === true) return false;
    const hasNewAddress = disposition === "replaced";
    return isHostErased || (hasNewAddress && isInRun);
}

function addressesOf({ host, peerAddress = host }: DepartingNode): string[] {
    return [host, peerAddress];
}

/** The resource option that forbids removing the node. */
export function findProtectingOption({ lifecycle }: DepartingNode): "protect" | "retainOnDelete" | undefined {
    return (["protect", "retainOnDelete"] as const).find((option) => lifecycle?.[option] === true);
}

/**
 * True if the dead node must be removed before the node `nodeName` joins. A dead controller blocks the join while it is
 * an etcd member or its removal is unfinished. A dead worker blocks the join only if it has the same Node name.
 */
export function blocksJoin(
    departingNode: DepartingNode,
    nodeName: string,
    cluster: ClusterFacts,
    records: readonly OperationRecord[],
): boolean {
    const { node, member } = findNodeAndMember(departingNode, cluster);
    const id = tryParseMemberId(departingNode.memberId);
    if (id === undefined) return node?.name === nodeName;
    const isPartiallyRemoved =
        records.some(({ removing }) => removing === departingNode.memberId) ||
        cluster.etcdMembers.some((object) => object.memberId === id && isProviderRequestedLeave(object));
    return member !== undefined || isPartiallyRemoved;
}

/** The predecessors that must be removed before the node `nodeName` can join. */
export function blockingPredecessors(
    context: ReplacementContext,
    nodeName: string,
    cluster: ClusterFacts,
): Predecessor[] {
    return findDownPredecessors(context, cluster).filter(({ node }) =>
        blocksJoin(node, nodeName, cluster, context.records),
    );
}

/** The blocking nodes that may be removed before the join. Skips hosts whose removal was already attempted. */
export function selectRemovableNodes(
    blocking: readonly Predecessor[],
    attemptedHosts: readonly string[],
): DepartingNode[] {
    return blocking
        .filter(
            ({ node, mayRemoveUnreachable }) =>
                mayRemoveUnreachable && findProtectingOption(node) === undefined && !attemptedHosts.includes(node.host),
        )
        .map(({ node }) => node);
}

/** Explains that a dead node, which the user has not given up, still has the joining machine's address. */
export function refuseDisplacedNode(
    context: ReplacementContext,
    blocking: readonly Predecessor[],
): Refusal | undefined {
    const { node } = blocking.find((one) => !one.mayRemoveUnreachable && context.displaced?.includes(one)) ?? {};
    if (node === undefined) return undefined;
    const what = `the address ${node.host} still belongs to the node ${node.nodeName}, which is down`;
    const refusal = refuse(what, [`its resource is ${node.owner}`], "name-taken");
    return {
        ...refusal,
        advice: permitRemovalAdvice(`If the machine of ${node.nodeName} is gone for good`, [
            ...context.removeUnreachableHosts,
            node.host,
        ]),
    };
}

/** Extends a refusal with advice on how to remove the blocking predecessors. */
export function withPredecessorAdvice(
    refusal: Refusal,
    context: ReplacementContext,
    cluster: ClusterFacts,
    blocking: readonly Predecessor[],
    attemptedHosts: readonly string[],
): Refusal {
    const withAdvice = (extraAdvice: string | undefined): Refusal =>
        extraAdvice === undefined ? refusal : { ...refusal, advice: adviceText([refusal.advice, extraAdvice]) };
    // The removal skips a host that responds to SSH. That is why a node can still block after an attempt to remove it.
    const reachablePredecessor = blocking.find(({ node }) => attemptedHosts.includes(node.host));
    if (reachablePredecessor !== undefined)
        return withAdvice(
            adviceText([
                `${reachablePredecessor.node.host} responds to SSH; to have it removed as dead, power it off, which ` +
                    "gives up its local volumes.",
                `Otherwise first remove it in a run that adds no ${context.kind}.`,
            ]),
        );
    if (context.kind === "controller") return withAdvice(adviceOnDeadControllers(context, cluster));
    const unpermitted = blocking.filter(({ mayRemoveUnreachable }) => !mayRemoveUnreachable).map(({ node }) => node);
    return unpermitted.length === 0 ? refusal : withAdvice(removeUnreachableAdvice(unpermitted, context));
}

/** The cluster as it will be once these nodes are removed. */
export function withoutNodes(cluster: ClusterFacts, departing: readonly DepartingNode[]): ClusterFacts {
    const ids = departing.flatMap(({ memberId }) => tryParseMemberId(memberId) ?? []);
    const nodes = departing.map((node) => findNodeAndMember(node, cluster).node);
    const removedEtcdMembers = cluster.etcdMembers.filter(({ memberId }) => ids.some((id) => id === memberId));
    const peers = departing.flatMap(addressesOf);
    return {
        ...cluster,
        members: cluster.members.filter(({ id }) => !ids.includes(id)),
        nodes: cluster.nodes.filter((node) => !nodes.includes(node)),
        etcdMembers: cluster.etcdMembers.filter((object) => !removedEtcdMembers.includes(object)),
        controlNodes: cluster.controlNodes.filter(
            ({ name, addresses }) =>
                !removedEtcdMembers.some((object) => object.name === name) && !haveCommonAddress(addresses, peers),
        ),
    };
}

/** Advice for a join that is blocked by unhealthy controllers. Undefined if none of them belongs to this stack. */
function adviceOnDeadControllers(context: ReplacementContext, cluster: ClusterFacts): string | undefined {
    const unhealthyHosts = cluster.members
        .filter(({ health }) => health !== "healthy")
        .flatMap(({ peerHosts }) => peerHosts);
    // Find the nodes that would qualify if `PULUMI_MKE_REMOVE_UNREACHABLE` listed every unhealthy member.
    const nodes = findDownPredecessors({ ...context, removeUnreachableHosts: unhealthyHosts }, cluster)
        .map(({ node }) => node)
        .filter((node) => findNodeAndMember(node, cluster).member !== undefined);
    for (const node of nodes) {
        const option = findProtectingOption(node);
        if (option === undefined) continue;
        return (
            `${node.host} is not removed because its resource has the option ${option}.\n` +
            permitRemovalAdvice("To replace it, restore its address in the program and drop the option. After that", [
                node.host,
            ]) +
            "\nThen repeat this change."
        );
    }
    return nodes.length === 0 ? undefined : removeUnreachableAdvice(nodes, context);
}

export function removeUnreachableAdvice(
    nodes: readonly DepartingNode[],
    { removeUnreachableHosts }: Pick<ReplacementContext, "removeUnreachableHosts">,
): string {
    const hosts = nodes.map(({ host }) => host);
    const purpose = `If the program no longer has ${formatList(hosts)} and the machines are gone for good, or if they were erased`;
    return permitRemovalAdvice(purpose, [...removeUnreachableHosts, ...hosts]);
}
