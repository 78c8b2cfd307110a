import type { Deadline } from "../basics/deadline";
import { prefixedLog } from "../basics/log";
import { findNewestSurvivor, type SurvivorConnection } from "../cluster/survivor";
import type { QueryInputs } from "../inputs/query-inputs";
import type { BackupInputs } from "../model/inputs";
import { backUpToDirectory, describeArchive } from "../stages/membership/backup-archive";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";

/**
 * Backs up a cluster into a local directory, even without quorum. Returns a description of the archive, with its path
 * and size.
 */
export function backUpCluster(
    inputs: QueryInputs,
    backup: BackupInputs & { readonly directory: string },
    caller: CallerOptions,
): Promise<string> {
    const backUp = async (
        cluster: SurvivorConnection,
        change: "backup" | "backup-no-quorum",
        deadline: Deadline,
    ): Promise<string> => {
        const log = prefixedLog(caller.name, caller.onLogLine);
        // `helperControllerFacts` describes the controller through which the cluster is accessed.
        const operation = { cluster, log, nodeName: cluster.helperControllerFacts.nodeName, inputs: { backup } };
        // Automatic backups are taken before or after a change, such as an upgrade. Here, the trigger affects only the
        // archive's name.
        const trigger = { when: "before", change } as const;
        return describeArchive(await backUpToDirectory(operation, trigger, backup.directory, deadline));
    };
    return withClusterConnection(
        inputs,
        caller,
        (cluster, deadline) => backUp(cluster, "backup", deadline),
        async (error, request, deadline) => {
            const survivor = await findNewestSurvivor(request, deadline);
            if (survivor === undefined) throw error;
            return backUp(survivor, "backup-no-quorum", deadline);
        },
    );
}
