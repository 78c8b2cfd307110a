/**
 * Refuses deletes that are unsafe given the rest of the Pulumi run. If the run declares no nodes, as in `destroy`, only
 * an earlier failure is considered.
 */
import { defined } from "../../basics/defined";
import { shortList } from "../../basics/text";
import { shareAddress } from "../../model/addresses";
import { type Cascade, describeShortfall, FEWER_MACHINES } from "../../model/cascade";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import type { DeleteInRun } from "../../model/handover";
import type { HostFacts } from "../../model/host";
import { kindOf, type Role } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import type { DeclaredNode, Failure } from "../../model/manifest";
import { partsOf, urnOf } from "../../model/owner";
import { END_DELIBERATELY } from "../../model/refusals";
import { unfinishedWork } from "../../model/turn";
import { CORDON_ANNOTATION } from "../host/names";
import { isServing } from "../state/dead";
import { droppedAmong } from "../state/departing";
import { isOtherMachine } from "../state/identity";
import { belongsToCluster, notJoined, type ClusterContext } from "../state/joined";
import { recordedControllers, recordedWorkers } from "../state/recorded-nodes";
import { namedSuccessors, nodeOf } from "../workloads/successors";
import { type Refusal, refuse } from "./refusal";

export interface RemovalFacts {
    /** Undefined if the host does not respond. */
    readonly host: HostFacts | undefined;
    readonly cluster: ClusterFacts;
    readonly isLast: boolean;
}

export function checkRunGuards(run: DeleteInRun, { host, cluster, isLast }: RemovalFacts): Refusal | undefined {
    const serves = isServing(run.node, cluster);
    const isAffected = host === undefined ? serves : !isOtherMachine(host, defined({ machineId: run.node.machineId }));
    return (
        refuseUnregistered(run) ??
        (isAffected ? refuseListedHost(run) : undefined) ??
        (serves ? refuseErasing(run, cluster) : undefined) ??
        (isLast ? refuseEndOfCluster(run) : undefined) ??
        (serves ? refuseCascade(run.node, run.cascade, cluster) : undefined)
    );
}

/**
 * Refuses to delete a resource that the program declared but never registered. That happens if an input is a rejected
 * promise: an inline Automation API program continues, and the engine treats the resource as removed.
 */
function refuseUnregistered({ successor, isDeletedFirst }: DeleteInRun): Refusal | undefined {
    if (isDeletedFirst || successor?.progress !== "declared") return undefined;
    return guard(
        "the program still declares this resource, but failed before it could register it",
        "Fix the program's error, then run `pulumi up` again.",
    );
}

/** Refuses to remove the last controller while the program still declares its cluster (safety.md 29). */
export function refuseEndOfCluster(run: DeleteInRun): Refusal | undefined {
    const why = stillDeclared(run);
    if (why === undefined) return undefined;
    const keep = run.isDeletedFirst
        ? "Revert the change, or add another controller in a separate `pulumi up` first."
        : "Put its host back into the program.";
    return guard(
        `it is the last controller, so removing it would destroy the cluster, but ${why}`,
        `${keep} ${END_DELIBERATELY}`,
    );
}

function stillDeclared({ node, declared, successor, isDeletedFirst, component }: DeleteInRun): string | undefined {
    if (isDeletedFirst || successor !== undefined) return "the program only replaces it";
    if (component !== undefined) return "the program still declares its control plane";
    const controller = declared.find((one) => mayBeControllerOf(node.clusterId, one));
    return controller && `the program still declares the controller ${nameOf(controller)}`;
}

/** A controller that has not joined has no cluster ID yet, so it is assumed to belong to this cluster. */
function mayBeControllerOf(
    cluster: string | undefined,
    { kind, progress, clusterId = cluster }: DeclaredNode,
): boolean {
    return kind === "controller" && progress !== "declared" && clusterId === cluster;
}

