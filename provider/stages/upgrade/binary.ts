/**
 * Replaces the k0s binary in an upgrade. The new binary is first "staged": placed next to the service's binary. The
 * "swap" then moves the staged binary into place, and keeps the old binary for a rollback.
 */
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { Upgrade, VersionChange } from "../../decide/upgrade/plan-upgrade";
import { type BinarySource, copyBinaryFrom, transferBinary } from "../files/stage-binary";
import { downloadRelease } from "../files/release-binary";
import type { HostOperation, HostContext } from "../operation";
import { stageValue, loggedStage, nothingToDo } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const STAGE = "staging the new k0s";

export function stagedBinaryPath(binary: string): string {
    return `${binary}.pulumi-mke-next`;
}

export function previousBinaryPath(binary: string): string {
    return `${binary}.pulumi-mke-previous`;
}

/**
 * Installs the target version next to the running binary, and returns its location so that other hosts can copy it.
 * This needs no lock, because no service uses that path.
 */
export const stageUpgradeBinary = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    async (machine: HostContext, { binary, to }: VersionChange, source: BinarySource, deadline: Deadline) => {
        const {
            target,
            inputs,
            hostFacts: { arch },
        } = machine;
        const stagedBinary = stagedBinaryPath(binary);
        const toBinarySource = (path: string): BinarySource => ({
            host: target,
            pathOf: () => path,
            version: to,
            arch,
        });
        for (const path of [stagedBinary, binary]) {
            if (await isDesiredBinary(machine, path, deadline))
                return stageValue(toBinarySource(path), nothingToDo(`${path} is already ${to}`));
        }
        const canCopy = source.version === to && source.arch === arch && inputs.k0s.sha256 === undefined;
        const origin = await transferBinary(machine, stagedBinary, deadline, () =>
            canCopy
                ? copyBinaryFrom(source, machine, stagedBinary, deadline)
                : downloadRelease(machine, to, stagedBinary, deadline),
        );
        const stagedVersion = await target.k0sVersion(stagedBinary, deadline);
        if (stagedVersion === to) return stageValue(toBinarySource(stagedBinary), `${to} ${origin}`);
        await target.removeFiles([stagedBinary], deadline);
        throw new RefusedError({
            stage: STAGE,
            host: target.address,
            what: `the new binary ${stagedVersion === undefined ? "does not run on this host" : `is k0s ${stagedVersion}`}, expected ${to}`,
            advice: "k0s was not restarted. Set `k0s.downloadUrl`, `k0s.localPath` or `k0s.ociArtifact` to a binary of `k0s.version`.",
            concern: "upgrade-refused",
        });
    },
);

async function isDesiredBinary(
    { target, inputs: { k0s } }: HostContext,
    path: string,
    deadline: Deadline,
): Promise<boolean> {
    if (k0s.sha256 !== undefined && (await target.sha256(path, deadline)) !== k0s.sha256) return false;
    return (await target.k0sVersion(path, deadline)) === k0s.version;
}

/** k0s keeps running during the swap, so a killed run never leaves a controller stopped. */
export const swapBinary = loggedStage(
    "replacing the k0s binary",
    COMMAND_SECONDS,
    async ({ target, heldLock }: HostOperation, { binary, to }: Upgrade, deadline: Deadline) => {
        const stagedBinary = stagedBinaryPath(binary);
        if ((await target.k0sVersion(stagedBinary, deadline)) === to) {
            await heldLock.assertHeld();
            await target.swapExecutable(binary, stagedBinary, previousBinaryPath(binary), deadline);
            return to;
        }
        if ((await target.k0sVersion(binary, deadline)) === to) return nothingToDo(`${binary} is already ${to}`);
        throw new RefusedError({
            stage: "replacing the k0s binary",
            host: target.address,
            what: `${stagedBinary} is no longer k0s ${to}`,
        });
    },
);

/**
 * Restores the previous binary if k0s still runs that version. Without this, an upgrade that was abandoned between the
 * swap and the restart would take effect at the next reboot.
 */
export async function restoreRunningBinary(machine: HostContext, deadline: Deadline): Promise<void> {
    const { target, inputs } = machine;
    const binary = serviceBinaryPath(machine);
    const previousVersion = await target.k0sVersion(previousBinaryPath(binary), deadline);
    if (previousVersion === undefined || previousVersion === (await target.k0sVersion(binary, deadline))) return;
    const { status } = await target.probe({ dataDir: inputs.dataDir, k0sPath: binary }, deadline);
    if (status.state === "responding" && status.version === previousVersion)
        await target.moveFile(previousBinaryPath(binary), binary, deadline);
}

export async function removeUpgradeFiles(machine: HostContext, deadline: Deadline): Promise<void> {
    const binary = serviceBinaryPath(machine);
    await machine.target.removeFiles([stagedBinaryPath(binary), previousBinaryPath(binary)], deadline);
}

export function serviceBinaryPath({ hostFacts, inputs, kind }: HostContext): string {
    return hostFacts.units[kind]?.args[0] ?? inputs.k0s.installPath;
}
