import type { Archive } from "../../adapters/backup/archive";
import type { HostOpener } from "../../cluster/shared-controller";
import { type PollResult, waitFor, type WaitOptions } from "../../basics/deadline";
import { reasonOf, recover } from "../../basics/errors";
import type { ClusterConnection } from "../../cluster/helper";
import type { RestorePlan } from "../../decide/backups/plan-restore";
import type { InstallContext } from "../operation";
import { withCluster } from "../../cluster/with-cluster";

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
    { stage, deadline, advice = CONTROLLER_LOG_ADVICE }: Pick<WaitOptions<T>, "stage" | "deadline" | "advice">,
    action: (cluster: ClusterConnection) => Promise<PollResult<T>>,
): Promise<T> {
    const { host, connection, dataDir, k0s } = inputs;
    const { clusterId, caFingerprint } = archive.facts;
    // The connection goes through the restored controller itself.
    const controller = { candidates: [{ host, connection }], dataDir, k0sPath: k0s.installPath };
    const request = { ...controller, expectedCluster: { clusterId, caFingerprint }, openHost };
    const poll = (): Promise<PollResult<T>> =>
        recover(withCluster(request, deadline, action), "any", (error) => ({
            pendingReason: error.evidence || reasonOf(error),
        }));
    return waitFor({ stage, host, deadline, poll, maxInterval: 2000, advice });
}
