/**
 * Refuses deletes that are unsafe given the rest of the Pulumi run. If the run declares no nodes, as in `destroy`, only
 * an earlier failure is considered. A node's `successor` is the resource that replaces it. A resource's `progress` is
 * "declared" until Pulumi calls `check` for it, then "pending", and finally "joined".
 */
import { omitUndefined } from "../../basics/omit-undefined";
import { shortList } from "../../basics/text";
import { haveCommonAddress } from "../../model/addresses";
import { type Cascade, describeShortfall, ONE_MACHINE_PER_RUN_ADVICE } from "../../model/cascade";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import type { NodeDeleteContext } from "../../model/handover";
import type { HostFacts } from "../../model/host";
import { nodeKindOf, type Role } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import type { DeclaredNode, FailedOperation } from "../../model/manifest";
import { parseOwner, buildNodeUrn } from "../../model/owner";
import { DESTROY_CLUSTER_ADVICE } from "../../model/refusals";
import { listUnfinishedTurns } from "../../model/rollout-turn";
import { CORDON_ANNOTATION } from "../host/names";
import { isServing } from "../state/dead-nodes";
import { selectDroppedNodes } from "../state/departing-nodes";
import { isOtherMachine } from "../state/identity";
import { createClusterFilter, findUnjoinedNodes, type ClusterContext } from "../state/joined-nodes";
import { recordedControllers, recordedWorkers } from "../state/recorded-nodes";
import { annotatedSuccessorOwners, findNodeOfResource } from "../workloads/successors";
import { type Refusal, refuse } from "./refusal";

export interface RemovalFacts {
    /** Undefined if the host does not respond. */
    readonly host: HostFacts | undefined;
    readonly cluster: ClusterFacts;
    readonly isLastController: boolean;
}

export function checkRunGuards(
    run: NodeDeleteContext,
    { host, cluster, isLastController }: RemovalFacts,
): Refusal | undefined {
    const isNodeServing = isServing(run.node, cluster);
    const affectsMachine =
        host === undefined ? isNodeServing : !isOtherMachine(host, omitUndefined({ machineId: run.node.machineId }));
    return (
        refuseUnregistered(run) ??
        (affectsMachine ? refuseListedHost(run) : undefined) ??
        (isNodeServing ? refuseErasingHealthyNode(run, cluster) : undefined) ??
        (isLastController ? refuseDestroyingCluster(run) : undefined) ??
        (isNodeServing ? refuseTooManyReplacements(run.node, run.cascade, cluster) : undefined)
    );
}

/**
 * Refuses to delete a resource that the program declared but never registered. That happens if an input is a rejected
 * promise: an inline Automation API program continues, and the engine treats the resource as removed.
 */
function refuseUnregistered({ successor, isDeletedFirst }: NodeDeleteContext): Refusal | undefined {
    if (isDeletedFirst || successor?.progress !== "declared") return undefined;
    return refuseDelete(
        "the program still declares this resource, but failed before it could register it",
        "Fix the program's error, then run `pulumi up` again.",
    );
}

/** Refuses to remove the last controller while the program still declares its cluster (safety.md 29). */
export function refuseDestroyingCluster(run: NodeDeleteContext): Refusal | undefined {
    const reason = describeRemainingDeclaration(run);
    if (reason === undefined) return undefined;
    const keepClusterAdvice = run.isDeletedFirst
        ? "Revert the change, or add another controller in a separate `pulumi up` first."
        : "Put its host back into the program.";
    return refuseDelete(
        `it is the last controller, so removing it would destroy the cluster, but ${reason}`,
        `${keepClusterAdvice} ${DESTROY_CLUSTER_ADVICE}`,
    );
}

function describeRemainingDeclaration({
    node,
    declaredNodes,
    successor,
    isDeletedFirst,
    component,
}: NodeDeleteContext): string | undefined {
    if (isDeletedFirst || successor !== undefined) return "the program only replaces it";
    if (component !== undefined) return "the program still declares its control plane";
    const controller = declaredNodes.find((candidate) => mayBeControllerOf(node.clusterId, candidate));
    return controller && `the program still declares the controller ${quoteResourceName(controller)}`;
}

/** A controller that has not joined has no cluster ID yet, so it is assumed to belong to this cluster. */
function mayBeControllerOf(
    cluster: string | undefined,
    { kind, progress, clusterId = cluster }: DeclaredNode,
): boolean {
    return kind === "controller" && progress !== "declared" && clusterId === cluster;
}

