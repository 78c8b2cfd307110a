import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type RemovalSources, removalSettings } from "../../../provider/decide/removal/removal-settings";
import { completeInputs } from "../../../provider/inputs/check";
import type { DrainInputs } from "../../../provider/model/inputs";
import { type RawObject, UNKNOWN } from "../../../provider/model/raw-object";

const DEFAULTS: DrainInputs = { enabled: true, timeout: 300, gracePeriod: -1, protection: "strict", concurrency: 1 };
const PERMISSIVE = { protection: "none", rules: [{ namespace: "db", volumes: "discard" }] } as const;
const REVOKED = { rules: [{ namespace: "db" }] };

const WORKER = completeInputs("worker", { host: "w1", owner: "a/b/c/w1", cluster: { controllers: ["c1"] } });

function dropped(...remaining: readonly RawObject[]): RemovalSources {
    const declarations = remaining.map((drain) => ({ inputs: { role: "worker" }, drain }));
    return {
        resource: { inputs: {} },
        dropped: { component: undefined, remaining: declarations },
    };
}

function drainOf(stored: Partial<DrainInputs>, sources: RemovalSources): DrainInputs {
    return removalSettings({ ...WORKER, drain: { ...DEFAULTS, ...stored } }, sources).drain;
}

describe("the drain settings of a delete", () => {
    for (const [title, stored, program, isFromNodeResource, expected] of [
        ["take the program's protection", {}, { protection: "none" }, true, { protection: "none" }],
        ["are strict while the new protection is unknown", { protection: "none" }, { protection: UNKNOWN }, true, {}],
        ["revoke permissions that the resource omits", PERMISSIVE, {}, true, REVOKED],
        ["revoke permissions that a dropped host's pool omits", PERMISSIVE, {}, false, REVOKED],
    ] as const) {
        it(title, () => {
            const declaration = { inputs: {}, drain: program };
            const fromComponent = { component: declaration, remaining: [] };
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
            dropped({ protection: "none", rules: [{ volumes: "discard" }] }, { timeout: 900 }),
        );
        assert.deepEqual(drain, { ...DEFAULTS, timeout: 900, inheritedMoves: [[]] });
    });

    it("waive the protection for a dropped pool only if the remaining workers waive it too", () => {
        const remaining = dropped({ protection: "none" });
        assert.equal(drainOf({ protection: "none" }, remaining).protection, "none");
        assert.equal(drainOf({}, remaining).protection, "strict");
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
        assert.deepEqual(drainOf(PERMISSIVE, dropped()), { ...DEFAULTS, ...PERMISSIVE });
    });
});
