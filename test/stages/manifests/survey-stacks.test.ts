import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { cacheContents } from "../../../provider/stages/manifests/survey-stacks";

describe("the contents of surveyed manifests", () => {
    it("stay available after their file is deleted", async () => {
        const file = [Buffer.from("kind: Namespace")];
        const contentOf = cacheContents(new Map([["abc", async () => file.pop() ?? assert.fail("it is deleted")]]));
        await contentOf("abc");
        assert.equal(String(await contentOf("abc")), "kind: Namespace");
    });

    it("are never empty for an unknown checksum", async () => {
        await assert.rejects(cacheContents(new Map())("abc"), /no controller and no input has .*"abc"/);
    });
});
