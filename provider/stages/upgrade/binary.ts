import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { Upgrade, VersionChange } from "../../decide/plans/plan-upgrade";
import { type BinarySource, copyFrom, putBinary } from "../files/stage-binary";
import { downloadRelease } from "../files/release-binary";
import type { HostOperation, Machine } from "../operation";
import { answer, milestone, nothingToDo } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const STAGE = "staging the new k0s";

export function stagedPath(binary: string): string {
    return `${binary}.pulumi-mke-next`;
}

export function previousPath(binary: string): string {
    return `${binary}.pulumi-mke-previous`;
}

/**
 * Installs the target version next to the running binary, and returns its location so that other hosts can copy it.
 * This needs no lock, because no service uses that path.
 */
export const stageUpgrade = milestone(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    async (machine: Machine, { binary, to }: VersionChange, source: BinarySource, deadline: Deadline) => {
        const {
            target,
            inputs,
            hostFacts: { arch },
        } = machine;
        const staged = stagedPath(binary);
        const at = (path: string): BinarySource => ({ host: target, path, version: to, arch });
        for (const path of [staged, binary]) {
            if (await isWantedBinary(machine, path, deadline))
                return answer(at(path), nothingToDo(`${path} is already ${to}`));
        }
        const canCopy = source.version === to && source.arch === arch && inputs.k0s.sha256 === undefined;
        const origin = await putBinary(machine, staged, deadline, () =>
            canCopy ? copyFrom(source, machine, staged, deadline) : downloadRelease(machine, to, staged, deadline),
        );
        const found = await target.k0sVersion(staged, deadline);
        if (found === to) return answer(at(staged), `${to} ${origin}`);
        await target.removeFiles([staged], deadline);
        throw new RefusedError({
            stage: STAGE,
            host: target.address,
            what: `the new binary ${found === undefined ? "does not run on this host" : `is k0s ${found}`}, expected ${to}`,
            advice: "k0s was not restarted. Set `k0s.downloadUrl`, `k0s.localPath` or `k0s.ociArtifact` to a binary of `k0s.version`.",
            topic: "upgrade-refused",
        });
    },
);

async function isWantedBinary(
    { target, inputs: { k0s } }: Machine,
    path: string,
    deadline: Deadline,
): Promise<boolean> {
    if (k0s.sha256 !== undefined && (await target.sha256(path, deadline)) !== k0s.sha256) return false;
    return (await target.k0sVersion(path, deadline)) === k0s.version;
}

/** k0s keeps running during the swap, so a killed run never leaves a controller stopped. */
export const swapBinary = milestone(
    "replacing the k0s binary",
    COMMAND_SECONDS,
    async ({ target, held }: HostOperation, { binary, to }: Upgrade, deadline: Deadline) => {
        const staged = stagedPath(binary);
        if ((await target.k0sVersion(staged, deadline)) === to) {
            await held.assertHeld();
            await target.swapExecutable(binary, staged, previousPath(binary), deadline);
            return to;
        }
        if ((await target.k0sVersion(binary, deadline)) === to) return nothingToDo(`${binary} is already ${to}`);
        throw new RefusedError({
            stage: "replacing the k0s binary",
            host: target.address,
            what: `${staged} is no longer k0s ${to}`,
        });
    },
);

/**
 * Restores the previous binary if k0s still runs that version. Without this, an upgrade that was abandoned between the
 * swap and the restart would take effect at the next reboot.
 */
export async function restoreRunningBinary(machine: Machine, deadline: Deadline): Promise<void> {
    const { target, inputs } = machine;
    const binary = binaryOf(machine);
    const previous = await target.k0sVersion(previousPath(binary), deadline);
    if (previous === undefined || previous === (await target.k0sVersion(binary, deadline))) return;
    const { status } = await target.probe({ dataDir: inputs.dataDir, k0sPath: binary }, deadline);
    if (status.state === "answers" && status.version === previous)
        await target.moveFile(previousPath(binary), binary, deadline);
}

export async function removeUpgradeFiles(machine: Machine, deadline: Deadline): Promise<void> {
    const binary = binaryOf(machine);
    await machine.target.removeFiles([stagedPath(binary), previousPath(binary)], deadline);
}

export function binaryOf({ hostFacts, inputs, kind }: Machine): string {
    return hostFacts.units[kind]?.args[0] ?? inputs.k0s.installPath;
}
