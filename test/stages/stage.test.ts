import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { textLog } from "../../provider/basics/log";
import type { Deadline } from "../../provider/basics/deadline";
import { stageValue, nothingToDo, onlyIf, stage } from "../../provider/stages/stage";
import { buildOperation } from "../world/support/fake-operation";

describe("a stage", () => {
    let lines: string[];
    const { inputs } = buildOperation().operation;
    const operation = { inputs, log: textLog((text) => void lines.push(text)) };
    type On = typeof operation;

    beforeEach(() => void (lines = []));

    it("logs its start, outcome and duration", async () => {
        const join = stage("joining etcd", 1, async () => {
            assert.deepEqual(lines, ["joining etcd …"]);
            return "voter";
        });
        await join(operation);
        assert.match(lines[1] ?? "", /^joining etcd … voter after \d+\.\d s$/);
    });

    it("logs `done` if it returns no outcome", async () => {
        await stage("stopping k0s", 1, async () => undefined)(operation);
        assert.match(lines[1] ?? "", /^stopping k0s … done after /);
    });

    it("receives arguments, and returns a value besides its logged outcome", async () => {
        const add = stage("joining etcd", 1, async (_: On, one: number, other: number) =>
            stageValue(one + other, nothingToDo("added")),
        );
        const sum: number = await add(operation, 1, 2);
        assert.equal(sum, 3);
        assert.match(lines[1] ?? "", /^joining etcd … skipped: added after /);
    });

    it("logs a failure without repeating the error's reason", async () => {
        const broken = new Error("no such host");
        const drain = stage("draining", 1, () => Promise.reject(broken));
        await assert.rejects(drain(operation), broken);
        assert.equal(lines.length, 2);
        assert.match(lines[1] ?? "", /^draining … failed after \d+\.\d s$/);
    });

    it("has its own deadline in seconds, which an input can set", async () => {
        let remaining = 0;
        const body = async (_: On, deadline: Deadline): Promise<void> => void ({ remaining } = deadline);
        await stage("draining", 300, body)(operation);
        assert.ok(remaining > 290_000 && remaining <= 300_000, String(remaining));
        await stage("draining", ({ timeouts }) => timeouts.leave, body)(operation);
        assert.ok(remaining <= inputs.timeouts.leave * 1000 && remaining > (inputs.timeouts.leave - 10) * 1000);
    });

    it("is skipped silently if its condition is false", async () => {
        const even = onlyIf(
            (_: On, number: number) => number % 2 === 0,
            stage("counting", 1, async (_: On, number: number) => String(number)),
        );
        await even(operation, 1);
        assert.equal(lines.length, 0);
        await even(operation, 2);
        assert.match(lines[1] ?? "", /^counting … 2 after /);
    });
});
