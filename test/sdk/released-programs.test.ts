import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { complaintsAbout } from "../docs/compiler";
import { root } from "../world/support/root";

const FOLDER = join(root, "test/sdk/released-programs");

describe("programs written for the last two releases", () => {
    it("compile under strict", () => {
        const programs = readdirSync(FOLDER).map(
            (name) => [name.replace(/\.txt$/, ""), readFileSync(join(FOLDER, name), "utf8")] as const,
        );
        assert.ok(programs.length > 0);
        assert.deepEqual(complaintsAbout(new Map(programs)), []);
    });
});
