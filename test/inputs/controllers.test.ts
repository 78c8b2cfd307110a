import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { expandControllers } from "../../provider/inputs/controllers";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import { computeDiff } from "../../provider/state/diff";
import { checkedInputs, storedOutputs } from "../world/support/node-builders";

const DEFAULTS = { port: 22, dialErrorLimit: 10, perDialTimeout: 15 };
const ours = { user: "ops", ...DEFAULTS };
const other = { user: "admin", ...DEFAULTS };

/** The same two controllers and the same logins, in every way that a program can say them. */
const FORMS: Readonly<Record<string, RawObject>> = {
    "addresses and a login for all": { controllers: ["a", "b"], connection: ours },
    "objects and a login for all": { controllers: [{ host: "a" }, { host: "b" }], connection: ours },
    "a login each, as 0.1.0 stored it": {
        controllers: [
            { host: "a", connection: ours },
            { host: "b", connection: ours },
        ],
    },
    "one of them with a login of its own": {
        controllers: ["a", { host: "b", connection: ours }],
        connection: { user: "ops" },
    },
};

describe("the controllers of a cluster", () => {
    const seen = [
        { host: "a", connection: ours },
        { host: "b", connection: ours },
    ];

    for (const [name, cluster] of Object.entries(FORMS)) {
        it(`are seen with the login of each: ${name}`, () => {
            assert.deepEqual(expandControllers(checkedInputs({ cluster }))["cluster"], {
                controllers: seen,
                minControllers: 1,
                maxControllers: 7,
            });
        });

        it(`are no reason for an update where only their form changed: ${name}`, () => {
            for (const before of Object.values(FORMS)) {
                // State of earlier versions was never shortened.
                const olds = {
                    ...storedOutputs(checkedInputs()),
                    cluster: { minControllers: 1, maxControllers: 7, ...before },
                };
                assert.equal(computeDiff(olds, checkedInputs({ cluster })).reason, undefined);
            }
        });
    }

    it("are a reason where one is logged in to otherwise", () => {
        const olds = storedOutputs(checkedInputs({ cluster: { controllers: ["a", "b"], connection: ours } }));
        const changed = [
            { controllers: ["a", "b"], connection: other },
            { controllers: ["a", { host: "b", connection: other }], connection: ours },
            { controllers: ["a", "b"] },
            { controllers: ["a"], connection: ours },
        ];
        for (const cluster of changed) {
            const { changes, reason } = computeDiff(olds, checkedInputs({ cluster }));
            assert.deepEqual([changes, reason], [true, "cluster.controllers changed"]);
        }
    });

    it("are stored with no login twice", () => {
        const all = { controllers: ["a", { host: "b", connection: { user: "ops" } }], connection: { user: "ops" } };
        assert.deepEqual(clusterOf(all), { controllers: ["a", { host: "b" }], connection: ours });
        const each = { controllers: seen, connection: other };
        assert.deepEqual(clusterOf(each), { controllers: seen });
    });

    it("may be unknown at any depth", () => {
        for (const cluster of [UNKNOWN, { controllers: UNKNOWN }, { controllers: [UNKNOWN], connection: UNKNOWN }]) {
            const { changes, replaces } = computeDiff(storedOutputs(), checkedInputs({ cluster }));
            assert.deepEqual([changes, replaces], [true, []]);
        }
    });
});

function clusterOf(given: RawObject): RawObject {
    const {
        minControllers: _,
        maxControllers: __,
        ...cluster
    } = checkedInputs({ cluster: given })["cluster"] as RawObject;
    return cluster;
}
