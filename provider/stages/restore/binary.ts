/**
 * Restoring a backup requires the k0s binary of the backup's version. If the backup is restored onto c1, and c1 is
 * still a controller of the old cluster, c1 must be stopped and reset first. The binary is copied to a temporary path
 * on c1 ("staged") beforehand, so that a failed download aborts the restore before any controller is stopped.
 */
import { stageBootstrapBinary } from "../files/stage-binary";
import { type HostContext, newProgress } from "../operation";
import { commandDeadline } from "../timing";

/**
 * An upgrade's staging path cannot be reused here, because resetting the host deletes a binary staged for an upgrade.
 */
function restoreStagingPath({ inputs }: HostContext): string {
    return `${inputs.k0s.installPath}.pulumi-mke-restore`;
}

export async function stageRestoreBinary(machine: HostContext, version: string): Promise<void> {
    const { inputs, target } = machine;
    if ((await target.k0sVersion(inputs.k0s.installPath, commandDeadline())) === version) return;
    // `stageBootstrapBinary` fetches k0s without needing a running cluster. Redirect its output to the staging path.
    const k0s = { ...inputs.k0s, installPath: restoreStagingPath(machine) };
    await stageBootstrapBinary({ ...machine, inputs: { ...inputs, k0s }, progress: newProgress() }, version);
}

/** Moves the staged binary into place after the reset. Does nothing if no binary of this version was staged. */
export async function installRestoreBinary(machine: HostContext, version: string): Promise<void> {
    const { inputs, target } = machine;
    if ((await target.k0sVersion(restoreStagingPath(machine), commandDeadline())) !== version) return;
    await target.moveFile(restoreStagingPath(machine), inputs.k0s.installPath, commandDeadline());
}
