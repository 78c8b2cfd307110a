import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { countRenewals } from "../../../provider/decide/dead-nodes/lease-renewals";

const at = (second: number): string => `2001-01-01T00:00:${second}.000000Z`;

describe("counting the renewals of a Lease", () => {
    const cases: readonly [string, readonly (string | undefined)[], number][] = [
        ["does not count the first reading", [at(10)], 0],
        ["does not count an unchanged time", [at(10), at(10)], 0],
        ["counts each later time, however old it is", [at(10), at(20), at(20), at(30)], 2],
        ["counts a renewal after the holder's clock was set back", [at(50), at(10), at(20)], 1],
        ["counts a Lease that appears", [undefined, at(10)], 1],
        ["does not count a Lease that disappears or has no time", [at(10), undefined, ""], 0],
    ];
    for (const [title, times, expected] of cases) it(title, () => assert.equal(countRenewals(times), expected));
});
