/**
 * Waits until all promises have settled, then throws the first failure, so that no work continues after an operation
 * has failed.
 */
export async function settleAll(...tasks: readonly (Promise<unknown> | undefined)[]): Promise<void> {
    const firstRejection = (await Promise.allSettled(tasks.filter((task) => task !== undefined))).find(
        (task) => task.status === "rejected",
    );
    if (firstRejection !== undefined) throw firstRejection.reason;
}
