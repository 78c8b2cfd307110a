/**
 * Decides when an operation on a node starts over. An operation runs in "rounds" (attempts). Each round connects to the
 * cluster through an existing controller, the "helper", then makes a plan and applies it. Pulumi runs operations in
 * parallel, so the cluster can change during a round. For example, w1 is about to join through the helper c1 when the
 * same run removes c1. The operation on w1 then starts a new round through c2.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isFailure, isTransient, MAY_PASS, type MkeError, OUTAGE, reasonOf, RefusedError } from "../../basics/errors";
import { OutageWait } from "../../basics/retry";
import { type RetryScope } from "../../basics/retry-scope";
import type { Refusal } from "../../decide/plans/refusal";
import type { DeadNode, ManagedNode, SessionPurpose } from "./session";
import { PROBE_STAGE } from "./target";

interface RetryPolicy {
    /** Separate limits for operations that modify the node (`change`) and for read-only operations (`read`). */
    readonly maxRetries: Readonly<Record<SessionPurpose, number>>;
    /** Formats the line that is logged before a retry. */
    readonly message?: (reason: string) => string;
}

const ONCE = { change: 1, read: 1 };
/** Unlimited retries, for waiting on other operations of this process. Those operations have their own deadlines. */
const UNLIMITED = { change: Infinity, read: Infinity };

const helperRetryMessage = (reason: string): string => `looking for a controller again: ${reason}`;

/** The reasons to start another round, and how often each is allowed. */
const RETRY_POLICIES = {
    /** A transient error. The limit is the time that the run waits for this cluster (basics/retry-window.ts). */
    outage: { maxRetries: UNLIMITED },
    /** The helper turned out to be the node itself, under another address. */
    "helper-is-target": { maxRetries: ONCE },
    /** The helper stopped responding. This can happen several times while a change is queued behind other nodes. */
    "helper-lost": { maxRetries: { change: 3, read: 1 }, message: helperRetryMessage },
    /** This run has removed the helper, or tried to. */
    "helper-removed": { maxRetries: UNLIMITED, message: helperRetryMessage },
    /** No controller is usable, and this run is still removing some of them. */
    "helpers-leaving": { maxRetries: UNLIMITED },
    /** The only possible helper is still joining or starting, or Pulumi has yet to pass its address. 24 retries allow it about two minutes. */
    "helper-joins": { maxRetries: { change: 24, read: 1 }, message: helperRetryMessage },
    /**
     * The helper's k0s is too new for the joining node, or was upgraded during the round. No limit is needed, because
     * each controller is skipped at most once.
     */
    "helper-newer": { maxRetries: UNLIMITED },
    /** This run removes the helper, which the worker would keep as its API server. Also skipped at most once. */
    "helper-departs": { maxRetries: UNLIMITED },
    /** The helper's own join has failed in an earlier run. Also skipped at most once. */
    "helper-unfinished": { maxRetries: UNLIMITED },
    /** The helper's API server has rejected a write. Also skipped at most once. */
    "helper-rejects": { maxRetries: UNLIMITED, message: helperRetryMessage },
    /** The controller's delete has pointed the workers that used it at another controller. */
    "workers-redirected": { maxRetries: ONCE },
    /**
     * A controller rejected the SSH credentials from the Pulumi state, so try the program's current credentials. This
     * happens if one edit both drops a controller and rotates the SSH key: a delete receives only the stored inputs.
     */
    "stored-login": { maxRetries: ONCE },
    /** No helper was available, so the round started k0s on the node itself, which is the only controller. */
    "started-alone": { maxRetries: ONCE },
    /** cloud-init or `hooks.beforeAdd` has changed a host that is about to join. */
    "host-changed": { maxRetries: { change: 2, read: 0 }, message: (reason) => `planning again: ${reason}` },
    /** Before taking the node's lock, the round found that other operations of this run must finish first. */
    "others-first": { maxRetries: UNLIMITED },
    /** After taking the lock, the round refused the operation for a cause that other operations may still remove. */
    "others-changed": {
        maxRetries: UNLIMITED,
        message: () => "planning again, because this run has changed the cluster's workers",
    },
} satisfies Record<string, RetryPolicy>;

