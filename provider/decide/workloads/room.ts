/**
 * Foresees that a removal leaves too little room. The scheduler's choices cannot be predicted, so only a shortage that
 * every placement has is reported. Any other shows in the wait after the drain.
 */
import { formatCount, shortList } from "../../basics/text";
import type { NodeObject } from "../../model/cluster";
import { qualifiedName, type Resources, type WorkloadPod } from "../../model/drains/workloads";
import type { RemovalContext } from "../../model/program/manifest";
import { OWNER_ANNOTATION } from "../host/names";
import { hasObsoleteTaint } from "../host/taints";
import { listsItsNodes, requested } from "./placement";
import type { Loss } from "./protection";
import { findNodeOfResource } from "./successors";
import { areTaintsTolerated, matchesNodeAffinity } from "./volumes";

const AUTOSCALER_NAME = /cluster-autoscaler|karpenter/;
const ROUNDING = 1e-6;

export interface NodeRoom {
    readonly node: NodeObject;
    readonly isUnmanagedWorker?: boolean;
    /** The run may change its labels, taints or other settings. */
    readonly mayBeEdited?: boolean;
    readonly allocatable: Resources;
    readonly pods: readonly WorkloadPod[];
}

export interface RoomEvidence {
    /** The pods that must become Ready elsewhere, but name the leaving Node. No other Node can get that name. */
    readonly pinned?: readonly WorkloadPod[];
    /** The other pods that must become Ready elsewhere. */
    readonly displaced: readonly WorkloadPod[];
    /** The Nodes that could take them: all, or enough to show that the pods fit. */
    readonly rooms: readonly NodeRoom[];
    /** A valid join token exists, with which an autoscaler outside the cluster may add workers. */
    readonly hasJoinToken?: boolean;
    /** A node may join, or other pods may leave, before the drain. */
    readonly mayChange: boolean;
}

export function roomLoss(evidence: RoomEvidence): Loss[] {
    const { pinned = [] } = evidence;
    const pinnedLosses = pinned.map((pod): Loss => ({
        kind: "pinned-pod",
        what: `pod ${qualifiedName(pod)} is pinned to the Node name ${pod.nodeName ?? ""}`,
        subject: pod,
        // The same run may move the pin.
        isTransient: true,
    }));
    return [...pinnedLosses, ...shortageLoss(evidence)];
}

function shortageLoss({ displaced, rooms, mayChange, hasJoinToken = false }: RoomEvidence): Loss[] {
    const shortage = findShortage(displaced, rooms);
    if (shortage === undefined) return [];
    const { pods, resource } = shortage;
    const subject = `${formatCount(pods.length, "pod")} (${shortList(pods.map(qualifiedName))})`;
    const what =
        resource === undefined
            ? `no remaining Node suits the node affinity and tolerations of ${subject}`
            : `the remaining Nodes have too little ${resource === "pods" ? "pod capacity" : `free ${resource}`} for ${subject}`;
    if ((hasJoinToken || mayScaleOut(displaced, rooms)) && !pods.every(listsItsNodes))
        return [{ kind: "needs-autoscaler", what: `${what}, unless an autoscaler adds a Node` }];
    const mayBecomeSuitable = resource === undefined && rooms.some((room) => room.mayBeEdited);
    return [{ kind: "no-room", what, isTransient: mayChange || mayBecomeSuitable }];
}

/** An update also restores declared labels and taints, and returns a Node to service. */
export function mayBeEdited(node: NodeObject, { declaredNodes, standings }: RemovalContext): boolean {
    const resource = declaredNodes.find((declared) => findNodeOfResource(declared, [node]));
    if (resource === undefined) return standings?.get(node.annotations[OWNER_ANNOTATION] ?? "") === "undecided";
    const { settledLabels, taints = [] } = resource;
    if (settledLabels === undefined || node.unschedulable || !node.ready || hasObsoleteTaint(node, taints)) return true;
    return Object.entries(settledLabels).some(([key, value]) => node.labels[key] !== value);
}

function mayScaleOut(displaced: readonly WorkloadPod[], rooms: readonly NodeRoom[]): boolean {
    return (
        rooms.some(({ isUnmanagedWorker }) => isUnmanagedWorker) ||
        [...displaced, ...rooms.flatMap(({ pods }) => pods)].some(({ name }) => AUTOSCALER_NAME.test(name))
    );
}

/** Checks the pods of each owner, and then all together. `resource` is absent if no Node admits the pods at all. */
export function findShortage(
    displaced: readonly WorkloadPod[],
    rooms: readonly NodeRoom[],
): { readonly pods: readonly WorkloadPod[]; readonly resource?: string } | undefined {
    const byOwner = Map.groupBy(displaced, (pod) => qualifiedName(pod.owner ?? pod));
    for (const pods of [...byOwner.values(), ...(byOwner.size > 1 ? [displaced] : [])]) {
        const suitable = rooms.filter(({ node }) => admitsAny(node, pods));
        if (suitable.length === 0) return { pods };
        for (const resource of new Set([...pods.flatMap(({ placement }) => Object.keys(placement.requests)), "pods"])) {
            const users = pods.filter((pod) => requested([pod], resource) > 0);
            if (users.length > 0 && !mayHold(suitable, users, resource)) return { pods: users, resource };
        }
    }
    return undefined;
}

export function admitsAny(node: NodeObject, pods: readonly WorkloadPod[]): boolean {
    return pods.some((pod) => matchesNodeAffinity(node, pod) && areTaintsTolerated(node, pod));
}

function mayHold(rooms: readonly NodeRoom[], pods: readonly WorkloadPod[], resource: string): boolean {
    const smallest = Math.min(...pods.map((pod) => requested([pod], resource)));
    const priority = Math.max(...pods.map((pod) => pod.priority));
    // A pod that finishes, or that can be preempted, makes room.
    const stays = (pod: WorkloadPod): boolean =>
        pod.state !== "ended" && pod.restartPolicy === "Always" && pod.priority >= priority;
    let [total, slots] = [0, 0];
    for (const room of rooms) {
        const allocatable = room.allocatable[resource] ?? (resource === "pods" ? Infinity : 0);
        const free = allocatable - requested(room.pods.filter(stays), resource) + ROUNDING;
        if (free < smallest) continue;
        total += free;
        slots += Math.floor(free / smallest);
    }
    return slots >= pods.length && total >= requested(pods, resource);
}
