import type { ClusterConnection } from "./controller";
import type { SkippedCandidate } from "./no-helper";

export type CandidateResult = { readonly connection: ClusterConnection } | SkippedCandidate;

/** Milliseconds after which the remaining candidates are tried too. A controller that is up responds sooner. */
const HEAD_START = 3000;

/**
 * Tries the candidate controllers one by one. After `headStart` milliseconds, tries all remaining ones at once, so that
 * their timeouts do not add up. Returns the first connection, if any, and the failures seen before it.
 */
export async function connectToFirstUsable<T>(
    candidates: readonly T[],
    inspect: (candidate: T) => Promise<CandidateResult>,
    headStart = HEAD_START,
): Promise<{ connection: ClusterConnection | undefined; failures: SkippedCandidate[] }> {
    const { promise: headStartOver, resolve: endHeadStart } = Promise.withResolvers();
    const timer = setTimeout(endHeadStart, headStart);
    // Indexed like `candidates`, so that the order does not depend on which attempt fails first.
    const failures: (SkippedCandidate | undefined)[] = [];
    let connection: ClusterConnection | undefined;
    const { promise: connectionFound, resolve: onFound }: PromiseWithResolvers<void> = Promise.withResolvers();
    const attempt = async (candidate: T, index: number): Promise<void> => {
        const result = await inspect(candidate);
        if (!("connection" in result)) {
            failures[index] = result;
        } else if (connection !== undefined) {
            // Another candidate was faster.
            result.connection.close();
        } else {
            connection = result.connection;
            onFound();
        }
    };
    const attempts: Promise<void>[] = [];
    for (const [index, candidate] of candidates.entries()) {
        if (connection !== undefined) break;
        attempts.push(attempt(candidate, index));
        // Once the head start is over, this no longer waits, and the loop starts all remaining attempts.
        await Promise.race([attempts[index], headStartOver]);
    }
    await Promise.race([connectionFound, Promise.all(attempts)]);
    clearTimeout(timer);
    return { connection, failures: failures.filter((failure) => failure !== undefined) };
}
