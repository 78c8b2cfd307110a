/** Orders the changes of one node's update, and determines how disruptive each one is (safety.md 36). */
import type { NodeInputs } from "../../model/inputs";
import type { Maintenance } from "../../model/maintenance";
import { type Disruption, DISRUPTIONS, type WorkKind } from "../../model/turn";
import type { Changes } from "../tasks/changes";
import { isDisruptive } from "./plan-maintenance";
import type { Rollback } from "./plan-rollback";
import type { Upgrade } from "./plan-upgrade";
import { needsNoRepair, type Repair } from "./repair-plan";

export interface Change {
    /**
     * `service` covers switching the kubelet's API server, changing settings and repairing the node, which share one
     * start of k0s.
     */
    readonly kind: "files" | "version" | "commands" | "service" | "obsolete-files" | "reboot";
    readonly disruption: Disruption;
    /** The disruption is needed only to repair the node, not to apply a change in the Pulumi program. */
    readonly isRepair?: true;
}

export type Sequence = readonly Change[];

/** Everything that an update has to do. */
export interface DueWork {
    readonly repair: Repair;
    readonly changes: Changes;
    readonly upgrade: Upgrade | undefined;
    readonly rollback?: Rollback | undefined;
    readonly maintenance: Maintenance | undefined;
}

export function sequenceOf(due: DueWork, inputs: Pick<NodeInputs, "maintenance">): Sequence {
    const { repair, changes, upgrade, rollback, maintenance } = due;
    const when = (isDue: boolean, kind: Change["kind"], disruption: Disruption): Change[] =>
        isDue ? [{ kind, disruption }] : [];
    const changesVersion = upgrade?.restart === true || rollback !== undefined;
    const files = when(changes.files, "files", changes.dropIns ? "runtime" : "none");
    const version = when(changesVersion, "version", "restart");
    const commands = when(maintenance?.from === "commands", "commands", "restart");
    const reboot = when(isDisruptive(maintenance) && inputs.maintenance?.reboot !== "never", "reboot", "reboot");
    const service = serviceChange(due, changesVersion);
    const obsolete = when(changes.files, "obsolete-files", "none");
    // Delete obsolete files before restarting k0s, so that the restart proves that k0s does not need them. If the
    // settings change, delete the files afterwards, because rolling the settings back may need them.
    const configuration = changes.settings === undefined ? [obsolete, service] : [service, obsolete];
    // On a broken node the maintenance comes first, because it may be the repair.
    if (isDisruptive(maintenance) && !needsNoRepair(repair))
        return [files, commands, reboot, version, ...configuration].flat();
    // A version change needs no separate `files` step: it writes the files itself, as late as possible.
    return [changesVersion ? version : files, commands, ...configuration, reboot].flat();
}

/**
 * Plans the change to the k0s service. A version change restarts k0s anyway, so neither a repair nor `restartTriggers`
 * then needs its own restart.
 */
function serviceChange({ repair, changes }: DueWork, changesVersion: boolean): Change[] {
    const kind = "service";
    if (changes.settingsRestart || repair.isPreventive === true || (changes.restart && !changesVersion))
        return [{ kind, disruption: "restart" }];
    if (repair.action === "restart" && !changesVersion) return [{ kind, disruption: "restart", isRepair: true }];
    const repairs = repair.lostServer !== undefined || (!changesVersion && !needsNoRepair(repair));
    return repairs || changes.settings !== undefined ? [{ kind, disruption: "none" }] : [];
}

/** True if a change causes this disruption or a worse one. */
export function disrupts(sequence: Sequence, atLeast: Disruption): boolean {
    return sequence.some(({ disruption }) => DISRUPTIONS.indexOf(disruption) >= DISRUPTIONS.indexOf(atLeast));
}

export function withoutRepairs(sequence: Sequence): Sequence {
    return sequence.filter(({ isRepair }) => isRepair !== true);
}

export function hasChange(sequence: Sequence, ...kinds: readonly Change["kind"][]): boolean {
    return sequence.some(({ kind }) => kinds.includes(kind));
}

export function interruptsHealthyNode({ repair, rollback }: DueWork, sequence: Sequence): boolean {
    return needsNoRepair(repair) && rollback === undefined && disrupts(sequence, "runtime");
}

/**
 * The kinds of work to record in the node's annotations, which block other nodes' updates until this node is healthy
 * again. Restarting a node that was already broken is not recorded.
 */
export function blockingWorkOf(due: DueWork, sequence: Sequence): WorkKind[] {
    const { upgrade, maintenance } = due;
    const kinds: WorkKind[] = [];
    if (upgrade !== undefined) kinds.push("upgrade");
    if (maintenance !== undefined && maintenance.from !== "nothing") kinds.push("maintenance");
    return kinds.length === 0 && interruptsHealthyNode(due, sequence) ? ["restart"] : kinds;
}
