import type { EtcdMemberObject, NodeObject } from "../../model/cluster";
import { type NodeInputs, kindOf } from "../../model/inputs";
import { digestOfId, type Maintenance, requestedIds, requestsMaintenance } from "../../model/maintenance";
import type { DeclaredNode } from "../../model/manifest";
import { OWNER_ANNOTATION } from "../host/names";
import { markerOf } from "../state/identity";
import { type NodeInCluster, ownUnfinishedWork } from "../state/unfinished-turn";
import { type Refusal, refuse } from "./refusal";

export const PLANNING_MAINTENANCE = "planning the maintenance";

/** How many completed `maintenance.id` values the host's marker file keeps. */
const REMEMBERED_IDS = 20;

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

export function refuseUnprovableReboot({ host, inputs }: MaintenanceSituation): Refusal | undefined {
    if (host.bootId !== undefined || inputs.maintenance?.reboot === "never") return undefined;
    const refusal = refuse("the host has no /proc/sys/kernel/random/boot_id, so a reboot could not be proven", []);
    return { ...refusal, advice: 'Set `maintenance.reboot: "never"` for this node.' };
}

export function describeMaintenance({ from }: Maintenance, nodeName: string): string {
    if (from === "nothing") return `records that ${nodeName} has already been maintained`;
    if (from === "release") return `returns ${nodeName} to service after an unfinished maintenance`;
    return from === "commands" ? `maintains ${nodeName}` : `resumes the maintenance of ${nodeName}`;
}

/** True if the node may go down. */
export function isDisruptive(maintenance: Maintenance | undefined): boolean {
    return maintenance?.from === "commands" || maintenance?.from === "reboot";
}

/** Returns the step at which the node's maintenance starts or resumes, or undefined if none is due (safety.md 34). */
export function planMaintenance(situation: MaintenanceSituation): Maintenance | undefined {
    const { host, inputs, previous } = situation;
    const { maintenance: wanted } = inputs;
    const { done = [], current } = markerOf(host)?.maintenance ?? {};
    // Count the previous ID as completed, so that reverting the program to it does not repeat the maintenance.
    const completed = { done: withIds(done, previous.maintenance?.id, wanted?.id) };
    const isRequested = requestsMaintenance(previous, inputs);
    if (wanted !== undefined && wanted.id === current?.id) {
        // Resume an unfinished maintenance. `bootId` is recorded only once its commands have succeeded.
        if (current.bootId === undefined) return { from: "commands", completed };
        const mayReboot = wanted.reboot !== "never" && current.bootId === host.bootId;
        return { from: mayReboot ? "reboot" : "verify", completed };
    }
    if (wanted !== undefined && isRequested && !done.includes(wanted.id) && !predatesNode(situation, done))
        return { from: "commands", completed };
    if (ownUnfinishedWork(situation).includes("maintenance")) return { from: "release", completed };
    return isRequested ? { from: "nothing", completed } : undefined;
}

export function withIds(ids: readonly string[], ...more: readonly (string | undefined)[]): string[] {
    return [...new Set([...ids, ...more])].filter((id) => id !== undefined).slice(-REMEMBERED_IDS);
}

/**
 * True if the program reverts to a `maintenance.id` from before this node was created. For example, a worker joins
 * while its pool moves from "jan" to "feb", and the user then reverts to "jan". The worker has never seen "jan", so
 * only the ID history on the pool's other nodes shows that it is not a new request.
 */
function predatesNode(situation: MaintenanceSituation, done: readonly string[]): boolean {
    const [first = situation.previous.maintenance?.id] = done;
    const wanted = situation.inputs.maintenance?.id;
    if (first === undefined || wanted === undefined) return false;
    return siblingsOf(situation)
        .map(requestedIds)
        .some((ids) => ids.slice(0, Math.max(ids.indexOf(digestOfId(first)), 0)).includes(digestOfId(wanted)));
}

function siblingsOf({ cluster, declared, inputs }: MaintenanceSituation): readonly (NodeObject | EtcdMemberObject)[] {
    if (inputs.role === "controller") return cluster.etcdMembers;
    const ofKind = declared.filter(({ kind }) => kind === kindOf(inputs.role));
    const { component } = ofKind.find(({ owner }) => owner === inputs.owner) ?? {};
    const owners = new Set(ofKind.filter((one) => one.component === component).map(({ owner }) => owner));
    return cluster.nodes.filter(({ annotations }) => owners.has(annotations[OWNER_ANNOTATION] ?? ""));
}
