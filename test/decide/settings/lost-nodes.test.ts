import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { settingsOf } from "../../../provider/decide/host/applied-inputs";
import { findLostWorkers } from "../../../provider/decide/settings/absent-nodes";
import { inputsToRestore } from "../../../provider/decide/settings/revert";
import { completeInputs } from "../../../provider/inputs/check";
import { cluster, node, NOW } from "../build";

describe("findLostWorkers", () => {
    const all = ["w1", "w2", "w3"];
    // The silent workers, those that were alive before, a DaemonSet's updated pods, and the result.
    const table: [string, string[], string[], number, string[]][] = [
        ["excuses one silent worker", ["w1"], all, 3, ["w1"]],
        ["excuses one beside an earlier loss", ["w1", "w2"], ["w1", "w3"], 3, ["w1", "w2"]],
        ["does not excuse two", ["w1", "w2"], all, 3, []],
        ["does not excuse the last worker", all, ["w1"], 3, []],
        ["does not excuse a worker at which a DaemonSet has stopped", ["w1"], all, 2, []],
    ];
    for (const [title, silent, aliveBefore, updated, expected] of table)
        it(title, () => {
            const heartbeats = Object.fromEntries(all.map((name) => [name, silent.includes(name) ? 0 : NOW]));
            const facts = cluster({ nodes: all.map((name) => node(name)), heartbeats });
            const rollout = { name: "DaemonSet/a", waitsFor: "pods", pods: { desired: 3, updated, available: 2 } };
            assert.deepEqual(
                findLostWorkers(facts, aliveBefore, [rollout]).map(({ name }) => name),
                expected,
            );
        });
});

describe("inputsToRestore", () => {
    const inputsOf = (spec: object, environment = { A: "1" }) =>
        completeInputs("controller", {
            host: "c2",
            connection: {},
            cluster: { controllers: [] },
            k0sConfig: { spec },
            environment,
        });
    const old = inputsOf({ api: { extraArgs: { v: "1" } } });

    it("returns to the applied settings if the edit was corrected", () => {
        assert.deepEqual(inputsToRestore(inputsOf({ api: { extraArgs: { v: "2" } } }), settingsOf(old)), old);
    });

    it("does not guess the settings of a controller that has recorded none", () => {
        assert.equal(inputsToRestore(old, undefined), undefined);
    });

    for (const [title, program] of Object.entries({
        "a chart": inputsOf({ extensions: { helm: { charts: [{ name: "db", chartname: "a/db" }] } } }),
        encryption: inputsOf({ api: { extraArgs: { "encryption-provider-config": "/etc/keys.yaml" } } }),
        "an environment": inputsOf({}, { A: "2" }),
    }))
        it(`does not undo ${title} that the program keeps`, () => {
            assert.equal(inputsToRestore(program, settingsOf(old)), undefined);
        });
});
