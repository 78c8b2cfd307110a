import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Host } from "../../../provider/adapters/host";
import { Deadline } from "../../../provider/basics/deadline";
import { CommandError } from "../../../provider/basics/errors";
import { planResetScope } from "../../../provider/stages/service/reset-scope";
import { joining } from "../../pipelines/joining";

function planWith(readFile: Host["readFile"]): Promise<unknown> {
    return planResetScope(joining({ target: { readFile } }).operation, Deadline.afterSeconds(10));
}

describe("the scope of a controller's reset", () => {
    it("is planned without a k0s.yaml that is damaged or unreadable", async () => {
        const expected = await planWith(() => Promise.resolve(undefined));
        const unreadable = new CommandError({ stage: "reading a file", what: "Input/output error" });
        assert.deepEqual(await planWith(() => Promise.resolve(Buffer.from("spec: ["))), expected);
        assert.deepEqual(await planWith(() => Promise.reject(unreadable)), expected);
    });

    it("does not take a bug for a damaged k0s.yaml", async () => {
        await assert.rejects(
            planWith(() => Promise.reject(new TypeError("a bug"))),
            TypeError,
        );
    });
});
