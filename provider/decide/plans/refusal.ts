import { type Classification, classify, type Concern } from "../../basics/concerns";
import { adviceText, type Diagnosis, type ErrorDetails, nothingChangedNote, RefusedError } from "../../basics/errors";
import type { NodeObject } from "../../model/cluster";
import type { Drift } from "../../model/drift";

/**
 * What a planning function returns instead of a plan if the operation must not proceed, for example because etcd would
 * lose quorum. A refusal is a value, so that the caller can retry or only report it. To fail the operation, the caller
 * throws the result of `toRefusedError`.
 */
export interface Refusal extends Diagnosis, Pick<ErrorDetails, "matrixCell"> {
    readonly kind: "refuse";
    /**
     * The cause may pass by itself, as when k0s is still starting. The caller plans again for a while before failing.
     */
    readonly shouldRecheck: boolean;
    /** The maximum seconds to recheck; default 30. */
    readonly recheckSeconds?: number;
    /** Waiting for concurrent operations cannot help. For example, the join would exceed `maxControllers`. */
    readonly failsWithoutWaiting?: true;
    /**
     * Other operations of this Pulumi run may remove the cause, so the caller waits for them and plans again. For
     * example, a controller cannot leave while a worker depends on it, but the run may delete that worker too.
     */
    readonly mayResolveInRun?: true;
    /** The cause is on the node's own host or in its inputs, so no change to another node can remove it. */
    readonly isLocal?: boolean;
    /** The workers that would lose the API with this controller. Redirecting them removes the cause. */
    readonly strandedWorkers?: readonly NodeObject[];
    /** Repairing this drift needs more than `diff` has announced. The update stores it and is deferred; it does not fail. */
    readonly unannounced?: readonly Drift[];
    /** The node is already partly changed, e.g. by an interrupted run, so the error must not imply otherwise. */
    readonly begun?: boolean;
    /** `advice` already says whether anything was changed, so the error omits the standard note about that. */
    readonly adviceStatesEffect?: true;
    /** The upgrade or the maintenance itself is refused, as opposed to the rest of the update. */
    readonly refusesTurn?: true;
    /** See `ErrorDetails.followsFailure`. */
    readonly followsFailure?: true;
}

/** The stage of an operation that is stopped before it has started. */
export const WAITING_STAGE = "waiting for its turn";

/** The refusal of an operation that only waited for one that has failed. `what` names that operation. */
export function refuseAfterOtherFailure(what: string): Refusal {
    return {
        ...refuse(what, []),
        stage: WAITING_STAGE,
        failsWithoutWaiting: true,
        adviceStatesEffect: true,
        followsFailure: true,
    };
}

/** `what` states the problem, `evidence` lists supporting details, and `about` is a concern or a runbook section. */
export function refuse(
    what: string,
    evidence: readonly string[],
    about?: Concern | Classification,
    shouldRecheck = false,
): Refusal {
    return { kind: "refuse", what, evidence, shouldRecheck, ...classify(about) };
}

export function isRefusal(plan: { readonly kind: string }): plan is Refusal {
    return plan.kind === "refuse";
}

/**
 * Advice for a controller that must be removed after other nodes. Pulumi starts deletes in arbitrary order and at most
 * `--parallel` at once, so those nodes may be queued behind the controller that is waiting for them.
 */
export const DELETE_ORDER_ADVICE = adviceText([
    "If this run also removes those nodes, their removal had not started yet: run again, and raise " +
        "`--parallel` if you set it.",
    "Nodes that depend on this resource (`dependsOn`) are always removed first.",
]);

export function toRefusedError(refusal: Refusal, host: string | undefined, kind?: RefusedError["kind"]): RefusedError {
    const {
        stage = "planning the operation",
        what,
        evidence,
        advice,
        begun = false,
        adviceStatesEffect,
        matrixCell,
        followsFailure,
    } = refusal;
    const effect = adviceStatesEffect === true ? undefined : nothingChangedNote(begun);
    return new RefusedError(
        { stage, host, what, evidence, advice: [effect, advice], ...classify(refusal), matrixCell, followsFailure },
        kind,
    );
}
