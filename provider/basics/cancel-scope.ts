/** Tracks whether Ctrl-C may abort the current operation. It may do so until the node is changed (safety.md 18). */
import { AsyncLocalStorage } from "node:async_hooks";
import { CancelledError } from "./errors";

export interface Cancellable {
    readonly host: string;
    readonly isCancelled: () => boolean;
    /** The operation continues a change that began outside this scope. */
    readonly isUnderway: () => boolean;
}

const scopes = new AsyncLocalStorage<Cancellable & { hasChanged: boolean }>();

/** Runs one node's operation. Outside such a scope, the other functions of this module do nothing. */
export function inCancelScope<T>(operation: Cancellable, run: () => Promise<T>): Promise<T> {
    return scopes.run({ ...operation, hasChanged: false }, run);
}

/**
 * Throws after Ctrl-C, unless the node has been changed. With `isReversible`, throws even after a change, because the
 * caller rolls the change back.
 */
export function throwIfCancelled(stage: string, { isReversible }: { readonly isReversible?: boolean } = {}): void {
    const scope = scopes.getStore();
    if (scope?.isCancelled() !== true) return;
    if (isReversible !== true && (scope.hasChanged || scope.isUnderway())) return;
    const advice = "Run the command again to continue, or revert the program.";
    throw new CancelledError({ stage, host: scope.host, what: "the run was cancelled", advice });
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
