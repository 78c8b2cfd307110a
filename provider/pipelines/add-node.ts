import type { HostView } from "../adapters/host";
import type { AddPlan } from "../decide/plans/plan-types";
import type { KnownSettings } from "../model/host";
import { dropFiles, putFiles } from "../stages/files/program-files";
import type { HostOperation } from "../stages/operation";
import { requireRestoredKeys } from "../stages/restore/keys";
import { addController, continueController } from "./add-controller";
import { addWorker, continueWorker } from "./add-worker";
import { pipeline, step } from "./pipeline";
import { reconcileNode } from "./reconcile-node";
import { correctSettings } from "./reinstall-node";

/**
 * Joins a host, resumes its interrupted join, or adopts the node that already runs on it. `controllers` are the
 * existing controllers, which must be able to reach a new one. `given` holds the settings that an interrupted join
 * used, if the program has changed them since.
 */
export const addNode = pipeline(
    (_: HostOperation, plan: AddPlan, controllers: readonly HostView[], given?: KnownSettings) => [
        requireRestoredKeys,
        step(joinOrAdopt, plan, controllers, given),
    ],
);

const joinOrAdopt = pipeline(
    (
        { kind }: HostOperation,
        { steps, verdict, resumes }: AddPlan,
        controllers: readonly HostView[],
        given?: KnownSettings,
    ) => {
        const files = resumes !== undefined && [putFiles, step(dropFiles, {})];
        const settings = given && step(correctSettings, given);
        switch (steps.kind) {
            case "join":
                if (kind === "worker") return addWorker;
                return step(addController, controllers, steps.cleanStaleObject ? verdict?.object : undefined);
            case "continue-worker":
                return [files, settings, continueWorker];
            case "continue-controller":
                return [files, settings, step(continueController, steps.own)];
            default:
                return [files, step(reconcileNode, steps.kind)];
        }
    },
);
