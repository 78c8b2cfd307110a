import { NO_CLUSTER_YET } from "../model/bootstrap";
import { followRename } from "../stages/checks/new-host";
import { labelSelinux } from "../stages/files/label-selinux";
import { checkFiles, dropFiles, putFiles } from "../stages/files/program-files";
import { stageFirstBinary } from "../stages/files/stage-binary";
import { setFileOwners } from "../stages/files/sync-configuration";
import { writeConfiguration } from "../stages/files/write-configuration";
import { runBeforeAdd } from "../stages/hooks";
import { writeInitialEnvironment, writeEnvironment } from "../stages/service/environment";
import {
    type BootstrapNode,
    installFirstService,
    recordBootstrap,
    addPlaceholderJoinToken,
    consumeBootstrapTicket,
    waitForCluster,
} from "../stages/service/first-controller";
import { startService } from "../stages/service/install-service";
import { stopService } from "../stages/service/reset-host";
import { pipeline, Result, step } from "./pipeline";

/** The callbacks are optional because a dry run passes none. */
interface Callbacks {
    /**
     * Checks again that no cluster exists. Runs before the service is installed, because from then on a reboot would
     * start k0s.
     */
    readonly confirm?: () => Promise<void>;
    readonly onStarted?: () => void;
}

/** Creates a cluster on its first controller, or resumes doing so; it never deletes data (safety.md 27). */
export const bootstrapController = pipeline(
    ({ hostFacts, version, keepsRunning }: BootstrapNode, { confirm, onStarted }: Callbacks) => {
        const clusterId = new Result(NO_CLUSTER_YET);
        return [
            // `keepsRunning`: an interrupted bootstrap already started k0s, and other controllers may have joined.
            !keepsRunning && [
                checkFiles,
                runBeforeAdd,
                (bootstrapNode: BootstrapNode) => followRename({ ...bootstrapNode, mayRename: true }),
                recordBootstrap,
                hostFacts.units.controller && stopService,
                putFiles,
                step(dropFiles, {}),
                step(stageFirstBinary, version),
                labelSelinux,
                writeConfiguration,
                hostFacts.environment === undefined ? writeInitialEnvironment : writeEnvironment,
                confirm,
                installFirstService,
                step(setFileOwners, { files: [], directories: [], orphans: [] }),
                startService,
                onStarted,
            ],
            clusterId.from(waitForCluster),
            addPlaceholderJoinToken,
            // The ticket is the stack's permission to bootstrap once.
            step(consumeBootstrapTicket, clusterId),
        ];
    },
);
