import { NO_CLUSTER_YET } from "../model/bootstrap";
import { replanIfHostRenamed } from "../stages/checks/new-host";
import { labelSelinux } from "../stages/files/label-selinux";
import { checkFiles, removeObsoleteFiles, writeManagedFiles } from "../stages/files/managed-files";
import { stageBootstrapBinary } from "../stages/files/stage-binary";
import { setFileOwners } from "../stages/files/sync-configuration";
import { writeConfiguration } from "../stages/files/write-configuration";
import { runBeforeAdd } from "../stages/hooks";
import { writeInitialEnvironment, writeEnvironment } from "../stages/service/environment";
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
import { pipeline, StepResult, step } from "./pipeline";

/** The callbacks are optional because a dry run passes none. */
interface BootstrapCallbacks {
    /**
     * Checks again that no cluster exists. Runs before the service is installed, because from then on a reboot would
     * start k0s.
     */
    readonly confirmNoCluster?: () => Promise<void>;
    readonly onStarted?: () => void;
}

/** Creates a cluster on its first controller, or resumes doing so; it never deletes data (safety.md 27). */
export const bootstrapController = pipeline(
    ({ hostFacts, version, isAlreadyRunning }: BootstrapNode, { confirmNoCluster, onStarted }: BootstrapCallbacks) => {
        const clusterId = new StepResult(NO_CLUSTER_YET);
        return [
            // `isAlreadyRunning`: an interrupted bootstrap already started k0s, and other controllers may have joined.
            !isAlreadyRunning && [
                checkFiles,
                runBeforeAdd,
                (bootstrapNode: BootstrapNode) => replanIfHostRenamed({ ...bootstrapNode, allowsHostRename: true }),
                recordBootstrap,
                hostFacts.units.controller && stopService,
                writeManagedFiles,
                step(removeObsoleteFiles, {}),
                step(stageBootstrapBinary, version),
                labelSelinux,
                writeConfiguration,
                hostFacts.environment === undefined ? writeInitialEnvironment : writeEnvironment,
                confirmNoCluster,
                installBootstrapService,
                step(setFileOwners, { files: [], directories: [], ownerlessPaths: [] }),
                startService,
                onStarted,
            ],
            clusterId.captureFrom(waitForCluster),
            addPlaceholderJoinToken,
            // The ticket permits the stack to bootstrap once. Consuming it prevents an accidental second cluster.
            step(consumeBootstrapTicket, clusterId),
        ];
    },
);
