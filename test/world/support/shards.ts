/**
 * Mocha root hook that divides the long tests between CI jobs. `TEST_SHARD=2/3` runs every third long test, starting
 * with the second. The tests that are not long belong to the first shard.
 */
import type { Context, Suite, Test } from "mocha";

const LONG = "@long";

export const mochaHooks = { beforeAll: keepShard };

/** Returns the cases that belong to this process's shard. */
export function inShard<T>(cases: readonly T[]): T[] {
    const { index, count } = currentShard();
    return cases.filter((_, position) => position % count === index);
}

function currentShard(): { readonly index: number; readonly count: number } {
    const text = process.env["TEST_SHARD"] ?? "1/1";
    const [shard = 0, count = 0] = /^\d+\/\d+$/.test(text) ? text.split("/").map(Number) : [];
    if (shard < 1 || shard > count) throw new Error(`TEST_SHARD must be a fraction such as 2/3, got "${text}"`);
    return { index: shard - 1, count };
}

function keepShard(this: Context): void {
    const suites = this.test?.parent === undefined ? [] : withDescendants(this.test.parent);
    const isLong = (test: Test): boolean => test.fullTitle().includes(LONG);
    const long = new Set(inShard(suites.flatMap(({ tests }) => tests).filter(isLong)));
    const isFirst = currentShard().index === 0;
    for (const suite of suites) suite.tests = suite.tests.filter((test) => (isLong(test) ? long.has(test) : isFirst));
}

function withDescendants(suite: Suite): Suite[] {
    return [suite, ...suite.suites.flatMap(withDescendants)];
}