/** Refuses to reset or drain a machine that another resource of the program still lists (safety.md 30). */
function refuseListedHost({ node, declaredNodes, successor, isDeletedFirst }: NodeDeleteContext): Refusal | undefined {
    const otherResource = isDeletedFirst
        ? undefined
        : declaredNodes.find((candidate) => candidate !== successor && isOnMachineOf(candidate, node));
    if (otherResource === undefined) return undefined;
    const alias = JSON.stringify(buildNodeUrn(node.owner, nodeKindOf(node.role)));
    // If the other resource has already joined, both are in the state, so an alias cannot link them.
    const reclaimAdvice = "That resource had the node before: run `pulumi up --refresh` to give it back. ";
    const renameAdvice =
        `If the resource was renamed, give it the option \`aliases: [${alias}]\`, or give its component an alias. ` +
        'To move the running node to that resource, set `adopt: "takeOver"` there. ';
    return refuseDelete(
        `the program still lists this host, as the ${otherResource.kind} ${quoteResourceName(otherResource)}`,
        (otherResource.kind === nodeKindOf(node.role)
            ? otherResource.progress === "joined"
                ? reclaimAdvice
                : renameAdvice
            : "") +
            "To erase the host and reuse it, remove it from the program for one `pulumi up`, then add it again.",
    );
}

/**
 * True if the declared node is on the departing node's machine. A joined node must match in both machine ID and
 * address, because clones may share the ID, and hosts behind different bastions may share an address.
 */
function isOnMachineOf({ host, machineId, progress }: DeclaredNode, node: DepartingNode): boolean {
    const hasAddress = host !== undefined && haveCommonAddress([host], [node.host, node.peerAddress ?? node.host]);
    if (machineId === undefined || node.machineId === undefined) return hasAddress;
    return machineId === node.machineId && (hasAddress || progress !== "joined");
}

/**
 * Decides whether a healthy node may be erased now (safety.md 31). Broken nodes skip these checks, because a broken
 * node could be what prevents its replacement from joining.
 */
function refuseErasingHealthyNode(run: NodeDeleteContext, cluster: ClusterFacts): Refusal | undefined {
    const clusterContext = clusterContextOf(run, cluster);
    // With delete-before-replace, the new node cannot have joined yet. Such replacements wait for each other instead
    // (safety.md 32).
    if (run.isDeletedFirst) return refuseAfterFailure(run.failures, clusterContext);
    return (
        refuseWithoutSuccessor(run, clusterContext) ??
        refuseAfterFailure(run.failures, clusterContext) ??
        refuseWhileOtherDrained(run, cluster) ??
        refuseIncompleteDestroy(run, cluster)
    );
}

function clusterContextOf(
    { node, controllers, declaredNodes }: NodeDeleteContext,
    cluster: ClusterFacts,
): ClusterContext {
    return { cluster, clusterId: node.clusterId, controllers, declared: declaredNodes };
}

function refuseAfterFailure(failures: readonly FailedOperation[], clusterContext: ClusterContext): Refusal | undefined {
    const failure = failures.length === 0 ? undefined : failures.find(createClusterFilter(clusterContext));
    if (failure === undefined) return undefined;
    return refuseDelete(
        `it stays in the cluster, because the operation on ${quoteResourceName(failure)} has failed`,
        "Fix that failure, or revert the change that caused it, and run the command again.",
    );
}

/**
 * Requires all new nodes of the same kind to have joined, because Pulumi does not reveal which one replaces this node.
 * If the resource's own replacement has joined, nodes of other components are ignored.
 */
function refuseWithoutSuccessor(
    { node, successor }: NodeDeleteContext,
    clusterContext: ClusterContext,
): Refusal | undefined {
    const pendingSuccessor = successor?.progress === "pending" ? [successor] : [];
    const hasSuccessor = successor?.progress === "joined";
    const otherPendingNodes = findUnjoinedNodes(nodeKindOf(node.role), clusterContext, hasSuccessor).filter(
        ({ component }) => !hasSuccessor || node.role !== "worker" || component === successor.component,
    );
    const unjoinedNodes = [...new Set([...pendingSuccessor, ...otherPendingNodes])];
    if (unjoinedNodes.length === 0) return undefined;
    const names = shortList(unjoinedNodes.map(quoteResourceName));
    const isUnchecked = unjoinedNodes.some(({ progress }) => progress === "declared");
    const fixAdvice = isUnchecked
        ? "Fix any failure above, and run `pulumi up` without `--target` or `--exclude`."
        : "Fix that failure and run `pulumi up` again.";
    return refuseDelete(
        `it stays in the cluster, because ${names} did not join`,
        `${fixAdvice} To remove this node without a successor, delete ${names} from the program.`,
    );
}

/**
 * Refuses while another Node is still drained because a run was killed while replacing it. If the program was then
 * reverted without a refresh, Pulumi never calls the provider for that node, so nothing uncordons it.
 */
