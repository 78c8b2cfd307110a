/**
 * One update of a node can combine several changes, such as new files, a k0s upgrade and a reboot. This file orders the
 * changes, avoids redundant restarts, and determines how disruptive each change is (safety.md 36).
 */
import type { NodeInputs } from "../../model/inputs";
import type { RemainingMaintenance } from "../../model/rollout/maintenance";
import { type Disruption, DISRUPTION_LEVELS, type TurnKind } from "../../model/rollout/rollout-turn";
import type { Changes } from "../tasks/changes";
import { isDisruptive } from "./plan-maintenance";
import type { Rollback } from "../upgrade/plan-rollback";
import type { Upgrade } from "../upgrade/plan-upgrade";
import { isNodeWorking, type Repair } from "../repair/repair-plan";

/** One step of the update. */
export interface UpdateStep {
    /**
     * - `files`, `obsolete-files`: write the `files` input, and delete the files that it no longer lists.
     * - `version`: upgrade or roll back k0s. The same restart applies new k0s settings.
     * - `commands`, `reboot`: the steps of the `maintenance` input.
     * - `service`: all other work on the host's k0s service: applying new k0s settings, pointing a worker's kubelet at
     *   another API server, and repairing the node. These share a step so that k0s restarts at most once for them.
     */
    readonly kind: "files" | "version" | "commands" | "service" | "obsolete-files" | "reboot";
    /**
     * What the step may interrupt: nothing ("none"), containerd ("runtime"), k0s ("restart") or the host ("reboot").
     */
    readonly disruption: Disruption;
    /** The disruption is needed only to repair the node, not to apply a change in the Pulumi program. */
    readonly isRepair?: true;
}

export type ChangeSequence = readonly UpdateStep[];

/** Everything that an update has to do. */
export interface PendingWork {
    /** The action that corrects the node's drift, such as starting a stopped k0s service. */
    readonly repair: Repair;
    /** The parts of the configuration that must be applied, such as files or k0s settings. */
    readonly changes: Changes;
    readonly upgrade: Upgrade | undefined;
    /** Set if the program has reverted an unfinished upgrade. */
    readonly rollback?: Rollback | undefined;
    /** What remains of the `maintenance` input, which runs the user's commands (such as OS patches) and reboots. */
    readonly maintenance: RemainingMaintenance | undefined;
}

export function planChangeSequence(work: PendingWork, inputs: Pick<NodeInputs, "maintenance">): ChangeSequence {
    const { repair, changes, upgrade, rollback, maintenance } = work;
    const changeIf = (isNeeded: boolean, kind: UpdateStep["kind"], disruption: Disruption): UpdateStep[] =>
        isNeeded ? [{ kind, disruption }] : [];
    const isVersionChanging = upgrade?.restart === true || rollback !== undefined;
    // A changed containerd drop-in restarts the container runtime.
    const files = changeIf(changes.files, "files", changes.dropIns ? "runtime" : "none");
    const version = changeIf(isVersionChanging, "version", "restart");
    const commands = changeIf(maintenance?.nextStep === "commands", "commands", "restart");
    const reboot = changeIf(isDisruptive(maintenance) && inputs.maintenance?.reboot !== "never", "reboot", "reboot");
    const service = planServiceStep(work, isVersionChanging);
    const obsoleteFiles = changeIf(changes.files, "obsolete-files", "none");
    // Delete obsolete files before restarting k0s, so that the restart proves that k0s does not need them. If the
    // settings change, delete the files afterwards, because rolling the settings back may need them.
    const configuration = changes.settings === undefined ? [obsoleteFiles, service] : [service, obsoleteFiles];
    // On a broken node, run the maintenance first, because the user's commands or the reboot may fix the node.
    if (isDisruptive(maintenance) && !isNodeWorking(repair))
        return [files, commands, reboot, version, ...configuration].flat();
    // A version change needs no separate `files` step: it writes the files itself, as late as possible.
    return [isVersionChanging ? version : files, commands, ...configuration, reboot].flat();
}

/** Plans the `service` step, if any. A version change restarts k0s anyway, which makes some restarts redundant. */
function planServiceStep({ repair, changes }: PendingWork, isVersionChanging: boolean): UpdateStep[] {
    const kind = "service";
    // The Pulumi program can cause a restart in three ways:
    // - `settingsRestart`: new k0s settings take effect only after a restart.
    // - `isPreventive`: a healthy worker uses the API server of a controller that this run will remove. The worker
    //   switches to another API server beforehand. Nothing is broken yet, so the step does not set `isRepair`.
    // - `changes.restart`: the `restartTriggers` input requests a restart.
    if (repair.isPreventive === true || ((changes.settingsRestart || changes.restart) && !isVersionChanging))
        return [{ kind, disruption: "restart" }];
    // The node is broken, and restarting k0s is the repair.
    if (repair.action === "restart" && !isVersionChanging) return [{ kind, disruption: "restart", isRepair: true }];
    // The remaining work interrupts no working node. Examples are starting a stopped k0s, moving a broken worker off an
    // unavailable API server (`staleApiServer`), and applying settings that need no restart.
    const hasWork = !isVersionChanging && (!isNodeWorking(repair) || changes.settings !== undefined);
    return hasWork || repair.staleApiServer !== undefined ? [{ kind, disruption: "none" }] : [];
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

export function hasChange(sequence: ChangeSequence, ...kinds: readonly UpdateStep["kind"][]): boolean {
    return sequence.some(({ kind }) => kinds.includes(kind));
}

export function interruptsHealthyNode({ repair, rollback }: PendingWork, sequence: ChangeSequence): boolean {
    return isNodeWorking(repair) && rollback === undefined && causesDisruption(sequence, "runtime");
}

/**
 * The kinds of work to record in annotations during this node's turn in a rolling update. The annotations block the
 * updates of other nodes until this node is healthy again, so that a bad change does not spread. Restarting a node that
 * was already broken is not recorded.
 */
export function blockingWorkOf(work: PendingWork, sequence: ChangeSequence): TurnKind[] {
    const { upgrade, maintenance } = work;
    const kinds: TurnKind[] = [];
    if (upgrade !== undefined) kinds.push("upgrade");
    if (maintenance !== undefined && maintenance.nextStep !== "nothing") kinds.push("maintenance");
    return kinds.length === 0 && interruptsHealthyNode(work, sequence) ? ["restart"] : kinds;
}
