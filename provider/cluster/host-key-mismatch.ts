import { ConnectionError, isFailure, type MkeError } from "../basics/errors";
import type { ControllerAddress } from "../model/inputs";
import { changedHostKeysAdvice, type SkippedCandidate } from "./no-helper";

/**
 * Holds back an SSH host key error while `connectCluster` searches for a controller through which to reach the cluster.
 *
 * Suppose that an operation changes the controller c1 (the "target"), and the cluster was restored on a new machine at
 * c1's address. The host key in the Pulumi state no longer matches, although c1 runs the right cluster. The search then
 * proceeds as follows:
 * 1. Asking c1 for other controllers fails with `host-key`. `deferError` stores the error.
 * 2. If the user has confirmed the new machine, the search logs in to c1, and identifies it by the expected cluster CA.
 * 3. If that fails too, `rethrow` reports the stored error.
 */
export class DeferredHostKeyMismatch {
    error: MkeError | undefined;

    constructor(
        /**
         * Undefined if step 2 is impossible: either no CA fingerprint is known, or the operation is not allowed to
         * reach the cluster through the target. No error is deferred then.
         */
        private readonly target: ControllerAddress | undefined,
        /** The controllers that are listed for the cluster. They may include the target. */
        private readonly candidates: readonly ControllerAddress[],
        /** The candidates that the search has skipped so far. */
        private readonly skipped: readonly SkippedCandidate[],
    ) {}

    /** The `catch` handler for step 1. Stores the error and returns an empty list of controllers, or else throws. */
    readonly deferError = (error: unknown): readonly ControllerAddress[] => {
        const { target, candidates } = this;
        if (!isFailure(error, "host-key") || target === undefined) throw error;
        const { password, sudoPassword } = target.connection;
        // Step 2 could reveal a password to an unverified machine, so fail now if c1 is the only listed controller. If
        // c2 is listed too, failing would protect nothing: operations on c2 log in to c1 with the password anyway.
        const usesPassword = (password ?? sudoPassword) !== undefined;
        const isOnlyController = candidates.every(({ host }) => host === target.host);
        if (usesPassword && isOnlyController) throw error;
        const others = this.skipped.filter(({ hasOtherHostKey }) => hasOtherHostKey).map(({ host }) => host);
        this.error = new ConnectionError({
            ...error.details,
            kind: "host-key",
            advice: changedHostKeysAdvice([target.host, ...others]),
        });
        return [];
    };

    /** The `catch` handler for step 2. The stored host key error, if any, takes precedence over the new error. */
    readonly rethrow = (error: unknown): never => {
        throw this.error ?? error;
    };
}
