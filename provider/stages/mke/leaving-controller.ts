/** Accounts for the work that MKE's own services do on a controller, before that controller stops or leaves. */
import { checkOrWarn } from "../../basics/best-effort";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { reasonOf, recover } from "../../basics/errors";
import { describeBackupLoss, reportsDefragmentation } from "../../decide/mke/mke-state";
import { ETCD_MAINTENANCE_PATH } from "../membership/etcd-maintenance";
import { hasMke, type HostOperation, type Operation } from "../operation";
import { action, loggedStage } from "../stage";
import { commandDeadline } from "../timing";

const STAGE = "waiting for MKE's defragmentation";

/**
 * A member does not respond while it is defragmented, so stopping another one would cost quorum. A controller that is
 * down already does not wait.
 */
export const waitForMkeDefragmentation = action(
    async (operation: HostOperation) => {
        const { kind, hostFacts, cluster } = operation;
        if (kind !== "controller" || !hasMke(operation) || hostFacts.status.state !== "responding") return;
        // If MKE's version cannot be read, the host is asked anyway.
        const reports = await checkOrWarn(
            operation.log,
            "MKE's version",
            cluster.kube.mke.config().then(reportsDefragmentation),
        );
        if (reports !== false && (await isDefragmenting(operation))) await waitUntilDefragmented(operation);
    },
    () => [],
);

const waitUntilDefragmented = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.addons,
    (operation: HostOperation, deadline: Deadline) =>
        waitFor({
            stage: STAGE,
            host: operation.inputs.host,
            deadline,
            interval: 5000,
            isReversible: operation.handover !== undefined,
            advice: `k0s was not stopped. Run again once \`${ETCD_MAINTENANCE_PATH} status\` reports no defragmentation.`,
            poll: async (): Promise<PollResult<string>> =>
                (await isDefragmenting(operation)) ? { pendingReason: "it is still running" } : { done: "finished" },
        }),
);

/** A broken maintenance service must not block its controller's replacement. The members' health is checked anyway. */
async function isDefragmenting({ target, log }: HostOperation): Promise<boolean> {
    return recover(target.assets.isDefragmenting(ETCD_MAINTENANCE_PATH, commandDeadline()), "any", (error) => {
        log.warn(`could not check whether MKE is defragmenting etcd: ${reasonOf(error)}`);
        return false;
    });
}

/** Warns of those that move-backups.ts cannot copy. */
export async function warnOfScheduledBackups({ cluster, inputs, log }: Operation, hasHost: boolean): Promise<void> {
    const { backupSchedule } =
        (await checkOrWarn(log, "whether this host holds MKE's backups", cluster.kube.mke.config())) ?? {};
    if (backupSchedule !== undefined && (!hasHost || backupSchedule.path === undefined))
        log.warn(describeBackupLoss(inputs.host, backupSchedule));
}
