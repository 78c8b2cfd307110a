import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "mocha";
import { RefusedError } from "../../provider/basics/errors";
import { withoutDuplicateError } from "../../provider/basics/duplicate-error";

/** What Pulumi prints of it, besides the message. */
async function printed(error: unknown): Promise<string> {
    try {
        return await withoutDuplicateError("c2", async () => {
            throw error;
        });
    } catch (thrown) {
        assert.equal((thrown as Error).message, (error as Error).message);
        return `${String(thrown)}: ${(thrown as Error).stack ?? ""}`;
    }
}

describe("an error that Pulumi prints", () => {
    it("is reduced to its message if it is an MkeError", async () => {
        const error = new RefusedError({ stage: "planning the operation", what: "it may not go", topic: "quorum" });
        assert.equal(await printed(error), "c2: failed; see the error for details");
        assert.match(error.message, /^planning the operation: it may not go\nRunbook: /);
    });

    it("names each resource that it has failed, if several share it", async () => {
        const error = new RefusedError({ stage: "planning the operation", what: "it may not go" });
        const fail = (name: string): Promise<unknown> =>
            withoutDuplicateError(name, () => Promise.reject(error)).catch((thrown: unknown) => thrown);
        assert.deepEqual((await Promise.all(["w1", "w2"].map(fail))).map(String), ["w1", "w2"]);
    });

    it("is left out of the console, unlike other text", () => {
        const script = `
            const { withoutDuplicateError } = require("../../provider/basics/duplicate-error");
            const { RefusedError } = require("../../provider/basics/errors");
            const refuse = () => Promise.reject(new RefusedError({ stage: "planning", what: "it may not go" }));
            withoutDuplicateError("c2", refuse).catch((error) => {
                console.error(error + ": " + error.stack);
                console.error("another provider failed");
            });`;
        const { stderr } = spawnSync(process.execPath, ["-e", script], { cwd: __dirname, encoding: "utf8" });
        assert.equal(stderr, "another provider failed\n");
    });

    it("keeps its stack if it is unexpected", async () => {
        assert.match(
            await printed(new TypeError("x is undefined")),
            /TypeError: x is undefined\n {4}at .*duplicate-error/,
        );
    });

    it("does not affect a successful result", async () => {
        assert.equal(await withoutDuplicateError("c2", async () => 1), 1);
    });
});
