/**
 * Mocha root hook that divides the tests between CI jobs. `TEST_SHARD=0/3` runs those of the short list: the
 * tests that are not long, or else the first test. `TEST_SHARD=2/3` runs every third of the others, starting with the second.
 * Of each file's tests that are not long, `TEST_SAMPLE=only` runs every fourth, and `TEST_SAMPLE=rest` the others.
 */
import type { Context, Suite } from "mocha";

const LONG = "@long";
const SAMPLE_STEP = 4;

export const mochaHooks = { beforeAll: [keepShard, keepSample] };

/** Returns the long cases that belong to this process's shard. */
export function inShard<T>(cases: readonly T[]): T[] {
    const { shard, count } = currentShard() ?? { shard: 1, count: 1 };
    return cases.filter((_, position) => (position % count) + 1 === shard);
}

function currentShard(): { readonly shard: number; readonly count: number } | undefined {
    const text = process.env["TEST_SHARD"];
    if (text === undefined) return undefined;
    const [shard = 0, count = 0] = /^\d+\/\d+$/.test(text) ? text.split("/").map(Number) : [];
    if (count < 1 || shard > count) throw new Error(`TEST_SHARD must be a fraction such as 2/3, got "${text}"`);
    return { shard, count };
}

function keepShard(this: Context): void {
    const current = currentShard();
    if (current === undefined || this.test?.parent === undefined) return;
    const suites = withDescendants(this.test.parent);
    const all = suites.flatMap(({ tests }) => tests);
    const ordinary = all.filter((test) => !test.fullTitle().includes(LONG));
    const required = new Set(ordinary.length > 0 ? ordinary : all.slice(0, 1));
    const kept = current.shard === 0 ? required : new Set(inShard(all.filter((test) => !required.has(test))));
    for (const suite of suites) suite.tests = suite.tests.filter((test) => kept.has(test));
}

function keepSample(this: Context): void {
    const part = process.env["TEST_SAMPLE"];
    if (part === undefined || this.test?.parent === undefined) return;
    if (part !== "only" && part !== "rest") throw new Error(`TEST_SAMPLE must be "only" or "rest", got "${part}"`);
    const suites = withDescendants(this.test.parent);
    const ordinary = suites.flatMap(({ tests }) => tests).filter((test) => !test.fullTitle().includes(LONG));
    const isKept = (_: unknown, position: number): boolean => (position % SAMPLE_STEP === 0) === (part === "only");
    const byFile = Map.groupBy(ordinary, ({ file }) => file);
    const kept = new Set(byFile.values().flatMap((tests) => tests.filter(isKept)));
    for (const suite of suites) suite.tests = suite.tests.filter((test) => kept.has(test));
}

function withDescendants(suite: Suite): Suite[] {
    return [suite, ...suite.suites.flatMap(withDescendants)];
}
