/** Orders the changes of one node's update, and determines how disruptive each one is (safety.md 36). */
import type { NodeInputs } from "../../model/inputs";
import type { RemainingMaintenance } from "../../model/maintenance";
import { type Disruption, DISRUPTION_LEVELS, type TurnKind } from "../../model/rollout-turn";
import type { Changes } from "../tasks/changes";
import { isDisruptive } from "./plan-maintenance";
import type { Rollback } from "./plan-rollback";
import type { Upgrade } from "./plan-upgrade";
import { needsNoRepair, type Repair } from "./repair-plan";

export interface Change {
    /**
     * - `files`, `obsolete-files`: write the `files` input, and delete the files that it no longer lists.
     * - `version`: upgrade or roll back k0s.
     * - `commands`, `reboot`: the steps of the `maintenance` input.
     * - `service`: switch the kubelet's API server, change settings and repair the node, with one start of k0s.
     */
    readonly kind: "files" | "version" | "commands" | "service" | "obsolete-files" | "reboot";
    readonly disruption: Disruption;
    /** The disruption is needed only to repair the node, not to apply a change in the Pulumi program. */
    readonly isRepair?: true;
}

export type ChangeSequence = readonly Change[];

/** Everything that an update has to do. */
export interface PendingWork {
    readonly repair: Repair;
    readonly changes: Changes;
    readonly upgrade: Upgrade | undefined;
    readonly rollback?: Rollback | undefined;
    readonly maintenance: RemainingMaintenance | undefined;
}

export function planChangeSequence(work: PendingWork, inputs: Pick<NodeInputs, "maintenance">): ChangeSequence {
    const { repair, changes, upgrade, rollback, maintenance } = work;
    const changeIf = (isNeeded: boolean, kind: Change["kind"], disruption: Disruption): Change[] =>
        isNeeded ? [{ kind, disruption }] : [];
    const changesVersion = upgrade?.restart === true || rollback !== undefined;
    // A changed containerd drop-in restarts the container runtime.
    const files = changeIf(changes.files, "files", changes.dropIns ? "runtime" : "none");
    const version = changeIf(changesVersion, "version", "restart");
    const commands = changeIf(maintenance?.nextStep === "commands", "commands", "restart");
    const reboot = changeIf(isDisruptive(maintenance) && inputs.maintenance?.reboot !== "never", "reboot", "reboot");
    const service = serviceChange(work, changesVersion);
    const obsoleteFiles = changeIf(changes.files, "obsolete-files", "none");
    // Delete obsolete files before restarting k0s, so that the restart proves that k0s does not need them. If the
    // settings change, delete the files afterwards, because rolling the settings back may need them.
    const configuration = changes.settings === undefined ? [obsoleteFiles, service] : [service, obsoleteFiles];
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
function serviceChange({ repair, changes }: PendingWork, changesVersion: boolean): Change[] {
    const kind = "service";
    // A preventive repair moves a still healthy worker off an unavailable or departing API server (`lostServer`).
    if (changes.settingsRestart || repair.isPreventive === true || (changes.restart && !changesVersion))
        return [{ kind, disruption: "restart" }];
    if (repair.action === "restart" && !changesVersion) return [{ kind, disruption: "restart", isRepair: true }];
    const needsRepair = repair.lostServer !== undefined || (!changesVersion && !needsNoRepair(repair));
    return needsRepair || changes.settings !== undefined ? [{ kind, disruption: "none" }] : [];
}

/** True if a change causes this disruption or a worse one. */
export function causesDisruption(sequence: ChangeSequence, atLeast: Disruption): boolean {
    return sequence.some(
        ({ disruption }) => DISRUPTION_LEVELS.indexOf(disruption) >= DISRUPTION_LEVELS.indexOf(atLeast),
    );
}

export function withoutRepairs(sequence: ChangeSequence): ChangeSequence {
    return sequence.filter(({ isRepair }) => isRepair !== true);
}

export function hasChange(sequence: ChangeSequence, ...kinds: readonly Change["kind"][]): boolean {
    return sequence.some(({ kind }) => kinds.includes(kind));
}

export function interruptsHealthyNode({ repair, rollback }: PendingWork, sequence: ChangeSequence): boolean {
    return needsNoRepair(repair) && rollback === undefined && causesDisruption(sequence, "runtime");
}

/**
 * The kinds of work to record in the node's annotations, which block other nodes' updates until this node is healthy
 * again. Restarting a node that was already broken is not recorded.
 */
export function blockingWorkOf(work: PendingWork, sequence: ChangeSequence): TurnKind[] {
    const { upgrade, maintenance } = work;
    const kinds: TurnKind[] = [];
    if (upgrade !== undefined) kinds.push("upgrade");
    if (maintenance !== undefined && maintenance.nextStep !== "nothing") kinds.push("maintenance");
    return kinds.length === 0 && interruptsHealthyNode(work, sequence) ? ["restart"] : kinds;
}
