/**
 * Ctrl-C must not leave a node half changed. An operation therefore stops on Ctrl-C only if it has not changed its node
 * yet, or can roll the change back (safety.md 18). Each operation runs in a "cancel scope", an async context that
 * tracks whether the node has been changed.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { RefusedError } from "./errors";

export interface Cancellable {
    readonly host: string;
    readonly isCancelled: () => boolean;
    /**
     * True if the caller knows that a change has begun, even without a call to `markNodeChanged` in this scope. For
     * example, the operation creates the replacement of a node that this Pulumi run has already removed.
     */
    readonly isUnderway: () => boolean;
}

const scopes = new AsyncLocalStorage<Cancellable & { hasChanged: boolean }>();

/** Runs one node's operation. Outside such a scope, the other functions of this module do nothing. */
export function inCancelScope<T>(operation: Cancellable, run: () => Promise<T>): Promise<T> {
    return scopes.run({ ...operation, hasChanged: false }, run);
}

/**
 * Throws after Ctrl-C, unless the node has been changed. With `isReversible`, throws even after a change, because the
 * caller rolls the change back. `stage` names the current step in the error message.
 */
export function throwIfCancelled(stage: string, { isReversible }: { readonly isReversible?: boolean } = {}): void {
    const scope = scopes.getStore();
    if (scope?.isCancelled() !== true) return;
    if (isReversible !== true && (scope.hasChanged || scope.isUnderway())) return;
    const advice = "Run the command again to continue, or revert the program.";
    throw new RefusedError({ stage, host: scope.host, what: "the run was cancelled", advice }, "cancelled");
}

export function isCancelled(): boolean {
    return scopes.getStore()?.isCancelled() === true;
}

/** Records that the node has been changed. From here on, the operation completes despite Ctrl-C. */
export function markNodeChanged(): void {
    const scope = scopes.getStore();
    if (scope !== undefined) scope.hasChanged = true;
}

/** Call before a step that may be the node's first change. */
export function beginChange(stage: string): void {
    throwIfCancelled(stage);
    markNodeChanged();
}
