/**
 * The overrides that let an operation continue although workloads do not recover: an explicit `drain.onFailure:
 * "continue"`, or naming the node in `PULUMI_MKE_ACCEPT_DEGRADED`.
 */
import { acceptDegradedCommand } from "../../model/health";
import { isHealthWaived } from "../node/node-host";
import type { Operation } from "../operation";

export function isRecoveryWaived(operation: Operation): boolean {
    return operation.handover?.continuesOnFailure === true || isHealthWaived(operation);
}

/**
 * The command to suggest in an error. It repeats the nodes that `PULUMI_MKE_ACCEPT_DEGRADED` already lists, so that
 * running it does not drop their override.
 */
export function overrideCommand(
    { acceptedDegradedNodes = [], nodeName }: Operation,
    names: readonly string[] = [nodeName],
): string {
    return acceptDegradedCommand([...acceptedDegradedNodes, ...names]);
}

export function recoveryAdvice(operation: Operation): string {
    const timeoutHint =
        operation.handover?.isStillDeclared === false ? "" : ", or raise `drain.timeout` if they only need longer";
    return `Fix these pods${timeoutHint}. To continue without them, run ${overrideCommand(operation)}.`;
}
