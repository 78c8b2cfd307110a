import type { HostView } from "../adapters/host";
import type { AddPlan } from "../decide/plans/plan-types";
import type { StoredNodeSettings } from "../model/host";
import { removeObsoleteFiles, writeManagedFiles } from "../stages/files/managed-files";
import type { HostOperation } from "../stages/operation";
import { requireRestoredKeys } from "../stages/restore/keys";
import { addController, resumeControllerJoin } from "./add-controller";
import { addWorker, resumeWorkerJoin } from "./add-worker";
import { pipeline, step } from "./pipeline";
import { reconcileNode } from "./reconcile-node";
import { updateJoinSettings } from "./reinstall-node";

/**
 * Joins a host, resumes its interrupted join, or adopts the node that already runs on it. `controllers` are the
 * existing controllers, which must be able to reach a new one. `previousSettings` holds the settings that an
 * interrupted join used, if the program has changed them since.
 */
export const addNode = pipeline(
    (_: HostOperation, plan: AddPlan, controllers: readonly HostView[], previousSettings?: StoredNodeSettings) => [
        requireRestoredKeys,
        step(joinOrAdopt, plan, controllers, previousSettings),
    ],
);

const joinOrAdopt = pipeline(
    (
        { kind }: HostOperation,
        { steps, verdict, resumes }: AddPlan,
        controllers: readonly HostView[],
        previousSettings?: StoredNodeSettings,
    ) => {
        const fileSteps = resumes !== undefined && [writeManagedFiles, step(removeObsoleteFiles, {})];
        const settingsSteps = previousSettings && step(updateJoinSettings, previousSettings);
        switch (steps.kind) {
            case "join":
                if (kind === "worker") return addWorker;
                return step(addController, controllers, steps.cleanStaleObject ? verdict?.object : undefined);
            case "continue-worker":
                return [fileSteps, settingsSteps, resumeWorkerJoin];
            case "continue-controller":
                return [fileSteps, settingsSteps, step(resumeControllerJoin, steps.ownMember)];
            default:
                return [fileSteps, step(reconcileNode, steps.kind)];
        }
    },
);
