import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { withPoolConcurrency } from "../../../provider/model/options/defaults";
import { UNKNOWN } from "../../../provider/model/raw-object";

describe("the default of drain.concurrency", () => {
    it("is 1 without a pool", () => assert.deepEqual(withPoolConcurrency({}), { drain: { concurrency: 1 } }));

    for (const [title, inputs] of Object.entries({
        "an explicit value": { pool: { maxUnavailable: 3 }, drain: { concurrency: 1 } },
        "an unknown drain": { drain: UNKNOWN },
    }))
        it(`leaves ${title} unchanged`, () => assert.deepEqual(withPoolConcurrency(inputs), inputs));

    for (const [maxUnavailable, concurrency] of [
        [10, 10],
        ["25%", 25],
        [UNKNOWN, 1],
        [0, 1],
        ["many", 1],
    ] as const)
        it(`is ${concurrency} for 100 workers with a maxUnavailable of ${maxUnavailable}`, () => {
            const { drain } = withPoolConcurrency({ pool: { maxUnavailable }, intent: { hostCount: 100 } });
            assert.deepEqual(drain, { concurrency });
        });
});
