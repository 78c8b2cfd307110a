import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { awaitWithDeadline, type Deadline } from "../../provider/basics/deadline";
import { ConnectionError, isFailure, TimeoutError } from "../../provider/basics/errors";
import { type TimeLimit, stage, type StageContext, stageValue } from "../../provider/stages/stage";
import { buildOperation } from "../world/support/fake-operation";
import { withTimeouts } from "../world/support/stage-outcome";
import { useFakeClock } from "../world/support/fake-clock";

const DETAILS = { stage: "working", what: "no response" };
const RESET: TimeLimit = ({ timeouts }) => timeouts.reset;

function timeOut(limit: TimeLimit, error: Error): Promise<void> {
    const hang = (_: StageContext, deadline: Deadline) =>
        awaitWithDeadline(deadline, new Promise<void>(() => undefined), () => error);
    return stage("working", limit, hang)(withTimeouts(buildOperation().operation, 0.01));
}

describe("a stage that runs out of time", () => {
    useFakeClock();

    it("names the input that sets its limit", async () => {
        const error = new TimeoutError(DETAILS);
        const message = "working: no response\nTo allow more time, raise `timeouts.reset`.";
        await assert.rejects(timeOut(RESET, error), { name: "TimeoutError", message });
        await assert.rejects(
            timeOut(({ drain }) => drain.timeout, error),
            /response\nTo allow more time, raise `drain\.timeout`\.$/,
        );
    });

    it("keeps the class and properties of any error", async () => {
        await assert.rejects(
            timeOut(RESET, new ConnectionError({ ...DETAILS, kind: "port-closed" })),
            (error) => isFailure(error, "port-closed") && error.message.includes("timeouts.reset"),
        );
    });

    it("does not repeat the input, or name one for a fixed limit or an early failure", async () => {
        const named = new TimeoutError({ ...DETAILS, advice: "Raise `timeouts.reset`." });
        await assert.rejects(timeOut(RESET, named), { message: named.message });
        const plain = new TimeoutError(DETAILS);
        await assert.rejects(timeOut(0.01, plain), { message: plain.message });
        await assert.rejects(stage("working", RESET, () => Promise.reject(plain))(buildOperation().operation), {
            message: plain.message,
        });
    });
});

describe("a stage without a timeout of its own", () => {
    useFakeClock();

    for (const [connect, seconds, input] of [
        [30, 60, undefined],
        [300, 60, "timeouts.connect"],
        [900, 180, "timeouts.connect"],
    ] as const) {
        it(`has ${seconds} s if timeouts.connect is ${connect}`, async () => {
            const readLimit = stage("working", 60, async (_: StageContext, deadline: Deadline) =>
                stageValue([Math.round((deadline.remaining + deadline.elapsed) / 1000), deadline.input]),
            );
            assert.deepEqual(await readLimit(withTimeouts(buildOperation().operation, connect)), [seconds, input]);
        });
    }
});
