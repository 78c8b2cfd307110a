import { prefixedLog } from "../basics/log";
import type { QueryInputs } from "../inputs/query-inputs";
import type { BackupInputs } from "../model/inputs";
import { backUpToDirectory, describeArchive } from "../stages/membership/backup-archive";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";

/** Backs up a cluster into a local directory. Returns a description of the archive, with its path and size. */
export function backUpCluster(
    inputs: QueryInputs,
    backup: BackupInputs & { readonly directory: string },
    caller: CallerOptions,
): Promise<string> {
    return withClusterConnection(inputs, caller, async (cluster, deadline) => {
        const log = prefixedLog(caller.name, caller.onLogLine);
        // `helperControllerFacts` describes the controller through which the cluster is accessed.
        const operation = { cluster, log, nodeName: cluster.helperControllerFacts.nodeName, inputs: { backup } };
        // Automatic backups are taken before or after a change, such as an upgrade. `change: "backup"` means that the
        // user requested the backup instead. Here, `when` affects only the archive's name.
        const backupTrigger = { when: "before", change: "backup" } as const;
        return describeArchive(await backUpToDirectory(operation, backupTrigger, backup.directory, deadline));
    });
}
