/**
 * An operation that drains a node can fail because the evicted workloads do not become ready again, or would lose local
 * data. The user can waive these checks in two ways:
 * - List the node in the environment variable `PULUMI_MKE_ACCEPT_DEGRADED`.
 * - For a delete, set `drain.onFailure: "continue"` in the program. "continue" is also the default, but only an
 *   explicit setting waives the checks.
 */
import { acceptDegradedCommand } from "../../model/health";
import { isHealthWaived } from "../node/node-host";
import type { Operation } from "../operation";

export function isRecoveryWaived(operation: Operation): boolean {
    // `handover` is set only for a delete. `isHealthWaived` checks the nodes listed in the environment variable.
    return operation.handover?.continuesOnFailure === true || isHealthWaived(operation);
}

/**
 * The command that waives the checks for the nodes in `names`, to suggest in an error. The command repeats the nodes
 * that `PULUMI_MKE_ACCEPT_DEGRADED` already lists, so that their checks stay waived.
 */
export function overrideCommand(
    { acceptedDegradedNodes = [], nodeName }: Operation,
    names: readonly string[] = [nodeName],
): string {
    return acceptDegradedCommand([...acceptedDegradedNodes, ...names]);
}

export function recoveryAdvice(operation: Operation): string {
    // If the program declares neither the node nor its component any more, the user has nowhere to set `drain.timeout`.
    const timeoutHint =
        operation.handover?.isStillDeclared === false ? "" : ", or raise `drain.timeout` if they only need longer";
    return `Fix these pods${timeoutHint}. To continue without them, run ${overrideCommand(operation)}.`;
}