export interface RetryRequest {
    readonly retryReason: keyof typeof RETRY_POLICIES;
    /** The helper address that turned out to belong to the node itself. Retries are counted per address. */
    readonly ownAddress?: string;
    /** Runs before the next round, without a lock or a connection. It may return the reason to log. */
    readonly beforeRetry?: () => Promise<MkeError | undefined>;
    /** Thrown once the retries are used up. Without an error, `maxRetries` is not enforced. */
    readonly error?: MkeError;
}

/** Milliseconds between attempts to connect to a controller that is joining or starting. */
const JOIN_RETRY_MS = 5_000;

/** The "helper-joins" request. `afterPause` may wait longer without using up retries. */
export function retryOnceHelperRuns(error: MkeError, afterPause?: () => Promise<undefined>): RetryRequest {
    return { retryReason: "helper-joins", error, beforeRetry: () => sleep(JOIN_RETRY_MS, undefined).then(afterPause) };
}

export interface RefusedOutcome {
    readonly refused: Refusal;
    /** The only cause is a controller that may be restarting. */
    readonly isTransient?: boolean;
}

/** The outcome of a round: a result, a refusal, a retry, or dead nodes to remove before the next round. */
export type RoundOutcome<T> =
    { readonly done: T } | RefusedOutcome | RetryRequest | { readonly blockingDeadNodes: readonly DeadNode[] };

/** Counts the retries of one operation. */
export class RetryTracker {
    /** Helper addresses that turned out to belong to the node itself. */
    readonly ownAddresses: string[] = [];
    private readonly counts = new Map<string, number>();
    private readonly outageWait: OutageWait;

    constructor(
        private readonly purpose: SessionPurpose,
        private readonly scope: RetryScope,
    ) {
        this.outageWait = new OutageWait(scope);
    }

    /** Returns when the next round may start, and throws if there are no retries left. */
    async wait({ retryReason, ownAddress = "", beforeRetry, error }: RetryRequest): Promise<void> {
        const { maxRetries, message }: RetryPolicy = RETRY_POLICIES[retryReason];
        const count = (this.counts.get(retryReason + ownAddress) ?? 0) + 1;
        this.counts.set(retryReason + ownAddress, count);
        if (error !== undefined && count > maxRetries[this.purpose]) throw error;
        if (error !== undefined && retryReason === "outage" && !(await this.mayOutlast(error))) throw error;
        const reason = (await beforeRetry?.()) ?? error;
        if (message !== undefined) this.scope.log.line(message(reason === undefined ? "" : reasonOf(reason)));
        if (retryReason === "helper-is-target") this.ownAddresses.push(ownAddress);
    }

    /** A new round would reach a command whose outcome is unknown, and fail there. */
    private async mayOutlast(error: MkeError): Promise<boolean> {
        return this.scope.interruptedCommands.size === 0 && this.outageWait.pause(error);
    }
}

/** The helper turned out to be the node itself, which the program lists under another address. */
export class OwnHelperError extends RefusedError {
    constructor(
        host: string,
        readonly helper: string,
    ) {
        const advice = "Name another controller of the cluster in `cluster.controllers`.";
        super({
            stage: PROBE_STAGE,
            source: "probe",
            host,
            what: `${helper} in cluster.controllers is this same machine`,
            advice,
        });
    }
}

/**
 * Turns the error of a round into a retry, or rethrows it. Once the operation has started to apply its plan, it may
 * switch to another helper only if the connection was lost and the interrupted work `isResumable`. A removal
 * also resumes after any other transient error. A join does not, because a new round could reset its host.
 */
export function toRetryOrThrow(
    error: unknown,
    { progress: { hasStartedChanges, isResumable }, isRemoving }: Pick<ManagedNode, "progress" | "isRemoving">,
    isHelperRemoved: boolean,
): RetryRequest {
    if (error instanceof OwnHelperError) return { retryReason: "helper-is-target", ownAddress: error.helper, error };
    if (isFailure(error, "host-changed")) return { retryReason: "host-changed", error };
    if (isRemoving === true && isResumable !== true && isTransient(error)) return { retryReason: "outage", error };
    if (!isFailure(error, MAY_PASS)) throw error;
    if (hasStartedChanges && !(isResumable === true && isFailure(error, OUTAGE))) throw error;
    return { retryReason: isHelperRemoved ? "helper-removed" : "helper-lost", error };
}
