import { NO_CLUSTER_YET } from "../model/membership/bootstrap";
import { replanIfHostRenamed } from "../stages/checks/new-host";
import { checkDropIns, dropInsOfInstall, listDropInsExcept } from "../stages/files/drop-ins";
import { requireFlagFilesKept, warnOfMissingFlagFiles } from "../stages/files/files-in-use";
import { labelSelinux } from "../stages/files/label-selinux";
import { checkFiles, listReplacedPaths, removeObsoleteFiles, writeManagedFiles } from "../stages/files/managed-files";
import { stageBootstrapBinary } from "../stages/files/stage-binary";
import { setFileOwners } from "../stages/files/sync-configuration";
import { writeConfiguration } from "../stages/files/write-configuration";
import { writeInitialEnvironment } from "../stages/service/environment";
import {
    type BootstrapNode,
    installBootstrapService,
    recordBootstrap,
    addPlaceholderJoinToken,
    consumeBootstrapTicket,
    waitForCluster,
} from "../stages/service/first-controller";
import { startService } from "../stages/service/install-service";
import { stopService } from "../stages/service/reset-host";
import { runBeforeAddAndRecheck } from "./before-add";
import { pipeline, StepResult, step } from "./pipeline";
import { hasHook } from "../stages/hooks";

/** The callbacks are optional because a dry run passes none. */
interface BootstrapCallbacks {
    /**
     * Checks again that no cluster exists. Runs before the service is installed, because from then on a reboot would
     * start k0s.
     */
    readonly confirmNoCluster?: () => Promise<void>;
    readonly onStarted?: () => void;
}

/**
 * Creates a cluster on its first controller, or resumes an interrupted attempt. Never deletes data (safety.md 27).
 *
 * `pipeline` runs the listed steps in order, and skips entries that are false or undefined. Each step receives the
 * `BootstrapNode`. `step(fn, arg)` passes an additional argument.
 */
export const bootstrapController = pipeline(
    (node: BootstrapNode, { confirmNoCluster, onStarted }: BootstrapCallbacks) => {
        const { inputs, hostFacts, version, isAlreadyRunning } = node;
        // The service of an interrupted bootstrap is replaced, so its flags do not count.
        const k0s = { version, flags: inputs.installFlags };
        const replacedPaths = listReplacedPaths(node);
        // `hooks.beforeAdd` may correct the host's drop-ins, which are then checked after the hook.
        const existingPaths = hasHook({ inputs }, "beforeAdd") ? [] : listDropInsExcept(hostFacts, replacedPaths);
        // Holds the new cluster's ID once `waitForCluster` has returned.
        const clusterId = new StepResult(NO_CLUSTER_YET);
        return [
            // `isAlreadyRunning`: an interrupted bootstrap already started k0s, and other controllers may have joined.
            !isAlreadyRunning && [
                checkFiles,
                requireFlagFilesKept,
                step(checkDropIns, { ...dropInsOfInstall(node, version), ...k0s, existingPaths }),
                step(runBeforeAddAndRecheck, {
                    k0s,
                    // If the user's `beforeAdd` hook changed the host name, start over with the new name.
                    recheckHost: () => replanIfHostRenamed({ ...node, allowsHostRename: true }),
                    listReplacedPaths: () => replacedPaths,
                }),
                recordBootstrap,
                hostFacts.units.controller && stopService,
                writeManagedFiles,
                // `{}`: a new node has no previous `files` input.
                step(removeObsoleteFiles, {}),
                warnOfMissingFlagFiles,
                step(stageBootstrapBinary, version),
                labelSelinux,
                writeConfiguration,
                writeInitialEnvironment,
                confirmNoCluster,
                installBootstrapService,
                // The lists are empty because no files were copied from another controller.
                step(setFileOwners, { files: [], directories: [], ownerlessPaths: [] }),
                startService,
                onStarted,
            ],
            clusterId.captureFrom(waitForCluster),
            // With a join token configured, k0s fails instead of creating another cluster if its etcd data is lost.
            addPlaceholderJoinToken,
            // A stack may create a cluster only once. That permission is called the "ticket". Recording the cluster's
            // ID on the host uses up the ticket, so a later run cannot create a second cluster by accident.
            step(consumeBootstrapTicket, clusterId),
        ];
    },
);
