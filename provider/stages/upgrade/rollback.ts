import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { refuseRollback, type Rollback } from "../../decide/upgrade/plan-rollback";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import type { UpgradeOrigin } from "../../model/host";
import { type HostContext, type HostOperation, type InstallContext, runsWorkloads } from "../operation";
import { stage } from "../stage";
import { previousBinaryPath } from "./binary";

const STAGE = "rolling back the upgrade";

/**
 * Reads the checksums that later show whether a rollback is safe. k0s extracts each executable into `<data-dir>/bin`
 * before running it (`StageExecutable` in its source). If etcd and the other executables that write persistent data are
 * unchanged, the new version has not touched that data.
 */
export async function readPreUpgradeState(
    operation: HostOperation,
    version: string,
    deadline: Deadline,
): Promise<UpgradeOrigin> {
    const { kind, target, inputs } = operation;
    const names = [
        ...(kind === "controller" ? ["etcd", "kube-apiserver"] : []),
        ...(runsWorkloads(operation) ? ["kubelet", "containerd"] : []),
    ];
    const executables: Record<string, string> = {};
    for (const name of names) {
        const path = `${inputs.dataDir}/bin/${name}`;
        const checksum = await target.sha256(path, deadline);
        if (checksum !== undefined) executables[path] = checksum;
        // With another container runtime, k0s extracts no containerd.
        else if (name !== "containerd") return { version };
    }
    return { version, executables };
}

/**
 * A rollback across minor versions is safe only if the new version never ran. This checks that condition both before
 * and after stopping k0s, because the service manager keeps restarting a failed k0s, which could come up between the
 * first check and the stop. Leaves k0s stopped if both checks pass.
 */
export const verifyAndStopForRollback = stage(
    "checking that the rollback is safe",
    ({ timeouts }) => timeouts.stop,
    async (operation: InstallContext, rollback: Rollback, deadline: Deadline) => {
        const { target, kind, heldLock } = operation;
        await requireOldBinary(operation, rollback, deadline);
        if (rollback.expectedChecksums === undefined) return "the minor version is the same";
        await requireUnchangedExecutables(operation, rollback, deadline);
        await heldLock.assertHeld();
        await target.service("stop", kind, deadline);
        await requireUnchangedExecutables(operation, rollback, deadline).catch(async (error: unknown) => {
            await target.service("start", kind, deadline);
            throw error;
        });
        return `k0s ${rollback.from} never started`;
    },
);

async function requireOldBinary(
    { target }: HostContext,
    { binary, from, to }: Rollback,
    deadline: Deadline,
): Promise<void> {
    for (const path of [previousBinaryPath(binary), binary])
        if ((await target.k0sVersion(path, deadline)) === to) return;
    throw new RefusedError({
        stage: STAGE,
        host: target.address,
        what: `${previousBinaryPath(binary)} is no longer k0s ${to}`,
        advice: `Put that version there, or fix the cause of the failure and set \`k0s.version\` to ${from} again. Then run \`pulumi up\`.`,
        topic: "upgrade-failed",
    });
}

async function requireUnchangedExecutables(
    { target }: HostContext,
    rollback: Rollback,
    deadline: Deadline,
): Promise<void> {
    for (const [path, checksum] of Object.entries(rollback.expectedChecksums ?? {})) {
        if ((await target.sha256(path, deadline)) === checksum) continue;
        const { what, advice, topic } = refuseRollback(rollback, `k0s ${rollback.from} may have run ${path}`);
        throw new RefusedError({ stage: STAGE, host: target.address, what, advice, topic });
    }
}

export const rollBackBinary = stage(
    "restoring the previous k0s binary",
    ({ timeouts }) => timeouts.stop,
    async ({ target, heldLock }: InstallContext, { binary, to }: VersionChange, deadline: Deadline) => {
        await heldLock.assertHeld();
        if ((await target.k0sVersion(binary, deadline)) !== to)
            await target.moveFile(previousBinaryPath(binary), binary, deadline);
        return to;
    },
    { runsAfterEngineExit: true },
);
