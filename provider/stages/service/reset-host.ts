/**
 * The steps that take k0s off a host: stop the service, run `k0s reset`, and delete what remains.
 *
 * "Managed files" are the files that pulumi-mke created on the host. They are listed in the marker, which is deleted
 * last, so that an interrupted cleanup can be resumed.
 */
import { CONTAINERD_DROP_IN_DIR } from "../../adapters/k0s/containerd-config";
import { ENVIRONMENT_PATH } from "../../adapters/k0s/environment";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import type { HostContext } from "../operation";
import { unlabelSelinux } from "../files/label-selinux";
import { getCreatedItems } from "../record-operation";
import { loggedStage, nothingToDo, type Outcome, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { removeEnvironment } from "./environment";
import { handleResetReport, planResetScope } from "./reset-scope";
import { removeUpgradeFiles } from "../upgrade/binary";

/**
 * Stops and disables the unit, so that nothing restarts k0s between the node's removal from the cluster and the reset
 * of its host (observed.md 2).
 */
export const stopService = loggedStage("stopping k0s", ({ timeouts }) => timeouts.stop, disableAndStop);

/** Stops and disables k0s on a controller that is known to have left etcd. */
export const stopDepartedController = loggedStage(
    "stopping k0s",
    ({ timeouts }) => timeouts.stop,
    async ({ target, kind }: HostContext, deadline: Deadline) => {
        await target.service("disable", kind, deadline);
        // Unlike "stop", "end" kills the API server instead of waiting for it to shut down.
        await target.service("end", kind, deadline);
    },
);

/** Stopping the last controller shuts the cluster down. */
export const stopLastController = loggedStage(
    "stopping the last controller",
    ({ timeouts }) => timeouts.stop,
    disableAndStop,
);

async function disableAndStop({ target, kind }: HostContext, deadline: Deadline): Promise<void> {
    await target.service("disable", kind, deadline);
    await target.service("stop", kind, deadline);
}

/** Runs `k0s reset`. A non-zero exit code only warns, because `cleanFolders` removes the leftovers afterwards. */
export const resetHost = loggedStage(
    "resetting",
    ({ timeouts }) => timeouts.reset,
    async (machine: HostContext, deadline: Deadline) => {
        const { target, inputs, log, hostFacts } = machine;
        const path = hostFacts.binary?.path ?? inputs.k0s.installPath;
        if (hostFacts.binary === undefined) return nothingToDo("k0s is not installed; nothing to reset");
        // The scope says which directories to empty, and which files in them to preserve.
        const report = await target.reset(path, await planResetScope(machine, deadline), deadline);
        handleResetReport(machine, "resetting", report);
        const { exitCode, output = "" } = report;
        if (exitCode === 0) machine.progress.isErased = true;
        if (output.includes("reboot is recommended")) {
            log.line(`k0s recommends rebooting ${inputs.host} to complete the reset`, "quiet");
        }
        if (exitCode === 0) return;
        output
            .split("\n")
            .slice(-5)
            .forEach((line) => log.line(`  k0s reset: ${line}`, "quiet"));
        return withWarning(`incomplete reset: k0s reset exited with code ${exitCode}; cleaning up what it left`);
    },
);

/** Removes what `k0s reset` left behind, then the managed files and the marker. */
export const cleanFolders = stage(
    "cleaning folders",
    ({ timeouts }) => timeouts.reset,
    async (machine: HostContext, deadline: Deadline) => {
        const { target, inputs, progress } = machine;
        // Delete the k0s binary only if pulumi-mke installed it. An empty path keeps the binary.
        const binaryToDelete = progress.installedBinary ? inputs.k0s.installPath : "";
        const { leftovers, ...report } = await target.cleanUp(
            await planResetScope(machine, deadline),
            binaryToDelete,
            deadline,
        );
        handleResetReport(machine, "cleaning folders", report);
        progress.isErased = true;
        // Do this even if the stored inputs enable no upgrades. Pulumi does not save the inputs of a failed update, but
        // a failed upgrade may have left binaries on the host.
        await removeUpgradeFiles(machine, deadline);
        const leftoverManagedPaths = await removeManagedFiles(machine, deadline);
        const leftoverPaths = [...leftovers, ...leftoverManagedPaths];
        return leftoverPaths.length === 0 ? "clean" : leftoverWarning(leftoverPaths);
    },
);

/** Cleans up a host without k0s, by removing the marker and the files that a partial join wrote. */
export const cleanUpPartialJoin = loggedStage(
    "removing managed files",
    COMMAND_SECONDS,
    async (machine: HostContext, deadline: Deadline) => {
        const leftoverPaths = await removeManagedFiles(machine, deadline);
        return leftoverPaths.length === 0 ? undefined : leftoverWarning(leftoverPaths);
    },
);

function leftoverWarning(paths: readonly string[]): Outcome {
    return withWarning(`incomplete reset: could not remove ${formatList(paths)}`);
}

/** Removes the files that pulumi-mke created, then the marker that lists them (safety.md 15). */
async function removeManagedFiles(machine: HostContext, deadline: Deadline): Promise<readonly string[]> {
    const { target, progress } = machine;
    const createdItems = getCreatedItems(machine);
    let leftoverPaths: readonly string[] = [];
    if (createdItems !== undefined) {
        await unlabelSelinux(machine, deadline);
        if (createdItems.files.includes(ENVIRONMENT_PATH)) await removeEnvironment(machine, deadline);
        const deepestFirst = createdItems.directories.toSorted((a, b) => b.length - a.length);
        leftoverPaths = await target.assets.remove(
            createdItems.files,
            [...deepestFirst, ...DIRECTORIES_TO_PRUNE],
            deadline,
        );
    }
    await target.removeMarker(deadline);
    progress.marker.operation = progress.marker.put = undefined;
    return leftoverPaths;
}

/** Directories that `target.cleanUp` has to keep as long as they contain managed files. */
const DIRECTORIES_TO_PRUNE = [CONTAINERD_DROP_IN_DIR, "/etc/k0s"];