function refuseWhileOtherDrained(
    { node, declaredNodes }: NodeDeleteContext,
    { nodes }: ClusterFacts,
): Refusal | undefined {
    const drainedNodes = nodes.filter(
        (candidate) =>
            candidate.name !== node.nodeName &&
            candidate.ready &&
            candidate.unschedulable &&
            CORDON_ANNOTATION in candidate.annotations &&
            listUnfinishedTurns(candidate).length === 0 &&
            annotatedSuccessorOwners(candidate).length > 0,
    );
    const cordonedNodeNames = declaredNodes.flatMap((candidate) =>
        candidate.progress === "joined" ? (findNodeOfResource(candidate, drainedNodes)?.name ?? []) : [],
    );
    if (cordonedNodeNames.length === 0) return undefined;
    return refuseDelete(
        `it stays in the cluster, because an interrupted removal has left ${shortList(cordonedNodeNames)} cordoned`,
        "Run `pulumi up --refresh`, which returns that node to service first.",
    );
}

/**
 * If the program drops all controllers but the last removal would be refused, refuses the first removal too
 * (safety.md 24).
 */
function refuseIncompleteDestroy(run: NodeDeleteContext, cluster: ClusterFacts): Refusal | undefined {
    const { node, declaredNodes, successor, component } = run;
    if (node.role === "worker" || cluster.members.length < 2 || (successor ?? component) !== undefined)
        return undefined;
    const departures = { declaredNodes, removeUnreachableHosts: [] };
    const controllers = selectDroppedNodes("controller", recordedControllers(cluster, []), node.owner, departures);
    const leaving = controllers.filter(({ lifecycle }) => lifecycle?.retainOnDelete !== true);
    if (!cluster.members.every(({ id }) => leaving.some(({ memberId }) => memberId === memberIdToHex(id))))
        return undefined;
    const workers = selectDroppedNodes("worker", recordedWorkers(cluster), node.owner, departures);
    const droppedNodeNames = new Set([...controllers, ...workers].map(({ nodeName }) => nodeName));
    const remainingNodes = cluster.nodes.map(({ name }) => name).filter((name) => !droppedNodeNames.has(name));
    const mayDestroyCluster = leaving.some(
        ({ lifecycle }) => lifecycle?.component === undefined || lifecycle.resetsOnDestroy,
    );
    if (remainingNodes.length === 0 && mayDestroyCluster) return undefined;
    const reason = mayDestroyCluster
        ? `other Nodes remain: ${shortList(remainingNodes)}`
        : 'its `onDestroy` is not "reset"';
    return refuseDelete(
        `the program drops every controller, but the last one could not be removed, because ${reason}`,
        `Put the controllers back into the program. To destroy the cluster, remove its workers first. ${DESTROY_CLUSTER_ADVICE}`,
    );
}

/** After Ctrl-C, refuses any operation that has not started (safety.md 18). */
export function refuseAfterCancel(isCancelled: boolean): Refusal | undefined {
    if (!isCancelled) return undefined;
    const advice = "Run the command again to continue, or revert the program.";
    return { ...refuse("the run was cancelled before this node's turn", []), stage: "waiting for its turn", advice };
}

function quoteResourceName({ owner }: FailedOperation): string {
    return JSON.stringify(parseOwner(owner).name);
}

function refuseDelete(what: string, advice: string): Refusal {
    return { ...refuse(what, [], "still-declared"), advice, isDefinitive: true };
}

const STORED_LIMIT_ADVICE =
    "To change the limit, store it with a separate `pulumi up`. To destroy these machines, first delete their hosts from the program.";

/**
 * Limits how many healthy nodes may be removed before Pulumi replaces their machines (safety.md 32). `cascade` is set
 * if Pulumi deletes the node for that reason. The remaining nodes are counted in the live cluster, so that nodes
 * removed by an earlier run also count against the limit.
 */
function refuseTooManyReplacements(
    { role, lifecycle }: Pick<DepartingNode, "lifecycle"> & { readonly role: Role },
    cascade: Cascade | undefined,
    cluster: ClusterFacts,
): Refusal | undefined {
    if (cascade === undefined) return undefined;
    const { minimum, keys = [], departingNodes } = cascade;
    const poolOwners = new Set(keys.map((key) => `${lifecycle?.component ?? ""}${key}`));
    const remainingNodes =
        role === "worker"
            ? recordedWorkers(cluster).filter(
                  ({ owner, token }) =>
                      poolOwners.has(owner) && !departingNodes.some((candidate) => candidate.token === token),
              )
            : cluster.members.filter(
                  ({ id }) => !departingNodes.some(({ memberId }) => memberId === memberIdToHex(id)),
              );
    if (remainingNodes.length >= minimum) return undefined;
    const what = describeShortfall(nodeKindOf(role), remainingNodes.length, minimum);
    return {
        ...refuse(what, [], "replacement-refused"),
        advice: `${ONE_MACHINE_PER_RUN_ADVICE} ${STORED_LIMIT_ADVICE}`,
        isDefinitive: true,
    };
}
