import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, memberIdIn } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { NodeKind } from "../../model/inputs";
import {
    type DepartingNode,
    keyIn,
    type Lifecycle,
    type ListedHost,
    removeUnreachableCommand,
} from "../../model/intent";
import { partsOf } from "../../model/owner";
import { nodesOf, DeclaredNodeIndex } from "../../model/roster";
import { hasHeartbeat } from "../state/alive";
import { findNodeAndMember } from "../state/dead";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../state/recorded-nodes";
import { isProviderRequestedLeave } from "../state/etcd-verdict";
import type { Refusal } from "./refusal";

/** A joining node, and the facts that identify its predecessors: the old nodes that it replaces. */
export interface Succession {
    readonly kind: NodeKind;
    readonly owner: string;
    readonly lifecycle: Lifecycle;
    /** The joining node's `onUnreachable` permits removing a node whose host is unreachable. */
    readonly isPermitted: boolean;
    readonly component?: {
        readonly prefix: string;
        readonly hosts: readonly ListedHost[];
        /**
         * For a control plane: the addresses in `hosts`, except those that a targeted run is known to skip. Default:
         * all.
         */
        readonly hostsInRun?: readonly string[];
        readonly isPermitted: boolean;
    };
    /** The nodes in the stack's state that Pulumi replaces in this run. */
    readonly replaced: readonly Predecessor[];
    /** The joining machine's addresses, and hosts that the program is known to keep. */
    readonly kept: readonly string[];
    /** Hosts in `PULUMI_MKE_REMOVE_UNREACHABLE`. */
    readonly named: readonly string[];
    /** The interrupted operations that are recorded on the lock's Lease. */
    readonly records: readonly OperationRecord[];
}

export interface Predecessor {
    readonly node: DepartingNode;
    /** The user permits removing the node even though its host is unreachable. */
    readonly isPermitted: boolean;
}

/**
 * Returns the nodes that appear to be down and are also obsolete: the program has dropped or replaced them, or their
 * hosts were erased (safety.md 25). Each must still be proven dead before it is removed.
 */
export function predecessorsOf(succession: Succession, cluster: ClusterFacts): Predecessor[] {
    const { kind, replaced, kept, component, records } = succession;
    const isStored = ({ memberId, token }: DepartingNode): boolean =>
        replaced.some(({ node }) => (kind === "worker" ? node.token === token : node.memberId === memberId));
    const recorded = kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, records);
    const wanted = [...kept, ...(component?.hosts.flatMap(({ host }) => host ?? []) ?? [])];
    const inferred = recorded
        .filter((node) => !isStored(node) && isDown(node, cluster))
        .flatMap((node) => asPredecessor(node, succession, isErased(node, cluster)) ?? []);
    return [...replaced.filter(({ node }) => isDown(node, cluster)), ...inferred].filter(
        ({ node }) => isErased(node, cluster) || !shareAddress(addressesOf(node), wanted),
    );
}

function isErased({ memberId }: DepartingNode, { erasedMembers = [] }: ClusterFacts): boolean {
    return erasedMembers.some((id) => id === memberIdIn(memberId));
}

function isDown(identity: DepartingNode, cluster: ClusterFacts): boolean {
    const { node, member } = findNodeAndMember(identity, cluster);
    if (identity.memberId !== undefined) return member?.health !== "healthy";
    return node === undefined || !hasHeartbeat(node, cluster);
}

function asPredecessor(recorded: RecordedNode, succession: Succession, erased: boolean): Predecessor | undefined {
    const { owner, lifecycle, component, named } = succession;
    // If the old node's resource options were never recorded, assume that it inherited the same ones as its successor.
    const node = { ...recorded, owner: recorded.owner || owner, lifecycle: recorded.lifecycle ?? lifecycle };
    if (partsOf(node.owner).stack !== partsOf(owner).stack) return undefined;
    if (shareAddress(addressesOf(node), named)) return { node, isPermitted: true };
    if (recorded.owner === owner) return { node, isPermitted: succession.isPermitted };
    return isDroppedOrReplaced(recorded, succession, erased)
        ? { node, isPermitted: component?.isPermitted === true }
        : undefined;
}

function isDroppedOrReplaced(node: RecordedNode, { kind, component }: Succession, erased: boolean): boolean {
    if (component === undefined || keyIn(component.prefix, node) === undefined) return false;
    // An unknown address in `hosts` may turn out to be this controller's.
    if (kind === "controller" && component.hosts.some(({ host }) => host === undefined)) return false;
    const { disposition, resource } = new DeclaredNodeIndex(nodesOf(kind, component)).place(kind, node);
    if (resource === undefined) return true;
    const isInRun = component.hostsInRun?.some((host) => host === resource.host) ?? true;
    return resource.hasOverrides !== true && (erased || (disposition === "replaced" && isInRun));
}

function addressesOf({ host, peerAddress = host }: DepartingNode): string[] {
    return [host, peerAddress];
}

/** The resource option that forbids removing the node. */
export function guardOf({ lifecycle }: DepartingNode): "protect" | "retainOnDelete" | undefined {
    return (["protect", "retainOnDelete"] as const).find((option) => lifecycle?.[option] === true);
}

