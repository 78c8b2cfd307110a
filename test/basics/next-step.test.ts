import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { trackOperation } from "../../provider/basics/engine";
import {
    ApiError,
    CommandError,
    ConnectionError,
    InputError,
    LocalFileError,
    nothingChangedNote,
    RefusedError,
    TimeoutError,
} from "../../provider/basics/errors";
import { withNextStep } from "../../provider/basics/next-step";
import { InitFailure } from "../../provider/state/outputs";

const details = { stage: "starting k0s", host: "10.0.0.3", what: "failed" };

describe("the general next step of an error", () => {
    const cases = [
        [new ConnectionError(details), /\nRun the command again\.\n.* 10\.0\.0\.3 is reachable/],
        [new TimeoutError({ ...details, host: undefined }), /each controller is reachable/],
        [new CommandError(details), /\nFix the cause on 10\.0\.0\.3/],
        [new ApiError(details), /\nFix what the response reports/],
        [new LocalFileError(details), /\nCheck the path/],
    ] as const;
    for (const [error, expected] of cases) {
        it(`is added to a ${error.name} that has no advice`, () => {
            assert.match(withNextStep(error).message, expected);
        });
    }

    it("follows a sentence that only states what has changed", () => {
        const error = new CommandError(details).withAddedAdvice(nothingChangedNote(false));
        assert.match(withNextStep(error).message, /Nothing was changed on this node\.\nFix the cause/);
    });

    it("is not added to advice, a runbook section, a refusal, an invalid input or a bug", () => {
        for (const error of [
            new CommandError({ ...details, advice: "Do this." }),
            new CommandError({ ...details, topic: "quorum" }),
            new RefusedError(details),
            new InputError(details),
            new TypeError("bug"),
        ])
            assert.equal(withNextStep(error), error);
    });

    it("is added to the error of a resource's operation, which keeps its class", async () => {
        await assert.rejects(
            trackOperation(() => Promise.reject(new CommandError(details))),
            (error) => error instanceof CommandError && error.message.includes("Fix the cause"),
        );
    });

    it("is added to the reason of a partial failure", () => {
        const { reasons } = new InitFailure({ id: "c3", inputs: {}, outs: {}, error: new CommandError(details) });
        assert.match(reasons.join(), /Fix the cause/);
    });
});
