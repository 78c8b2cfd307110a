import { onCancel } from "../basics/cancellation";
import { hasRunningOperations } from "../basics/engine";
import { prefixedLog } from "../basics/log";
import type { Run } from "./run";

const CANCELLED_MESSAGE = "Ctrl-C: nodes that have begun will finish or return to service, and no other node begins";
const NO_CANCEL_HOOK_WARNING =
    "in this runtime, one Ctrl-C does not stop nodes that are waiting for their turn. Press it twice";

/**
 * Makes Ctrl-C stop the operations that have not begun (safety.md 18). All operations of one Pulumi command share
 * `run`, and each checks `run.isCancelled` before it first changes its node.
 */
export function stopOnCancel(run: Run): void {
    const log = prefixedLog("pulumi-mke");
    const isHookInstalled = onCancel(() => {
        // The Pulumi engine also sends `Cancel` at a normal shutdown, so report Ctrl-C only while an operation is
        // running. "quiet" shows the message at every log level.
        if (hasRunningOperations() && !run.isCancelled) log.line(CANCELLED_MESSAGE, "quiet");
        run.isCancelled = true;
    });
    if (!isHookInstalled) log.warn(NO_CANCEL_HOOK_WARNING);
}
