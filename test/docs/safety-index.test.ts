import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../world/support/root";

const read = (page: string): string => readFileSync(join(root, "docs", page), "utf8");

/** A row starts with a link to its rule, and names its test files in code spans. */
const ROWS = [...read("development/reliability.md").matchAll(/^\| \[(\d+\. .*?)\]\(\.\.\/safety\.md#.*?\)(.*)$/gm)].map(
    ([, rule = "", cells = ""]) => ({ rule, files: [...cells.matchAll(/`(.*?)`/g)].map(([, file = ""]) => file) }),
);

describe("the index of safety rules in reliability.md", () => {
    it("has one row for each rule of safety.md, with its number and title", () => {
        assert.deepEqual(
            ROWS.map(({ rule }) => rule),
            read("safety.md").match(/(?<=^## )\d+\. .*/gm),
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
