/**
 * The overrides that let an operation continue although workloads do not recover: an explicit `drain.onFailure:
 * "continue"`, or naming the node in `PULUMI_MKE_ACCEPT_DEGRADED`.
 */
import { acceptCommand } from "../../model/health";
import { isAccepted } from "../node/node-host";
import type { Operation } from "../operation";

export function isWaived(operation: Operation): boolean {
    return operation.handover?.continuesOnFailure === true || isAccepted(operation);
}

/**
 * The command to suggest in an error. It repeats the nodes that `PULUMI_MKE_ACCEPT_DEGRADED` already lists, so that
 * running it does not drop their override.
 */
export function overrideCommand({ accepted = [], nodeName }: Operation, names: readonly string[] = [nodeName]): string {
    return acceptCommand([...accepted, ...names]);
}

export function recoveryAdvice(operation: Operation): string {
    const wait =
        operation.handover?.isConfigurable === false ? "" : ", or raise `drain.timeout` if they only need longer";
    return `Fix these pods${wait}. To continue without them, run ${overrideCommand(operation)}.`;
}