/**
 * True if the dead node must be removed before the join, instead of by Pulumi's later delete. etcd accepts no new
 * member while a voter is down. A dead worker blocks the join only if it has the same Node name.
 */
export function blocksJoin(
    identity: DepartingNode,
    nodeName: string,
    cluster: ClusterFacts,
    records: readonly OperationRecord[],
): boolean {
    const { node, member } = findNodeAndMember(identity, cluster);
    const id = memberIdIn(identity.memberId);
    if (id === undefined) return node?.name === nodeName;
    const isHalfRemoved =
        records.some(({ removing }) => removing === identity.memberId) ||
        cluster.etcdMembers.some((object) => object.memberId === id && isProviderRequestedLeave(object));
    return member !== undefined || isHalfRemoved;
}

/** The predecessors that must be removed before the node `nodeName` can join. */
export function blockingPredecessors(succession: Succession, nodeName: string, cluster: ClusterFacts): Predecessor[] {
    return predecessorsOf(succession, cluster).filter(({ node }) =>
        blocksJoin(node, nodeName, cluster, succession.records),
    );
}

/** The blocking nodes that may be removed before the join. Skips hosts whose removal was already attempted. */
export function removableOf(blocking: readonly Predecessor[], tried: readonly string[]): DepartingNode[] {
    return blocking
        .filter(({ node, isPermitted }) => isPermitted && guardOf(node) === undefined && !tried.includes(node.host))
        .map(({ node }) => node);
}

/** Extends a refusal with advice on how to remove the blocking predecessors. */
export function withPredecessorAdvice(
    refusal: Refusal,
    succession: Succession,
    {
        cluster,
        blocking,
        tried,
    }: { readonly cluster: ClusterFacts; readonly blocking: readonly Predecessor[]; readonly tried: readonly string[] },
): Refusal {
    const withAdvice = (more: string | undefined): Refusal =>
        more === undefined ? refusal : { ...refusal, advice: `${refusal.advice ?? ""} ${more}`.trim() };
    const alive = blocking.find(({ node }) => tried.includes(node.host));
    if (alive !== undefined)
        return withAdvice(`${alive.node.host} responds to SSH; to have it removed as dead, power it off.`);
    if (succession.kind === "controller") return withAdvice(adviceOnDeadControllers(succession, cluster));
    const unpermitted = blocking.filter(({ isPermitted }) => !isPermitted).map(({ node }) => node);
    return unpermitted.length === 0 ? refusal : withAdvice(permissionAdvice(unpermitted, succession));
}

/** The cluster as it will be once these nodes are removed. */
export function withoutNodes(cluster: ClusterFacts, departing: readonly DepartingNode[]): ClusterFacts {
    const ids = departing.flatMap(({ memberId }) => memberIdIn(memberId) ?? []);
    const nodes = departing.map((node) => findNodeAndMember(node, cluster).node);
    const objects = cluster.etcdMembers.filter(({ memberId }) => ids.some((id) => id === memberId));
    const peers = departing.flatMap(addressesOf);
    return {
        ...cluster,
        members: cluster.members.filter(({ id }) => !ids.includes(id)),
        nodes: cluster.nodes.filter((node) => !nodes.includes(node)),
        etcdMembers: cluster.etcdMembers.filter((object) => !objects.includes(object)),
        controlNodes: cluster.controlNodes.filter(
            ({ name, addresses }) => !objects.some((object) => object.name === name) && !shareAddress(addresses, peers),
        ),
    };
}

/** Advice for a join that is blocked by unhealthy controllers. Undefined if none of them belongs to this stack. */
function adviceOnDeadControllers(succession: Succession, cluster: ClusterFacts): string | undefined {
    const unhealthy = cluster.members
        .filter(({ health }) => health !== "healthy")
        .flatMap(({ peerHosts }) => peerHosts);
    // Find the nodes that would qualify if `PULUMI_MKE_REMOVE_UNREACHABLE` listed every unhealthy member.
    const nodes = predecessorsOf({ ...succession, named: unhealthy }, cluster)
        .map(({ node }) => node)
        .filter((node) => findNodeAndMember(node, cluster).member !== undefined);
    const [guarded] = nodes.flatMap((node) => {
        const guard = guardOf(node);
        return guard === undefined ? [] : [{ guard, host: node.host }];
    });
    if (guarded !== undefined) {
        return (
            `${guarded.host} is not removed because its resource has the option ${guarded.guard}. To replace it, restore its address ` +
            `in the program, drop the option and run \`${removeUnreachableCommand([guarded.host])}\`; then repeat this change.`
        );
    }
    return nodes.length === 0 ? undefined : permissionAdvice(nodes, succession);
}

export function permissionAdvice(nodes: readonly DepartingNode[], { named }: Pick<Succession, "named">): string {
    const hosts = nodes.map(({ host }) => host);
    const command = removeUnreachableCommand([...named, ...hosts]);
    return `If the program no longer has ${hosts.join(", ")} and the machines are gone for good, or if they were erased, run \`${command}\`.`;
}
