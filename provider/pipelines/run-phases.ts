/** Runs the phases of a change to a running node. The phase in which a failure occurs determines what is undone. */
import { bestEffort } from "../basics/best-effort";
import { isFailure } from "../basics/errors";
import { runAfterStart } from "../stages/hooks";
import { cordonNode } from "../stages/node/drain-node";
import type { HostOperation } from "../stages/operation";
import { type Steps, runSteps } from "./pipeline";
import { returnToServiceOnError } from "./return-to-service";

/** The phases, in order. */
export interface UpdatePhases {
    /** Notes which health checks pass before the change (the "baseline"), and takes a backup if needed. */
    readonly preparing: Steps<HostOperation>;
    /** Records the turn on the host and in annotations, so that a later run can resume it. */
    readonly recording: Steps<HostOperation>;
    readonly draining: Steps<HostOperation>;
    /** Runs `hooks.leaveBalancer` and `hooks.beforeStop`, and applies the changes that the plan lists in `sequence`. */
    readonly changing: Steps<HostOperation>;
    /** Updates labels and taints, runs `hooks.afterStart` and uncordons the Node. */
    readonly returning: Steps<HostOperation>;
    /** Repeats the health checks that could not pass on a cordoned Node. */
    readonly verifying: Steps<HostOperation>;
    /** Checks that the cluster works with a controller's new settings. */
    readonly checkingCluster: Steps<HostOperation>;
    /** Waits for the workloads to recover, and clears the record of the turn. */
    readonly finishing: Steps<HostOperation>;
}

export const CHANGE_PHASES = [
    "recording",
    "draining",
    "changing",
    "returning",
    "verifying",
    "checkingCluster",
    "finishing",
] as const;

export interface PhaseFailure {
    readonly phase: keyof UpdatePhases;
    readonly error: unknown;
}

/** Stops at the first failure, undoes what that phase has left behind on the node, and returns the failure. */
export async function runChangePhases(
    operation: HostOperation,
    phases: Partial<UpdatePhases>,
    { stopsK0s, uncordons }: { readonly stopsK0s: boolean; readonly uncordons: boolean },
): Promise<PhaseFailure | undefined> {
    for (const phase of CHANGE_PHASES) {
        try {
            await runSteps(operation, phases[phase]);
        } catch (error) {
            const drained = { stoppedHost: undefined, isDrained: true };
            if (phase === "draining") return { phase, error: await returnToServiceOnError(operation, error, drained) };
            // The node may still be serving, for example with its old settings, so undo `hooks.beforeStop`.
            if (phase === "changing" && stopsK0s) await bestEffort(runAfterStart(operation));
            // Cordon the Node again if its system pods fail, so that no further pods are scheduled on it.
            if (phase === "verifying" && uncordons && isFailure(error) && error.concern === "system-pods")
                await bestEffort(operation.heldLock.assertHeld().then(() => cordonNode(operation)));
            return { phase, error };
        }
    }
    return undefined;
}
