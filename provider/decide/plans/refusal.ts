import { type Diagnosis, RefusedError, nothingChangedNote } from "../../basics/errors";
import type { Topic } from "../../basics/topics";
import { omitUndefined } from "../../basics/omit-undefined";

/** A decision to reject an operation. `toRefusedError` converts it to the error that the caller throws. */
export interface Refusal extends Diagnosis {
    readonly kind: "refuse";
    /** The state may be transient, so recheck for a limited time before failing. */
    readonly shouldRecheck: boolean;
    /** The maximum seconds to recheck; default 30. */
    readonly recheckSeconds?: number;
    /** No concurrent operation can resolve the cause, such as a configured limit or a repair that is not automatic. */
    readonly isDefinitive?: true;
    /** Other operations of this run may resolve the cause, so they go first. */
    readonly mayResolveInRun?: true;
    /** An earlier run was interrupted on this node, so "nothing was changed" applies only to this run. */
    readonly begun?: boolean;
    /** The advice already states whether anything was changed. */
    readonly adviceStatesEffect?: true;
}

export function refuse(what: string, evidence: readonly string[], topic?: Topic, shouldRecheck = false): Refusal {
    return { kind: "refuse", what, evidence, shouldRecheck, ...omitUndefined({ topic }) };
}

export function isRefusal(plan: { readonly kind: string }): plan is Refusal {
    return plan.kind === "refuse";
}

/**
 * Advice for a controller that must be removed after other nodes. Pulumi starts deletes in arbitrary order and at most
 * `--parallel` at once, so those nodes may be queued behind the controller that is waiting for them.
 */
export const DELETE_ORDER_ADVICE =
    "If this run also removes those nodes, their removal had not started yet: run again, and raise " +
    "`--parallel` if you set it. Nodes that depend on this resource (`dependsOn`) are always removed first.";

export function toRefusedError(refusal: Refusal, host: string): RefusedError {
    const {
        stage = "planning the operation",
        what,
        evidence,
        topic,
        advice,
        begun = false,
        adviceStatesEffect,
    } = refusal;
    const effect = adviceStatesEffect === true ? undefined : nothingChangedNote(begun);
    return new RefusedError({ stage, host, what, output: evidence.join("\n"), advice: [effect, advice], topic });
}
