/**
 * Determines a departing node's successors, the nodes that take over its pods, and checks that they accept pods
 * (safety.md 31).
 */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import { type DeleteInRun, type Handover, type Successor, SUCCESSOR_ANNOTATION } from "../../model/handover";
import { type NodeHealth, passedIf } from "../../model/health";
import { kindOf, type NodeKind } from "../../model/inputs";
import { keyIn } from "../../model/intent";
import type { DeclaredNode, Departures } from "../../model/manifest";
import { CORDON_ANNOTATION, OWNER_ANNOTATION } from "../host/names";
import { identityOf, parseTaint } from "../host/taints";
import { findNodeAndMember } from "../state/dead";
import { droppedAmong } from "../state/departing";
import { hasWorkingKubelet } from "../state/readiness";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../state/recorded-nodes";
import { nodeNamed } from "../../model/named";
import { unfinishedWork } from "../../model/turn";

export function planSuccession(run: DeleteInRun, cluster: ClusterFacts): Pick<Handover, "kind" | "successors"> {
    const { node, successor, isDeletedFirst } = run;
    const others = cluster.nodes.filter(({ name }) => name !== node.nodeName);
    const peers = run.declared.filter(
        ({ kind, clusterId = node.clusterId }) => kind === kindOf(node.role) && clusterId === node.clusterId,
    );
    const withNodes = (nodes: readonly DeclaredNode[]): DeclaredNode[] =>
        nodes.filter((one) => one.hasKubelet ?? (one.kind === "worker" || nodeOf(one, others) !== undefined));
    if (isDeletedFirst) {
        // The node's own replacement does not exist yet, so check the pool's nodes that have already been replaced.
        const inService = others.filter((one) => hasWorkingKubelet(one) && !one.unschedulable);
        const pool = peers.filter(({ component }) => component !== undefined && component === successor?.component);
        return {
            kind: "delete-first",
            successors: pool.filter((one) => one.progress === "joined" && nodeOf(one, inService)),
        };
    }
    if (run.declared.length === 0) return { kind: "destroy", successors: [] };
    if (successor !== undefined && peers.includes(successor))
        return { kind: "replacement", successors: withNodes([successor]) };
    const named = namedSuccessors(findNodeAndMember(node, cluster).node);
    const pools = peers
        .filter((one) => named.some((owner) => isResource(one, owner)))
        .map(({ component }) => component);
    if (pools.length === 0) return { kind: "shrink", successors: [] };
    if (run.component !== undefined) pools.push(run.component);
    return { kind: "replacement", successors: withNodes(peers.filter(({ component }) => pools.includes(component))) };
}

/** The owners (resource identities) that the Node's annotations list as its successors. */
export function namedSuccessors(node: NodeObject | undefined): string[] {
    return Object.entries(node?.annotations ?? {}).flatMap(([key, owner]) =>
        key.startsWith(SUCCESSOR_ANNOTATION) ? owner : [],
    );
}

function isResource({ owner, formerOwner = owner }: Successor, name: string | undefined): boolean {
    return name === owner || name === formerOwner;
}

export function nodeOf(successor: Successor, nodes: readonly NodeObject[]): NodeObject | undefined {
    return nodes.find(
        ({ annotations, machineId }) =>
            isResource(successor, annotations[OWNER_ANNOTATION]) && (successor.machineId ?? machineId) === machineId,
    );
}

/** The nodes that the program has dropped or replaced, among those in the same stack as the resource `owner`. */
function leavingNodes(kind: NodeKind, cluster: ClusterFacts, owner: string, departures: Departures): RecordedNode[] {
    return droppedAmong(
        kind,
        kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, []),
        owner,
        departures,
    );
}

export function leavingNames(cluster: ClusterFacts, owner: string, departures: Departures): string[] {
    return (["worker", "controller"] as const)
        .flatMap((kind) => leavingNodes(kind, cluster, owner, departures))
        .map(({ nodeName }) => nodeName);
}

/**
 * Names of the program's Nodes that are schedulable and have no unfinished change. Empty while any Node is still due
 * for removal.
 */
export function settledNodes(cluster: ClusterFacts, owner: string, departures: Departures): string[] {
    if (leavingNames(cluster, owner, departures).some((name) => nodeNamed(cluster.nodes, name))) return [];
    const idle = cluster.nodes.filter((node) => !node.unschedulable && unfinishedWork(node).length === 0);
    return departures.declared.flatMap((one) => nodeOf(one, idle)?.name ?? []);
}

/**
 * The dropped nodes that a joining node replaces: those of its own pool, or of any pool if it is the first node of a
 * new pool. For example, if a run deletes pool A and grows or reimages the existing pool B, B's new nodes do not
 * replace A's.
 */
export function succeededBy(joining: DeclaredNode, cluster: ClusterFacts, departures: Departures): RecordedNode[] {
    const { kind, owner, component, isReplacement } = joining;
    const dropped = leavingNodes(kind, cluster, owner, departures).filter(
        (node) => !departures.declared.some((one) => one.kind === kind && isResource(one, node.owner)),
    );
    const ownPool = dropped.filter((node) => component !== undefined && keyIn(component, node) !== undefined);
    const siblings = departures.declared.filter((one) => component !== undefined && one.component === component);
    const isOldPool = siblings.some((one) => nodeOf({ ...one, machineId: undefined }, cluster.nodes));
    return ownPool.length > 0 || isOldPool || isReplacement === true ? ownPool : dropped;
}

/** Checks that a Node accepts new pods. With `isLeaving`, ignores the cordon that pulumi-mke has set for the drain. */
export function checkSchedulable(node: NodeObject, { startupTaints = [] }: Successor, isLeaving: boolean): NodeHealth {
    const startup = startupTaints.map(parseTaint).map(identityOf);
    const left = node.taints.map(identityOf).filter((taint) => startup.includes(taint));
    const isCordoned = node.unschedulable && !(isLeaving && CORDON_ANNOTATION in node.annotations);
    return {
        uncordoned: passedIf(!isCordoned, `Node ${node.name} is cordoned`),
        "startup-taints": passedIf(
            left.length === 0,
            `Node ${node.name} still has the startup taint ${left.join(", ")}`,
        ),
    };
}
