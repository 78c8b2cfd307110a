/** How a user permits an operation although it harms an application. */
import { acceptCommand } from "../../model/health";
import { isAccepted } from "../node/node-host";
import type { Operation } from "../operation";

export function isWaived(operation: Operation): boolean {
    return operation.handover?.continuesOnFailure === true || isAccepted(operation);
}

/** Repeats the names that this run already accepts, so that following the advice never withdraws a permission. */
export function overrideCommand({ accepted = [], nodeName }: Operation, names: readonly string[] = [nodeName]): string {
    return acceptCommand([...accepted, ...names]);
}

export function recoveryAdvice(operation: Operation): string {
    const wait =
        operation.handover?.isConfigurable === false ? "" : ", or raise `drain.timeout` if they only need longer";
    return `Fix these pods${wait}. To continue without them, run ${overrideCommand(operation)}.`;
}
