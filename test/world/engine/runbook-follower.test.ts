/** The follower silently skips commands under a comment that it does not know, so a reworded comment must fail here. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../support/root";
import { CONDITIONS } from "./runbook-follower";

describe("the simulated administrator who follows the runbook", () => {
    it("has no condition whose comment is missing from the runbook's commands", () => {
        const comments = readFileSync(join(root, "docs/runbook.md"), "utf8").match(/(?<=^# ).+/gm) ?? [];
        const unmatched = CONDITIONS.filter(([pattern]) => !comments.some((comment) => pattern.test(comment)));
        assert.deepEqual(unmatched, []);
    });
});
