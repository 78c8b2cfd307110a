import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { programsOf } from "./blocks";
import { complaintsAbout } from "./compiler";

const PAGE = "docs/reference.md#outputs";

describe("docs/reference.md#outputs", () => {
    it("has a program that the compiler accepts", () => {
        const programs = programsOf(PAGE);
        assert.equal(programs.length, 1);
        assert.deepEqual(complaintsAbout(new Map(programs.map((text) => ["outputs.ts", text]))), []);
    });
});
