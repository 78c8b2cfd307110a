/**
 * Waits until all promises have settled, then throws the first failure, so that no work continues after an operation
 * has failed.
 */
export async function settleAll(...works: readonly (Promise<unknown> | undefined)[]): Promise<void> {
    const failed = (await Promise.allSettled(works.filter((work) => work !== undefined))).find(
        (work) => work.status === "rejected",
    );
    if (failed !== undefined) throw failed.reason;
}
