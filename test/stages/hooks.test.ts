import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { TimeoutError } from "../../provider/basics/errors";
import type { HookInputs } from "../../provider/model/inputs";
import {
    runAfterAdd,
    runAfterRemove,
    runBeforeAdd,
    runBeforeRemove,
    describeSkippedHooks,
} from "../../provider/stages/hooks";
import { callsStartingWith } from "../world/support/fake-calls";
import { buildOperation, type OperationFixture, type OperationFixtureOptions } from "../world/support/fake-operation";

const NONE: HookInputs = { beforeAdd: [], afterAdd: [], beforeRemove: [], afterRemove: [] };
const environment = { HTTP_PROXY: "http://user:word@proxy" };

const worker = (hooks: Partial<HookInputs>, options: OperationFixtureOptions = {}): OperationFixture =>
    buildOperation({ name: "w1", inputs: { hooks: { ...NONE, ...hooks }, environment }, ...options });

describe("hook commands", () => {
    it("run in order, and their output is logged without secrets", async () => {
        const { operation, calls, lines } = worker(
            { beforeAdd: ["curl a", "b"], afterAdd: ["c"] },
            { target: { runCommand: async () => ({ exitCode: 0, output: `by ${environment.HTTP_PROXY}\n\n` }) } },
        );
        await runBeforeAdd(operation);
        assert.deepEqual(callsStartingWith(calls, "w1 runCommand"), ["w1 runCommand curl a", "w1 runCommand b"]);
        assert.deepEqual(
            lines.map((line) => line.replace(/[\d.]+ s$/, "0 s")),
            [
                "running beforeAdd …",
                "  beforeAdd[0]: by …",
                "  beforeAdd[1]: by …",
                "running beforeAdd … 2 commands after 0 s",
            ],
        );
    });

    it("are skipped if none is configured", async () => {
        const { operation, calls, lines } = worker({});
        for (const run of [runBeforeAdd, runAfterAdd, runBeforeRemove, runAfterRemove]) await run(operation);
        assert.deepEqual([calls, lines, describeSkippedHooks(operation.inputs)], [[], [], []]);
    });

    const failures = [
        ["beforeAdd", runBeforeAdd, false, /Nothing was changed on this node\.\nFix the command/],
        ["beforeAdd", runBeforeAdd, true, /Nothing more was changed on this node\./],
        ["afterAdd", runAfterAdd, false, /The node has joined\. Fix/],
        ["beforeRemove", runBeforeRemove, false, /Nothing was changed on this node\.\nThe hook is read from the state/],
        ["afterRemove", runAfterRemove, false, /has left the cluster\.\nThe hook is read from the state/],
    ] as const;
    for (const [hook, run, wasAlreadyChanged, advice] of failures) {
        it(`abort the operation if one of ${hook} fails${wasAlreadyChanged ? ", again" : ""}, and are identified by position`, async () => {
            const answers = [0, 7].map((exitCode) => ({ exitCode, output: `no word for ${environment.HTTP_PROXY}` }));
            const { operation, calls } = worker(
                { [hook]: ["true", "login --key k3y", "never"] },
                { wasAlreadyChanged, target: { runCommand: async () => answers.shift() ?? assert.fail() } },
            );
            await assert.rejects(run(operation), (error: Error) => {
                const [first = "", said] = error.message.split("\n");
                assert.equal(first, `running ${hook} on 10.0.0.11: hooks.${hook}[1] failed (exit 7)`);
                assert.equal(said, "  no word for …");
                assert.match(error.message, advice);
                assert.doesNotMatch(error.message, /k3y/);
                return true;
            });
            assert.equal(callsStartingWith(calls, "w1 runCommand").length, 2);
        });
    }

    it("abort the operation on a timeout, and name the input that sets it", async () => {
        const late = new TimeoutError({ stage: "talking over SSH", what: "the command did not end in time" });
        const { operation } = worker({ afterAdd: ["a"] }, { target: { runCommand: () => Promise.reject(late) } });
        await assert.rejects(runAfterAdd(operation), {
            message: /^running afterAdd on 10\.0\.0\.11: hooks\.afterAdd\[0\] did not finish within `timeouts\.hook`\n/,
        });
    });

    it("are reported as skipped if the host is not changed", () => {
        const { inputs } = worker({ beforeAdd: ["a"], afterRemove: ["b"] }).operation;
        assert.deepEqual(describeSkippedHooks(inputs), [
            "hooks skipped, because the host is left untouched: afterRemove",
        ]);
    });
});
