import type { HostView } from "../adapters/host";
import type { AddPlan } from "../decide/plans/plan-types";
import { continuesJoin } from "../decide/tasks/add";
import { outdatedJoinSettings } from "../decide/tasks/join-attempts";
import type { StoredNodeSettings } from "../model/host";
import { checkDropIns, type DropInChange, listDropInsExcept } from "../stages/files/drop-ins";
import { requireFlagFilesKept } from "../stages/files/files-in-use";
import { listReplacedPaths, removeObsoleteFiles, writeManagedFiles } from "../stages/files/managed-files";
import type { HostOperation } from "../stages/operation";
import { requireRestoredKeys } from "../stages/restore/keys";
import { requireJoinVersion } from "../stages/service/require-startable";
import { addController, resumeControllerJoin } from "./add-controller";
import { addWorker, resumeWorkerJoin } from "./add-worker";
import { pipeline, step } from "./pipeline";
import { reconcileNode } from "./reconcile-node";
import { checkJoinerKeys } from "./join-checks";
import { removeJoinFiles, updateJoinSettings } from "./join-settings";
import { syncManifests } from "../stages/manifests/sync-manifests";

/**
 * Makes a host a node of the cluster. Depending on `plan`, this joins the host, resumes an interrupted join, or adopts
 * a node that is already running on the host.
 *
 * `controllers` are the existing controllers, which must be able to reach a joining controller. `previousSettings`
 * holds the settings that an interrupted join used, if the state has them and the Pulumi program has changed them
 * since. The settings in the host's marker take precedence.
 */
export const addNode = pipeline(
    (_: HostOperation, plan: AddPlan, controllers: readonly HostView[], previousSettings?: StoredNodeSettings) => [
        // If the cluster was just restored from a backup, refuse a controller whose keys cannot decrypt the data.
        requireRestoredKeys,
        step(joinOrAdopt, plan, controllers, previousSettings),
    ],
);

const joinOrAdopt = pipeline(
    (
        operation: HostOperation,
        { steps, verdict, resumedOperation }: AddPlan,
        controllers: readonly HostView[],
        previousSettings?: StoredNodeSettings,
    ) => {
        // `resumedOperation` is set if an earlier operation was interrupted. The `files` input may have changed since,
        // so update the host's files. `{}` stands for the previous `files` input, which a new resource lacks. Obsolete
        // files are found in the host's own record of written files instead.
        const isResumed = resumedOperation !== undefined;
        const writeFiles = isResumed && [
            step(checkDropIns, dropInsOfResumedJoin(operation, steps)),
            checkJoinerKeys,
            step(syncManifests, { isJoin: false }),
            writeManagedFiles,
        ];
        const outdatedSettings = outdatedJoinSettings(operation.inputs, operation.hostFacts, previousSettings);
        const updateSteps = outdatedSettings
            ? [writeFiles, step(updateJoinSettings, outdatedSettings)]
            : [writeFiles, isResumed && step(removeJoinFiles, undefined)];
        switch (steps.kind) {
            case "join":
                return [
                    requireFlagFilesKept,
                    // An earlier attempt may have written files that the program has dropped since. They go first,
                    // because the join's checks decide from the host's files what to copy from the helper controller.
                    step(removeObsoleteFiles, {}),
                    // If the host was a controller before, k0s's EtcdMember object (`verdict.object`) may still exist.
                    // `cleanStaleObject` tells the join to delete that object first.
                    operation.kind === "worker"
                        ? addWorker
                        : step(addController, controllers, steps.cleanStaleObject ? verdict?.object : undefined),
                ];
            case "continue-worker":
                return [requireJoinVersion, updateSteps, resumeWorkerJoin];
            case "continue-controller":
                // `ownMember` is the etcd member that the interrupted join added.
                return [requireJoinVersion, updateSteps, step(resumeControllerJoin, steps.ownMember)];
            default:
                // The host is already a node. `steps.kind` is "adopt", or names the repair that the node needs.
                return [writeFiles, isResumed && step(removeObsoleteFiles, {}), step(reconcileNode, steps.kind)];
        }
    },
);

/** The drop-ins in `files` and, if the join has to start k0s again, the others that stay on the host. */
function dropInsOfResumedJoin(operation: HostOperation, steps: AddPlan["steps"]): DropInChange {
    const { hostFacts, inputs } = operation;
    const startsK0s = continuesJoin({ steps }) && hostFacts.status.state !== "responding";
    const replacedPaths = listReplacedPaths(operation);
    const existingPaths = startsK0s ? listDropInsExcept(hostFacts, replacedPaths) : [];
    return { files: inputs.files, existingPaths, startsK0s, isUpdate: true };
}
