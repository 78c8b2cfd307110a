/**
 * When restoring onto a surviving controller, copies the k0s binary of the backup's version to that host before any
 * controller is stopped.
 */
import { stageBootstrapBinary } from "../files/stage-binary";
import { type HostContext, newProgress } from "../operation";
import { commandDeadline } from "../timing";

/** Differs from the staging path of an upgrade, because resetting the host deletes the binary at that path. */
function restoreStagingPath({ inputs }: HostContext): string {
    return `${inputs.k0s.installPath}.pulumi-mke-restore`;
}

export async function stageRestoreBinary(machine: HostContext, version: string): Promise<void> {
    const { inputs, target } = machine;
    if ((await target.k0sVersion(inputs.k0s.installPath, commandDeadline())) === version) return;
    const k0s = { ...inputs.k0s, installPath: restoreStagingPath(machine) };
    await stageBootstrapBinary({ ...machine, inputs: { ...inputs, k0s }, progress: newProgress() }, version);
}

export async function installRestoreBinary(machine: HostContext, version: string): Promise<void> {
    const { inputs, target } = machine;
    if ((await target.k0sVersion(restoreStagingPath(machine), commandDeadline())) !== version) return;
    await target.moveFile(restoreStagingPath(machine), inputs.k0s.installPath, commandDeadline());
}
