/** The follower silently skips commands under a comment that it does not know, so a reworded comment must fail here. */
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { readRunbook } from "../../../cli/runbook";
import { CONDITIONS } from "./runbook-follower";

describe("the simulated administrator who follows the runbook", () => {
    it("has no condition whose comment is missing from the runbook's commands", () => {
        const comments = readRunbook().match(/(?<=^# ).+/gm) ?? [];
        const unmatched = CONDITIONS.filter(([pattern]) => !comments.some((comment) => pattern.test(comment)));
        assert.deepEqual(unmatched, []);
    });
});
