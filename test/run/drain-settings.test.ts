import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { check } from "../../provider/inputs/check";
import type { DrainInputs } from "../../provider/model/inputs";
import { UNKNOWN } from "../../provider/model/raw-object";
import { mergeDrainSettings, withRemainingSettings } from "../../provider/run/drain-settings";

const DEFAULTS: DrainInputs = { enabled: true, timeout: 300, gracePeriod: -1, onFailure: "continue", concurrency: 1 };
const RECREATE = { deleteLocalData: true, recreateClaims: true } as const;

describe("the drain settings of a delete", () => {
    for (const [title, stored, program, isFromNodeResource, expected] of [
        [
            "take an explicit continue for none",
            { protection: "strict" },
            { onFailure: "continue" },
            true,
            { protection: "none" },
        ],
        [
            "prefer an explicit protection",
            {},
            { onFailure: "continue", protection: "strict" },
            true,
            { protection: "strict" },
        ],
        ["keep a stored strict", { protection: "strict" }, {}, true, { protection: "strict" }],
        [
            "keep a stored strict while the new value is unknown",
            { protection: "strict" },
            { protection: UNKNOWN },
            true,
            { protection: "strict" },
        ],
        ["revoke permissions that the resource omits", { ...RECREATE, protection: "none" }, {}, true, {}],
        ["revoke permissions that a dropped host's pool omits", { ...RECREATE, protection: "none" }, {}, false, {}],
        [
            "keep a dropped host's own deleteLocalData: true",
            { deleteLocalData: true },
            {},
            false,
            { deleteLocalData: true },
        ],
        ["replace recreate with true", RECREATE, { deleteLocalData: true }, false, { deleteLocalData: true }],
        ["read recreate from the program", {}, { deleteLocalData: "recreate" }, false, RECREATE],
    ] as const) {
        it(title, () => {
            const merged = mergeDrainSettings({ ...DEFAULTS, ...stored }, program, isFromNodeResource);
            assert.deepEqual(merged, { ...DEFAULTS, ...expected });
        });
    }

    it("take the strictest protection and the longest timeout for a dropped pool, but no permission", () => {
        const pools = [{ protection: "none", deleteLocalData: "recreate" }, {}];
        const drain = withRemainingSettings(
            { ...DEFAULTS, protection: "none" },
            { sameKind: pools, all: [...pools, { timeout: 900 }] },
        );
        // The default protection, which depends on the controllers' `defaults`.
        assert.deepEqual(drain, { ...DEFAULTS, timeout: 900 });
    });
});

describe("the input drain.deleteLocalData", () => {
    const checkDrain = (drain: unknown) =>
        check("worker", { host: "w1", owner: "a/b/c/w1", cluster: { controllers: ["c1"] }, drain });

    it("stays a boolean in the outputs, which are valid inputs again", () => {
        const { inputs } = checkDrain({ deleteLocalData: "recreate" });
        assert.deepEqual(inputs["drain"], { ...DEFAULTS, ...RECREATE });
        assert.deepEqual(checkDrain(inputs["drain"]), { inputs, failures: [] });
    });

    for (const [drain, reason] of [
        [{ deleteLocalData: "always" }, /must be true, false or "recreate", got "always"/],
        [{ deleteLocalData: "recreate", enabled: false }, /cannot be "recreate" with drain.enabled: false/],
    ] as const) {
        it(`is rejected in ${JSON.stringify(drain)}`, () =>
            assert.match(checkDrain(drain).failures[0]?.reason ?? "", reason));
    }
});
