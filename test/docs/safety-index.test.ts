import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../world/support/root";
import { ROWS } from "./safety-index";

describe("the index of safety rules in reliability.md", () => {
    it("has one row for each rule of safety.md, with its number and title", () => {
        assert.deepEqual(
            ROWS.map(({ rule }) => rule),
            readFileSync(join(root, "docs/safety.md"), "utf8").match(/(?<=^## )\d+\. .*/gm),
        );
    });

    it("names a test file for each rule", () => {
        const untested = ROWS.filter(({ files }) => !files.some((file) => file.endsWith(".test.ts")));
        assert.deepEqual(untested, []);
    });

    it("names only files that exist", () => {
        const missing = ROWS.flatMap(({ files }) => files).filter((file) => !existsSync(join(root, "test", file)));
        assert.deepEqual(missing, []);
    });
});
