/**
 * Waits until all promises have settled, then throws the first failure, so that no work continues after an operation
 * has failed.
 */
export async function settleAll(...tasks: readonly (Promise<unknown> | undefined)[]): Promise<void> {
    const results = await Promise.allSettled(tasks.filter((task) => task !== undefined));
    const firstRejection = results.find((result) => result.status === "rejected");
    if (firstRejection !== undefined) throw firstRejection.reason;
}
