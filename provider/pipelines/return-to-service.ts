/** Undoes what takes a node out of service: for a failed drain or removal, a revert, an adoption and the end of a turn. */
import { MkeError, reasonOf } from "../basics/errors";
import { hasWorkingKubelet } from "../decide/state/readiness";
import { runAfterStart } from "../stages/hooks";
import { liftOwnCordon } from "../stages/node/drain-node";
import type { Machine, Operation } from "../stages/operation";
import { on, pipeline, type Steps } from "./pipeline";
import { CORDON_ANNOTATION } from "../decide/host/names";

export interface Absence {
    /** The host, if `hooks.beforeStop` may have run on it. */
    readonly stopped: Machine | undefined;
    /** The Node may have the cordon or the taint of a drain. */
    readonly isDrained: boolean;
    /** Clears the record of the absence. It comes last, so that a killed run repeats the rest. */
    readonly clearRecord?: Steps<Operation>;
}

export const returnToService = pipeline((_: Operation, { stopped, isDrained, clearRecord }: Absence) => [
    on(stopped, runAfterStart),
    isDrained && liftOwnCordon,
    clearRecord,
]);

/** Returns the error, with what has become of the node. */
export async function returnAfterFailure(operation: Operation, error: unknown, absence: Absence): Promise<unknown> {
    if (!(error instanceof MkeError)) return error;
    const { cluster, held, nodeName, log } = operation;
    try {
        await held.prove();
        const node = absence.isDrained ? await cluster.kube.node(nodeName) : undefined;
        if (node !== undefined && !hasWorkingKubelet(node)) {
            await returnToService(operation, { stopped: absence.stopped, isDrained: false });
            return error.advising(`Node ${nodeName} stays cordoned, because it is NotReady.`);
        }
        // Its pods may be down, so the uncordon must not depend on the hook.
        await returnToService(operation, { stopped: undefined, isDrained: node !== undefined });
        await returnToService(operation, { ...absence, isDrained: false });
        if (node?.unschedulable !== true) return error;
        const isOurs = CORDON_ANNOTATION in node.annotations;
        const fate = isOurs
            ? "is schedulable again, because the operation stopped there"
            : "stays cordoned, because another client cordoned it";
        return error.advising(`Node ${nodeName} ${fate}.`);
    } catch (reason) {
        log.warn(`${nodeName} could not be returned to service: ${reasonOf(reason)}`);
        return error.advising(`${nodeName} may still be cordoned or out of its load balancer.`);
    }
}
