import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { textLog } from "../../provider/basics/log";
import { diff } from "../../provider/state/diff";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import { checkedInputs, storedOutputs } from "../world/support/node-builders";

const LETTERS = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];

describe("the reason of a change", () => {
    function reason(before: RawObject, news: RawObject): string {
        const lines: string[] = [];
        diff(
            storedOutputs(checkedInputs(before)),
            news,
            textLog((text) => lines.push(text)),
        );
        assert.ok(lines.length <= 1);
        return lines[0] ?? "";
    }

    const reasons: readonly [before: RawObject, after: RawObject, reason: string][] = [
        [{}, {}, ""],
        [{}, { labels: { zone: "a" } }, "will be updated: labels.zone changed"],
        [{ labels: { zone: "a" } }, {}, "will be updated: labels.zone changed"],
        [{}, { connection: { port: 2222 } }, "will be updated: connection.port changed"],
        [{}, { taints: ["a:NoSchedule"], drain: { timeout: 1 } }, "will be updated: taints, drain.timeout changed"],
        [{}, { host: "10.0.0.13", labels: { zone: "a" } }, "will be replaced: host changed"],
        [{}, { role: "controller", dataDir: "/srv/k0s" }, "will be replaced: role, dataDir changed"],
        [
            {},
            { labels: Object.fromEntries(LETTERS.map((key) => [key, ""])) },
            `will be updated: ${LETTERS.slice(0, 8)
                .map((key) => `labels.${key}`)
                .join(", ")}, 2 more changed`,
        ],
    ];
    for (const [before, after, expected] of reasons) {
        it(`is ${JSON.stringify(expected)} for ${JSON.stringify(after)} after ${JSON.stringify(before)}`, () => {
            const sorted = (line: string): string[] => line.split(/[ ,]+/).sort();
            assert.deepEqual(sorted(reason(before, checkedInputs(after))), sorted(expected));
        });
    }

    it("tells what is not known yet from what changed", () => {
        assert.equal(reason({}, { ...checkedInputs(), host: UNKNOWN }), "will be replaced: host not known yet");
        assert.equal(
            reason({}, { ...checkedInputs({ labels: { zone: "a" } }), drain: UNKNOWN }),
            "will be updated: labels.zone changed; drain not known yet",
        );
    });

    it("never has a value in it", () => {
        const secrets = { registry: { username: "reader", password: "planted-1" }, labels: { zone: "planted-2" } };
        const line = reason({ triggers: ["planted-3"] }, checkedInputs({ ...secrets, triggers: ["planted-4"] }));
        assert.equal(line, "will be replaced: triggers changed");
        assert.doesNotMatch(reason({}, checkedInputs(secrets)), /planted/);
    });
});
