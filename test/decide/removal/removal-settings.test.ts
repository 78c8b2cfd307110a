import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type RemovalSources, removalSettings } from "../../../provider/decide/removal/removal-settings";
import { check, completeInputs } from "../../../provider/inputs/check";
import type { DrainInputs } from "../../../provider/model/inputs";
import { type RawObject, UNKNOWN } from "../../../provider/model/raw-object";

const DEFAULTS: DrainInputs = { enabled: true, timeout: 300, gracePeriod: -1, onFailure: "continue", concurrency: 1 };
const RECREATE = { deleteLocalData: true, recreateClaims: true } as const;

const WORKER = completeInputs("worker", { host: "w1", owner: "a/b/c/w1", cluster: { controllers: ["c1"] } });

function dropped(...remaining: readonly RawObject[]): RemovalSources {
    const declarations = remaining.map((drain) => ({ inputs: { role: "worker" }, drain }));
    return {
        resource: { inputs: {} },
        dropped: { component: undefined, remaining: declarations, hasStrictComponent: false },
    };
}

function drainOf(stored: Partial<DrainInputs>, sources: RemovalSources): DrainInputs {
    return removalSettings({ ...WORKER, drain: { ...DEFAULTS, ...stored } }, sources).drain;
}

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
            const declaration = { inputs: {}, drain: program };
            const fromComponent = { component: declaration, remaining: [], hasStrictComponent: false };
            const merged = drainOf(
                stored,
                isFromNodeResource ? { resource: declaration } : { resource: { inputs: {} }, dropped: fromComponent },
            );
            assert.deepEqual(merged, { ...DEFAULTS, ...expected });
        });
    }

    it("take the strictest protection and the longest timeout for a dropped pool, but no permission", () => {
        const drain = drainOf(
            { protection: "none" },
            dropped({ protection: "none", deleteLocalData: "recreate" }, { timeout: 900 }),
        );
        // The default protection, which depends on the controllers' `defaults`.
        assert.deepEqual(drain, { ...DEFAULTS, timeout: 900, inheritedMoves: [[]] });
    });

    it("inherit only what the moves of the remaining nodes select", () => {
        const rules = [
            { selector: "app=cache", volumes: "discard" },
            { namespace: "db", volumes: "move", pods: "release", synced: ["true"] },
        ];
        assert.deepEqual(drainOf({}, dropped({ rules }, { rules })), {
            ...DEFAULTS,
            inheritedMoves: [[{ namespace: "db" }]],
        });
    });

    it("stay as they are stored if no other node remains", () => {
        const stored = { protection: "none", rules: [{ volumes: "discard" }], ...RECREATE } as const;
        assert.deepEqual(drainOf(stored, dropped()), { ...DEFAULTS, ...stored });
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