/** Refuses to reset or drain a machine that another resource of the program still lists (safety.md 30). */
function refuseListedHost({ node, declared, successor, isDeletedFirst }: DeleteInRun): Refusal | undefined {
    const other = isDeletedFirst ? undefined : declared.find((one) => one !== successor && isOnMachineOf(one, node));
    if (other === undefined) return undefined;
    const alias = JSON.stringify(urnOf(node.owner, kindOf(node.role)));
    // If the other resource has already joined, both are in the state, so an alias cannot link them.
    const reclaim = "That resource had the node before: run `pulumi up --refresh` to give it back. ";
    const rename =
        `If the resource was renamed, give it the option \`aliases: [${alias}]\`, or give its component an alias. ` +
        'To move the running node to that resource, set `adopt: "takeOver"` there. ';
    return guard(
        `the program still lists this host, as the ${other.kind} ${nameOf(other)}`,
        (other.kind === kindOf(node.role) ? (other.progress === "joined" ? reclaim : rename) : "") +
            "To erase the host and reuse it, remove it from the program for one `pulumi up`, then add it again.",
    );
}

/**
 * True if the declared node is on the departing node's machine. A joined node must match in both machine ID and
 * address, because clones may share the ID, and hosts behind different bastions may share an address.
 */
function isOnMachineOf({ host, machineId, progress }: DeclaredNode, node: DepartingNode): boolean {
    const hasAddress = host !== undefined && shareAddress([host], [node.host, node.peerAddress ?? node.host]);
    if (machineId === undefined || node.machineId === undefined) return hasAddress;
    return machineId === node.machineId && (hasAddress || progress !== "joined");
}

/**
 * Decides whether a healthy node may be erased now (safety.md 31). Broken nodes skip these checks, because a broken
 * node could be what prevents its replacement from joining.
 */
function refuseErasing(run: DeleteInRun, cluster: ClusterFacts): Refusal | undefined {
    const surroundings = clusterContextOf(run, cluster);
    // With delete-before-replace, the new node cannot have joined yet. Such replacements wait for each other instead
    // (safety.md 32).
    if (run.isDeletedFirst) return refuseAfterFailure(run.failures, surroundings);
    return (
        refuseWithoutSuccessor(run, surroundings) ??
        refuseAfterFailure(run.failures, surroundings) ??
        refuseWhileOtherDrained(run, cluster) ??
        refuseIncompleteDestroy(run, cluster)
    );
}

function clusterContextOf({ node, controllers, declared }: DeleteInRun, cluster: ClusterFacts): ClusterContext {
    return { cluster, clusterId: node.clusterId, controllers, declared };
}

function refuseAfterFailure(failures: readonly Failure[], surroundings: ClusterContext): Refusal | undefined {
    const failure = failures.length === 0 ? undefined : failures.find(belongsToCluster(surroundings));
    if (failure === undefined) return undefined;
    return guard(
        `it stays in the cluster, because the operation on ${nameOf(failure)} has failed`,
        "Fix that failure, or revert the change that caused it, and run the command again.",
    );
}

/**
 * Requires all new nodes of the same kind to have joined, because Pulumi does not reveal which one replaces this node.
 * If the resource's own replacement has joined, nodes of other components are ignored.
 */
function refuseWithoutSuccessor({ node, successor }: DeleteInRun, surroundings: ClusterContext): Refusal | undefined {
    const own = successor?.progress === "pending" ? [successor] : [];
    const hasSuccessor = successor?.progress === "joined";
    const others = notJoined(kindOf(node.role), surroundings, hasSuccessor).filter(
        ({ component }) => !hasSuccessor || node.role !== "worker" || component === successor.component,
    );
    const missing = [...new Set([...own, ...others])];
    if (missing.length === 0) return undefined;
    const names = shortList(missing.map(nameOf));
    const isUnchecked = missing.some(({ progress }) => progress === "declared");
    const fix = isUnchecked
        ? "Fix any failure above, and run `pulumi up` without `--target` or `--exclude`."
        : "Fix that failure and run `pulumi up` again.";
    return guard(
        `it stays in the cluster, because ${names} did not join`,
        `${fix} To remove this node without a successor, delete ${names} from the program.`,
    );
}

/**
 * Refuses while another Node is still drained because a run was killed while replacing it. If the program was then
 * reverted without a refresh, Pulumi never calls the provider for that node, so nothing uncordons it.
 */
