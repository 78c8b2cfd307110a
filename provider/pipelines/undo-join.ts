import type { Undo } from "../decide/plans/plan";
import { removeUnstarted } from "../stages/membership/leave-etcd";
import { proveLock } from "../stages/prove-lock";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import type { HostOperation } from "../stages/operation";

/** Takes back what our own interrupted join left, so that the join starts from nothing (safety.md 11). */
export async function undoJoin(operation: HostOperation, undo: Undo): Promise<void> {
    const { member } = undo;
    if (undo.resetHost) {
        await requireResettable(operation);
        await stopService(operation);
    }
    if (member !== undefined) await removeUnstarted(operation, member);
    if (!undo.resetHost) return;
    await operation.held.prove();
    await resetHost(operation);
    await proveLock(operation);
    await cleanFolders(operation);
}
