import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { withSelectedDefaults } from "../../../provider/model/options/defaults";
import { UNKNOWN } from "../../../provider/model/raw-object";

describe('the values of defaults: "v1"', () => {
    const defaults = "v1";

    it("are strict protection and a live preview", () => {
        assert.deepEqual(withSelectedDefaults({ defaults }), {
            defaults,
            preview: "live",
            drain: { protection: "strict", concurrency: 1 },
        });
    });

    for (const [title, inputs] of Object.entries({
        "a program without the input": { pool: { maxUnavailable: 3 } },
        "explicit values": {
            defaults,
            preview: "offline",
            pool: { maxUnavailable: 3 },
            drain: { protection: "none", concurrency: 1 },
        },
        "an unknown drain": { defaults, preview: "live", drain: UNKNOWN },
    }))
        it(`leave ${title} unchanged`, () => assert.deepEqual(withSelectedDefaults(inputs), inputs));

    for (const [maxUnavailable, concurrency] of [
        [10, 10],
        ["25%", 25],
        [UNKNOWN, 1],
        [0, 1],
        ["many", 1],
    ] as const)
        it(`drain ${concurrency} of 100 workers at once for a maxUnavailable of ${maxUnavailable}`, () => {
            const { drain } = withSelectedDefaults({ defaults, pool: { maxUnavailable }, intent: { hostCount: 100 } });
            assert.deepEqual(drain, { protection: "strict", concurrency });
        });
});