function refuseWhileOtherDrained({ node, declared }: DeleteInRun, { nodes }: ClusterFacts): Refusal | undefined {
    const drained = nodes.filter(
        (one) =>
            one.name !== node.nodeName &&
            one.ready &&
            one.unschedulable &&
            CORDON_ANNOTATION in one.annotations &&
            unfinishedWork(one).length === 0 &&
            namedSuccessors(one).length > 0,
    );
    const kept = declared.flatMap((one) => (one.progress === "joined" ? (nodeOf(one, drained)?.name ?? []) : []));
    if (kept.length === 0) return undefined;
    return guard(
        `it stays in the cluster, because an interrupted removal has left ${shortList(kept)} cordoned`,
        "Run `pulumi up --refresh`, which returns that node to service first.",
    );
}

/**
 * If the program drops all controllers but the last removal would be refused, refuses the first removal too
 * (safety.md 24).
 */
function refuseIncompleteDestroy(run: DeleteInRun, cluster: ClusterFacts): Refusal | undefined {
    const { node, declared, successor, component } = run;
    if (node.role === "worker" || cluster.members.length < 2 || (successor ?? component) !== undefined)
        return undefined;
    const departures = { declared, named: [] };
    const controllers = droppedAmong("controller", recordedControllers(cluster, []), node.owner, departures);
    const leaving = controllers.filter(({ lifecycle }) => lifecycle?.retainOnDelete !== true);
    if (!cluster.members.every(({ id }) => leaving.some(({ memberId }) => memberId === memberIdToHex(id))))
        return undefined;
    const workers = droppedAmong("worker", recordedWorkers(cluster), node.owner, departures);
    const gone = new Set([...controllers, ...workers].map(({ nodeName }) => nodeName));
    const staying = cluster.nodes.map(({ name }) => name).filter((name) => !gone.has(name));
    const mayDestroyCluster = leaving.some(
        ({ lifecycle }) => lifecycle?.component === undefined || lifecycle.resetsOnDestroy,
    );
    if (staying.length === 0 && mayDestroyCluster) return undefined;
    const why = mayDestroyCluster ? `other Nodes remain: ${shortList(staying)}` : 'its `onDestroy` is not "reset"';
    return guard(
        `the program drops every controller, but the last one could not be removed, because ${why}`,
        `Put the controllers back into the program. To destroy the cluster, remove its workers first. ${END_DELIBERATELY}`,
    );
}

/** After Ctrl-C, refuses any operation that has not started (safety.md 18). */
export function refuseAfterCancel(isCancelled: boolean): Refusal | undefined {
    if (!isCancelled) return undefined;
    const advice = "Run the command again to continue, or revert the program.";
    return { ...refuse("the run was cancelled before this node's turn", []), stage: "waiting for its turn", advice };
}

function nameOf({ owner }: Failure): string {
    return JSON.stringify(partsOf(owner).name);
}

function guard(what: string, advice: string): Refusal {
    return { ...refuse(what, [], "still-declared"), advice, isDefinitive: true };
}

const STORED_LIMIT_ADVICE =
    "To change the limit, store it with a separate `pulumi up`. To destroy these machines, first delete their hosts from the program.";

/**
 * Limits how many healthy nodes may be removed before Pulumi replaces their machines (safety.md 32). Counts in the live
 * cluster, so that nodes removed by an earlier run also count against the limit.
 */
function refuseCascade(
    { role, lifecycle }: Pick<DepartingNode, "lifecycle"> & { readonly role: Role },
    cascade: Cascade | undefined,
    cluster: ClusterFacts,
): Refusal | undefined {
    if (cascade === undefined) return undefined;
    const { minimum, keys = [], leaving } = cascade;
    const pool = new Set(keys.map((key) => `${lifecycle?.component ?? ""}${key}`));
    const staying =
        role === "worker"
            ? recordedWorkers(cluster).filter(
                  ({ owner, token }) => pool.has(owner) && !leaving.some((one) => one.token === token),
              )
            : cluster.members.filter(({ id }) => !leaving.some(({ memberId }) => memberId === memberIdToHex(id)));
    if (staying.length >= minimum) return undefined;
    const what = describeShortfall(kindOf(role), staying.length, minimum);
    return {
        ...refuse(what, [], "replacement-refused"),
        advice: `${FEWER_MACHINES} ${STORED_LIMIT_ADVICE}`,
        isDefinitive: true,
    };
}
