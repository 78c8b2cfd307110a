import { prefixedLog } from "../basics/log";
import type { QueryInputs } from "../inputs/functions";
import type { BackupInputs } from "../model/inputs";
import { backUpToDirectory, describeArchive } from "../stages/membership/backup-archive";
import { type Caller, withClusterConnection } from "./way";

/** Backs up a cluster into a local directory. Returns a description of the archive, with its path and size. */
export function backUpCluster(
    inputs: QueryInputs,
    backup: BackupInputs & { readonly directory: string },
    caller: Caller,
): Promise<string> {
    return withClusterConnection(inputs, caller, async (cluster, deadline) => {
        const log = prefixedLog(caller.name, caller.onLogLine);
        const operation = { cluster, log, nodeName: cluster.helperFacts.nodeName, inputs: { backup } };
        const moment = { when: "before", change: "backup" } as const;
        return describeArchive(await backUpToDirectory(operation, moment, backup.directory, deadline));
    });
}
