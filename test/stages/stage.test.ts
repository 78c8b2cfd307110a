import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { textLog } from "../../provider/basics/log";
import type { Deadline } from "../../provider/basics/deadline";
import { answer, nothingToDo, onlyWhere, stage } from "../../provider/stages/stage";
import { scene } from "../world/support/fake-operation";

describe("a stage", () => {
    let lines: string[];
    const { inputs } = scene().operation;
    const operation = { inputs, log: textLog((text) => void lines.push(text)) };
    type On = typeof operation;

    beforeEach(() => void (lines = []));

    it("tells when it starts, and how it ended and after how long", async () => {
        const join = stage("joining etcd", 1, async () => {
            assert.deepEqual(lines, ["joining etcd …"]);
            return "voter";
        });
        await join(operation);
        assert.match(lines[1] ?? "", /^joining etcd … voter after \d+\.\d s$/);
    });

    it("is done where it has nothing to tell", async () => {
        await stage("stopping k0s", 1, async () => undefined)(operation);
        assert.match(lines[1] ?? "", /^stopping k0s … done after /);
    });

    it("answers a value besides what it tells, of what it is called with", async () => {
        const add = stage("joining etcd", 1, async (_: On, one: number, other: number) =>
            answer(one + other, nothingToDo("added")),
        );
        const sum: number = await add(operation, 1, 2);
        assert.equal(sum, 3);
        assert.match(lines[1] ?? "", /^joining etcd … skipped: added after /);
    });

    it("tells of its failure without the reason, which is the error's to tell", async () => {
        const broken = new Error("no such host");
        const drain = stage("draining", 1, () => Promise.reject(broken));
        await assert.rejects(drain(operation), broken);
        assert.equal(lines.length, 2);
        assert.match(lines[1] ?? "", /^draining … failed after \d+\.\d s$/);
    });

    it("has a deadline of its own, in seconds, which an input may say", async () => {
        let remaining = 0;
        const body = async (_: On, deadline: Deadline): Promise<void> => void ({ remaining } = deadline);
        await stage("draining", 300, body)(operation);
        assert.ok(remaining > 290_000 && remaining <= 300_000, String(remaining));
        await stage("draining", ({ timeouts }) => timeouts.leave, body)(operation);
        assert.ok(remaining <= inputs.timeouts.leave * 1000 && remaining > (inputs.timeouts.leave - 10) * 1000);
    });

    it("is left out, without a line, where it is not asked for", async () => {
        const even = onlyWhere(
            (_: On, number: number) => number % 2 === 0,
            stage("counting", 1, async (_: On, number: number) => String(number)),
        );
        await even(operation, 1);
        assert.equal(lines.length, 0);
        await even(operation, 2);
        assert.match(lines[1] ?? "", /^counting … 2 after /);
    });
});
