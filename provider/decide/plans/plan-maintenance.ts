import type { EtcdMemberObject, NodeObject } from "../../model/cluster";
import { type NodeInputs, nodeKindOf } from "../../model/inputs";
import {
    hashMaintenanceId,
    type RemainingMaintenance,
    requestedMaintenanceHashes,
    requestsMaintenance,
} from "../../model/maintenance";
import type { DeclaredNode } from "../../model/manifest";
import { OWNER_ANNOTATION } from "../host/names";
import { markerOf } from "../state/identity";
import { type NodeInCluster, unfinishedWorkOnNode } from "../state/unfinished-turn";
import { type Refusal, refuse } from "./refusal";

export const PLANNING_MAINTENANCE = "planning the maintenance";

/** How many completed `maintenance.id` values the host's marker file keeps. */
const MAX_COMPLETED_IDS = 20;

/**
 * The facts for planning a maintenance: running the user's commands on a host, and possibly rebooting it. The user
 * requests one by changing `maintenance.id`.
 */
export interface MaintenanceSituation extends NodeInCluster {
    readonly inputs: NodeInputs;
    /** The inputs of the node's last successful run. */
    readonly previous: Pick<NodeInputs, "maintenance">;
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

/** Returns the step at which the node's maintenance starts or resumes, or undefined if none is due (safety.md 34). */
export function planMaintenance(situation: MaintenanceSituation): RemainingMaintenance | undefined {
    const { host, inputs, previous } = situation;
    const { maintenance: desired } = inputs;
    const { done = [], current } = markerOf(host)?.maintenance ?? {};
    // Count the previous ID as completed, so that reverting the program to it does not repeat the maintenance.
    const completionRecord = { done: appendCompletedIds(done, previous.maintenance?.id, desired?.id) };
    const isRequested = requestsMaintenance(previous, inputs);
    if (desired !== undefined && desired.id === current?.id) {
        // Resume an unfinished maintenance. `bootId` is recorded only once its commands have succeeded.
        if (current.bootId === undefined) return { nextStep: "commands", completionRecord };
        const mayReboot = desired.reboot !== "never" && current.bootId === host.bootId;
        return { nextStep: mayReboot ? "reboot" : "verify", completionRecord };
    }
    if (desired !== undefined && isRequested && !done.includes(desired.id) && !isIdOlderThanNode(situation, done))
        return { nextStep: "commands", completionRecord };
    // The program no longer requests the unfinished maintenance, so only return the node to service.
    if (unfinishedWorkOnNode(situation).includes("maintenance")) return { nextStep: "release", completionRecord };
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
    return findSiblingObjects(situation)
        .map(requestedMaintenanceHashes)
        .some((ids) =>
            ids
                .slice(0, Math.max(ids.indexOf(hashMaintenanceId(oldestKnownId)), 0))
                .includes(hashMaintenanceId(desiredId)),
        );
}

/** The objects whose annotations hold the ID history of the node's pool or control plane. */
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
