/** Reads the pods that a removal displaces, and the room that the other Nodes have for them. */
import { throwIfCancelled } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import { unmanagedWorkers } from "../../decide/health/other-nodes";
import { listEarlierDrains } from "../../decide/workloads/concurrent-drains";
import { selectDisplaced, selectUnreplaced } from "../../decide/workloads/displaced";
import type { Evidence } from "../../decide/workloads/losses";
import { isPinned } from "../../decide/workloads/placement";
import { admitsAny, findShortage, mayBeEdited, type NodeRoom, type RoomEvidence } from "../../decide/workloads/room";
import { expectsNewNode } from "../../decide/workloads/successors";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { invitesWorkers } from "../../model/membership/worker-group";
import type { WorkloadPod } from "../../model/drains/workloads";
import { hasHook } from "../hooks";
import { AttachLimits } from "./attach-limits";
import { listEvictablePods, readAwaitedWorkloads } from "./evidence";
import { nodePodsReader, withListedRequests } from "./fit-reader";
import { remainingOf } from "./leaving-nodes";
import { readPreJoinRecord } from "./pre-join";
import { WorkloadReader } from "./reader";
import { STAGE, type Subject } from "./refuse-losses";

/** In a replacement, `hooks.beforeRemove` may move or delete the pods that fit no other Node, so it runs first. */
export function checksRoomAfterHook(operation: Subject): boolean {
    return operation.handover?.kind === "replacement" && hasHook(operation, "beforeRemove");
}

export async function readRoom(operation: Subject, { workloads = [], volumes = [] }: Evidence): Promise<RoomEvidence> {
    const { cluster, clusterFacts, departures, drainMemory, handover, inputs, nodeName, isDryRun = false } = operation;
    const { kube } = cluster;
    const { drain } = inputs;
    const isReplacement = handover?.kind === "replacement";
    const preJoin = isReplacement && workloads.length > 0 ? await readPreJoinRecord(kube) : undefined;
    const context = { drain, volumes, isReplacement, preJoin };
    const own = selectDisplaced(workloads, nodeName, context);
    const pinned = own.filter(isPinned);
    // A dry run cannot know the room on the successors.
    if (isReplacement && isDryRun) return { pinned, displaced: [], rooms: [], mayChange: true };

    const nodes = await kube.nodes();
    const others = nodes.filter(({ name }) => name !== nodeName);
    const remaining = isReplacement ? remainingOf(operation, nodes) : others;
    // The facts of a dry run lack the Nodes that the run removes earlier. Their pods have not moved yet, and neither
    // may those of a Node that is draining beside this one.
    const draining = listEarlierDrains(nodeName, drainMemory.runningDrains);
    const vacated = others.filter((node) =>
        isDryRun
            ? findNodeByName(clusterFacts.nodes, node.name) === undefined
            : draining.includes(node.name) && !remaining.includes(node),
    );
    const unpinnedOf = (pods: readonly WorkloadPod[], name: string): Promise<WorkloadPod[]> =>
        withListedRequests(
            kube,
            pods.filter((pod) => !isPinned(pod)),
            name,
        );
    const unpinned = await unpinnedOf(own, nodeName);
    for (const { name } of isDryRun || unpinned.length > 0 ? vacated : []) {
        throwIfCancelled(STAGE);
        const pods = await listEvictablePods(kube, name, drain);
        const awaited = await readAwaitedWorkloads(kube, pods, drain, { isRemoval: true });
        const terminating = isDryRun ? [] : pods.filter(({ gracePeriod }) => gracePeriod !== undefined);
        const evicted = await new WorkloadReader(kube.workloads).observeWorkloadsOf(terminating);
        const moving = [...selectDisplaced(awaited, name, context), ...selectUnreplaced(evicted, name, context)];
        unpinned.push(...(await unpinnedOf(moving, name)));
    }
    const limits = await AttachLimits.read(kube, unpinned);
    const displaced = limits.withRequests(unpinned);

    const unmanaged = new Set(unmanagedWorkers({ ...clusterFacts, nodes }));
    const candidates = remaining.filter((node) => !vacated.includes(node));
    const rooms = await readRooms(operation, candidates, displaced, unmanaged, limits);
    if (rooms === undefined) return { pinned, displaced: [], rooms: [], mayChange: true };
    const tokens = findShortage(displaced, rooms) === undefined ? [] : await kube.workerTokens();
    const hasJoinToken = tokens.some((token) => invitesWorkers(token, kube.now()));
    const mayChange = !isDryRun || expectsNewNode(clusterFacts, departures());
    return { pinned, displaced, rooms, hasJoinToken, mayChange };
}

/** Reads Nodes, suitable ones first, until the pods fit. Undefined if that takes too long, which proves no shortage. */
async function readRooms(
    { cluster: { kube }, departures, inputs, log, isDryRun = false }: Subject,
    candidates: readonly NodeObject[],
    displaced: readonly WorkloadPod[],
    unmanaged: ReadonlySet<NodeObject>,
    limits: AttachLimits,
): Promise<NodeRoom[] | undefined> {
    const deadline = Deadline.afterSeconds(inputs.timeouts.api);
    const rooms: NodeRoom[] = [];
    const podsOn = nodePodsReader(kube);
    // A NotReady Node counts, as does one that pulumi-mke has cordoned, because the run may return it to service.
    let unread = candidates.filter((node) => !node.unschedulable || CORDON_ANNOTATION in node.annotations);
    for (;;) {
        const shortage = findShortage(displaced, rooms);
        const node = shortage && (unread.find((one) => admitsAny(one, shortage.pods)) ?? unread[0]);
        if (node === undefined) return rooms;
        throwIfCancelled(STAGE);
        if (deadline.expired) {
            log.warn("the room for its pods is not checked: reading the Nodes took longer than `timeouts.api`");
            return undefined;
        }
        unread = unread.filter((other) => other !== node);
        rooms.push({
            node,
            pods: limits.withRequests(await podsOn(node.name)),
            allocatable: { ...node.allocatable, ...limits.allocatableOn(node.name) },
            isUnmanagedWorker: unmanaged.has(node),
            mayBeEdited: isDryRun && mayBeEdited(node, departures()),
        });
    }
}
