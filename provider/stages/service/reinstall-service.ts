import { memberAt } from "../../model/addresses";
import { etcdElsewhere } from "../../decide/host/directories";
import { describeHealth } from "../../decide/plans/plan-common";
import { mayRestart } from "../../decide/plans/restart";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { Member } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import type { HostOperation } from "../operation";
import { requireUnchangedMembership } from "../checks/baseline";
import { restart, start } from "./install-service";
import { putContent } from "./file-content";
import type { PlannedContent, ReinstallPlan } from "./plan-reinstall";
import { milestone, nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const RESTARTING = "restarting k0s";

export function ownMember({ clusterFacts, peerAddress }: HostOperation): Member | undefined {
    return memberAt(clusterFacts.members, peerAddress);
}

/** Writes the changed k0s.yaml, which takes effect at the next start of k0s. */
export const writeConfigAgain = stage(
    "writing configuration",
    COMMAND_SECONDS,
    async (operation: HostOperation, config: PlannedContent, deadline: Deadline) => {
        await operation.held.assertHeld();
        await putContent(operation, config, deadline);
        return config.path;
    },
);

/**
 * Patches the flags in the service file, and keeps its token file, environment, drop-ins and enabled state. This avoids
 * `k0s install --force`, which deletes the file first, so that a lost connection could leave the host without a
 * service.
 */
export const rewriteService = milestone(
    "reinstalling k0s",
    COMMAND_SECONDS,
    async (operation: HostOperation, { unit }: ReinstallPlan, deadline: Deadline) => {
        const { target, kind, held } = operation;
        await held.assertHeld();
        if (unit !== undefined) await putContent(operation, unit, deadline);
        // Reload even if the file is unchanged: an interrupted run may have written it without reloading systemd.
        await target.service("reread", kind, deadline);
        return unit === undefined ? nothingToDo("up to date") : unit.path;
    },
);

/**
 * Restores the previous files and restarts k0s, so that the node is not left down, which matters most if it is the only
 * controller. A controller skips the lock check, because the API may be unavailable; the lock's Lease was extended
 * beforehand to cover this step.
 */
export const restorePreviousFiles = milestone(
    "restoring the old settings",
    ({ timeouts }) => timeouts.stop,
    async (operation: HostOperation, { rollbackFiles }: ReinstallPlan, deadline: Deadline) => {
        const { target, kind, held } = operation;
        if (kind === "worker") await held.assertHeld();
        for (const file of rollbackFiles) await putContent(operation, file, deadline);
        await target.service("reread", kind, deadline);
        await target.service("restart", kind, deadline);
    },
    { startsWithoutEngine: true },
);

/** Restarts k0s with the new settings, or enables and starts it if the service is stopped. */
export const restartReinstalled = milestone(
    "restarting k0s",
    ({ timeouts }) => timeouts.stop,
    async (
        operation: HostOperation,
        { stopped }: { readonly stopped: boolean },
        begun: () => void,
        deadline: Deadline,
    ) => {
        const { withoutApi } = await requireRestartable(operation);
        if (withoutApi) operation.log.warn("the Kubernetes API is unavailable until this controller has restarted");
        begun();
        await (stopped ? start(operation, deadline) : restart(operation, deadline));
    },
);

/**
 * Call immediately before the restart. For a controller, verifies that the lock is held, that etcd's members are
 * unchanged, and that all other members are healthy. The result states whether the restart interrupts the API.
 */
export async function requireRestartable(operation: HostOperation): Promise<{ readonly withoutApi: boolean }> {
    if (operation.kind === "worker") return { withoutApi: false };
    const { members } = await requireUnchangedMembership(operation, RESTARTING);
    const own = members.find(({ id }) => id === ownMember(operation)?.id);
    const restart = mayRestart(members, own);
    // Without its database k0s would start a new cluster with the same CA (safety.md 13).
    const { data } = operation.hostFacts;
    const why = data.etcdDatabase ? undefined : (etcdElsewhere(data) ?? "its etcd database is missing");
    if (restart.ok && why === undefined) return restart;
    throw new RefusedError({
        stage: RESTARTING,
        host: operation.target.address,
        what: why ?? (restart.ok ? "" : restart.why),
        output: members.map(describeHealth).join("\n"),
        ...(why === undefined
            ? {
                  advice: "k0s was not restarted. Repair the other controllers first, then run `pulumi up` again.",
                  topic: "quorum",
              }
            : {
                  advice: "k0s was not restarted: it could join as a new member or start a new cluster. Revert the change to its settings.",
                  topic: "broken-installation",
              }),
    });
}

/** False if restarting for a rollback could lose etcd's quorum, because this controller is up and another is not. */
export async function isRollbackQuorumSafe(operation: HostOperation, deadline: Deadline): Promise<boolean> {
    const { target, kind, inputs, cluster, clusterFacts } = operation;
    if (kind === "worker") return true;
    // With one or two members, there is no quorum without this controller, so any restart interrupts etcd anyway.
    if (clusterFacts.members.length <= 2) return true;
    const { status } = await target.probe({ dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath }, deadline);
    if (status.state !== "answers") return true;
    const { members } = await readCluster(cluster, {}, deadline);
    const own = members.find(({ id }) => id === ownMember(operation)?.id);
    return mayRestart(members, own).ok;
}
