import type { Archive } from "../../adapters/backup/archive";
import type { HostOpener } from "../../cluster/shared-controller";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { MkeError, reasonOf } from "../../basics/errors";
import { silentLog } from "../../basics/log";
import { type ClusterConnection, connectCluster } from "../../cluster/helper";
import type { RestorePlan } from "../../decide/plans/plan-restore";
import type { InstallContext } from "../operation";

export const CONTROLLER_LOG_ADVICE = "Check `journalctl -u k0scontroller` on the host, then run the command again.";

/** The context for the stages that restore a backup on one controller. */
export interface RestoreContext extends InstallContext {
    readonly archive: Archive;
    readonly plan: RestorePlan;
    readonly openHost: HostOpener;
}

/** Repeats an idempotent action on the restored cluster until it is done. The API may be unavailable at any point. */
export function pollRestoredCluster<T>(
    { inputs, archive, openHost }: RestoreContext,
    { stage, advice, deadline }: { readonly stage: string; readonly advice: string; readonly deadline: Deadline },
    action: (cluster: ClusterConnection) => Promise<PollResult<T>>,
): Promise<T> {
    const { host, connection, dataDir, k0s } = inputs;
    const { clusterId, caFingerprint } = archive.facts;
    const request = {
        candidates: [{ host, connection }],
        // Exclude no host from the candidates: the connection goes through the restored controller itself.
        target: undefined,
        expectedCluster: { clusterId, caFingerprint },
        openHost,
        log: silentLog,
        dataDir,
        k0sPath: k0s.installPath,
    };
    const poll = async (): Promise<PollResult<T>> => {
        try {
            const cluster = await connectCluster(request, deadline);
            return await action(cluster).finally(() => cluster.close());
        } catch (error) {
            if (error instanceof MkeError) return { pendingReason: error.details.output || reasonOf(error) };
            throw error;
        }
    };
    return waitFor({ stage, host, deadline, poll, maxInterval: 2000, advice });
}
