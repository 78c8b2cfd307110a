/**
 * Plans a maintenance: running the user's commands on a host, such as OS patching, and possibly rebooting the host. The
 * user requests a maintenance by changing `maintenance.id`, for example from "jan" to "feb".
 *
 * A completed maintenance must not run again, even if Pulumi was killed before it saved the state, or if the user
 * reverts the program. Progress is therefore recorded in the host's marker.
 */
import type { EtcdMemberObject, NodeObject } from "../../model/cluster";
import { type NodeInputs, nodeKindOf } from "../../model/inputs";
import {
    hashMaintenanceId,
    type RemainingMaintenance,
    requestedMaintenanceHashes,
    requestsMaintenance,
} from "../../model/rollout/maintenance";
import type { DeclaredNode } from "../../model/program/manifest";
import { OWNER_ANNOTATION } from "../host/names";
import { ownershipMarkerOf } from "../identity/identity";
import { type NodeInCluster, unfinishedUpdatesOnNode } from "./unfinished-update";
import { type Refusal, refuse } from "../plans/refusal";

export const PLANNING_MAINTENANCE = { stage: "planning the maintenance", refusesTurn: true } as const;

/** How many completed `maintenance.id` values the host's marker file keeps. */
const MAX_COMPLETED_IDS = 20;

export interface MaintenanceSituation extends NodeInCluster {
    readonly inputs: NodeInputs;
    /** The inputs of the node's last successful run. */
    readonly previous: Pick<NodeInputs, "maintenance">;
    /** All node resources that the Pulumi program declares. */
    readonly declared: readonly DeclaredNode[];
}

export function refuseUnverifiableReboot({ host, inputs }: MaintenanceSituation): Refusal | undefined {
    if (host.bootId !== undefined || inputs.maintenance?.reboot === "never") return undefined;
    const refusal = refuse("the host has no /proc/sys/kernel/random/boot_id, so a reboot could not be proven", []);
    return { ...refusal, advice: 'Set `maintenance.reboot: "never"` for this node.' };
}

export function describeMaintenance({ nextStep }: RemainingMaintenance, nodeName: string): string {
    if (nextStep === "nothing") return `records that ${nodeName} has already been maintained`;
    if (nextStep === "release") return `returns ${nodeName} to service after an unfinished maintenance`;
    return nextStep === "commands" ? `maintains ${nodeName}` : `resumes the maintenance of ${nodeName}`;
}

/** True if the node may go down. */
export function isDisruptive(maintenance: RemainingMaintenance | undefined): boolean {
    return maintenance?.nextStep === "commands" || maintenance?.nextStep === "reboot";
}

/**
 * Plans the rest of the node's maintenance, or returns undefined if none is due (safety.md 34). `nextStep` is one of:
 * - "commands": run the user's commands.
 * - "reboot": the commands have succeeded, but the host may still need its reboot.
 * - "verify": only check the node and return it to service.
 * - "release": like "verify", but for an unfinished maintenance that the program no longer requests.
 * - "nothing": the host does not need this maintenance, so only record the ID.
 */
export function planMaintenance(situation: MaintenanceSituation): RemainingMaintenance | undefined {
    const { host, inputs, previous } = situation;
    const { maintenance: desired } = inputs;
    // `done` lists the completed IDs, oldest first. `current` is a maintenance that has begun but not completed.
    const { done = [], current } = ownershipMarkerOf(host)?.maintenance ?? {};
    // This record is written to the marker file on completion. It includes the previous ID, so that reverting the
    // program to that ID does not start a maintenance.
    const completionRecord = { done: appendCompletedIds(done, previous.maintenance?.id, desired?.id) };
    const isRequested = requestsMaintenance(previous, inputs);
    if (desired !== undefined && desired.id === current?.id) {
        // Resume an unfinished maintenance. `bootId` is recorded only once its commands have succeeded.
        if (current.bootId === undefined) return { nextStep: "commands", completionRecord };
        // An unchanged kernel boot ID means that the host has not rebooted since the commands ran.
        const mayReboot = desired.reboot !== "never" && current.bootId === host.bootId;
        return { nextStep: mayReboot ? "reboot" : "verify", completionRecord };
    }
    const requestsUnseenId = desired !== undefined && isRequested && !done.includes(desired.id);
    if (requestsUnseenId && !isIdOlderThanNode(situation, done)) return { nextStep: "commands", completionRecord };
    // The program no longer requests the unfinished maintenance, so only return the node to service.
    if (unfinishedUpdatesOnNode(situation).includes("maintenance")) return { nextStep: "release", completionRecord };
    return isRequested ? { nextStep: "nothing", completionRecord } : undefined;
}

export function appendCompletedIds(ids: readonly string[], ...newIds: readonly (string | undefined)[]): string[] {
    return [...new Set([...ids, ...newIds])].filter((id) => id !== undefined).slice(-MAX_COMPLETED_IDS);
}

/**
 * True if the program reverts to a `maintenance.id` from before this node was created. For example, a worker joins
 * while its pool moves from "jan" to "feb", and the user then reverts to "jan". The worker has never seen "jan", so
 * only the ID history on the pool's other nodes shows that it is not a new request.
 */
function isIdOlderThanNode(situation: MaintenanceSituation, completedIds: readonly string[]): boolean {
    const [oldestKnownId = situation.previous.maintenance?.id] = completedIds;
    const desiredId = situation.inputs.maintenance?.id;
    if (oldestKnownId === undefined || desiredId === undefined) return false;
    // Each node has an annotation with the hashes of its requested IDs, oldest first. Look for a list in which the
    // desired ID ("jan") precedes the oldest ID that this node knows ("feb").
    return findSiblingObjects(situation)
        .map(requestedMaintenanceHashes)
        .some((idHashes) => appearsBefore(idHashes, desiredId, oldestKnownId));
}

/** True if `idHashes` contains the hashes of both IDs, in this order. */
function appearsBefore(idHashes: readonly string[], earlierId: string, laterId: string): boolean {
    const laterIndex = idHashes.indexOf(hashMaintenanceId(laterId));
    const earlierIndex = idHashes.indexOf(hashMaintenanceId(earlierId));
    return earlierIndex >= 0 && earlierIndex < laterIndex;
}

/**
 * The objects whose annotations hold the ID history: the Nodes of this node's Pulumi component (its worker pool or
 * control plane). Controllers without a kubelet have no Node, so their k0s EtcdMember objects are used instead.
 */
function findSiblingObjects({
    cluster,
    declared,
    inputs,
}: MaintenanceSituation): readonly (NodeObject | EtcdMemberObject)[] {
    if (inputs.role === "controller") return cluster.etcdMembers;
    const sameKindNodes = declared.filter(({ kind }) => kind === nodeKindOf(inputs.role));
    const { component } = sameKindNodes.find(({ owner }) => owner === inputs.owner) ?? {};
    const owners = new Set(sameKindNodes.filter((node) => node.component === component).map(({ owner }) => owner));
    return cluster.nodes.filter(({ annotations }) => owners.has(annotations[OWNER_ANNOTATION] ?? ""));
}
