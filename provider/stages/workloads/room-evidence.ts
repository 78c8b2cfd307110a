/** Reads the pods that a shrink displaces, and the room that the other Nodes have for them. */
import { CORDON_ANNOTATION } from "../../decide/host/names";
import { unmanagedWorkers } from "../../decide/health/other-nodes";
import type { Evidence } from "../../decide/workloads/losses";
import { readyPods } from "../../decide/workloads/recovery";
import { findShortage, mayBeEdited, type NodeRoom, type RoomEvidence } from "../../decide/workloads/room";
import { treatmentOf } from "../../decide/workloads/rules";
import { expectsNewNode } from "../../decide/workloads/successors";
import { claimsOf } from "../../decide/workloads/volumes";
import { findNodeByName } from "../../model/membership/node-lookup";
import { invitesWorkers } from "../../model/membership/worker-group";
import { isBuiltIn, type ObservedWorkload, type WorkloadPod } from "../../model/drains/workloads";
import { listEvictablePods, readAwaitedWorkloads } from "./evidence";
import type { Subject } from "./refuse-losses";

export async function readRoom(operation: Subject, { workloads = [], volumes = [] }: Evidence): Promise<RoomEvidence> {
    const {
        cluster: { kube },
        clusterFacts,
        departures,
        inputs: { drain },
        nodeName,
        isDryRun = false,
    } = operation;
    // A volume's own loss covers its pod, and k0s scales its pods down with the Nodes.
    const needsRoom = (pod: WorkloadPod): boolean =>
        treatmentOf(drain, pod).pods === "evict" &&
        pod.namespace !== "kube-system" &&
        !volumes.some(({ claim }) => claimsOf(pod).includes(claim));
    const displacedFrom = (name: string, awaited: readonly ObservedWorkload[]): WorkloadPod[] =>
        awaited
            .filter(isBuiltIn)
            .flatMap(readyPods)
            .filter((pod) => pod.nodeName === name && needsRoom(pod));

    const nodes = await kube.nodes();
    const others = nodes.filter(({ name }) => name !== nodeName);
    // The facts of a dry run lack the Nodes that the run removes earlier. Their pods have not moved yet.
    const removed = others.filter(({ name }) => isDryRun && findNodeByName(clusterFacts.nodes, name) === undefined);
    const displaced = displacedFrom(nodeName, workloads);
    for (const { name } of removed) {
        const pods = await listEvictablePods(kube, name, drain);
        displaced.push(...displacedFrom(name, await readAwaitedWorkloads(kube, pods, drain, { isRemoval: true })));
    }

    const unmanaged = new Set(unmanagedWorkers({ ...clusterFacts, nodes }));
    const rooms: NodeRoom[] = [];
    // A NotReady Node counts, as does one that pulumi-mke has cordoned, because the run may return it to service.
    for (const node of others.filter((other) => !removed.includes(other))) {
        if (node.unschedulable && !(CORDON_ANNOTATION in node.annotations)) continue;
        if (findShortage(displaced, rooms) === undefined) break;
        const [pods, allocatable] = await Promise.all([
            kube.workloads.podsOn(node.name),
            kube.workloads.allocatableOn(node.name),
        ]);
        rooms.push({
            node,
            pods,
            allocatable,
            isUnmanagedWorker: unmanaged.has(node),
            mayBeEdited: isDryRun && mayBeEdited(node, departures()),
        });
    }
    const tokens = findShortage(displaced, rooms) === undefined ? [] : await kube.workerTokens();
    const hasJoinToken = tokens.some((token) => invitesWorkers(token, kube.now()));
    return { displaced, rooms, hasJoinToken, mayChange: !isDryRun || expectsNewNode(clusterFacts, departures()) };
}
