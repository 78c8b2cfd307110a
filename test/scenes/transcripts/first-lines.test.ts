import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../../world/support/root";
import { TRANSCRIPTS } from "./files";

const FIRST_LINE_LIMIT = 160;

/** The names that only this project's source and design notes explain. */
const PRIVATE_TERMS =
    /\b(scenario \d+|safety\.md \d+|rule \d+|matrix|cascade|bag|reconcile round|undefined)\b|\[object /i;

const lines = readdirSync(join(root, TRANSCRIPTS))
    .filter((file) => file.endsWith(".txt"))
    .flatMap((file) => readFileSync(join(root, TRANSCRIPTS, file), "utf8").split("\n"));

describe("the transcripts", () => {
    it("have no warning or error whose first line exceeds 160 characters", () => {
        const firstLines = lines.flatMap((line) => /^ {4}(?:warning|error): (.*)/.exec(line)?.[1] ?? []);
        assert.ok(firstLines.length > 20, `only ${firstLines.length} warnings and errors were found`);
        const tooLong = firstLines.filter((line) => line.length > FIRST_LINE_LIMIT);
        assert.deepEqual(tooLong, []);
    });

    it("use no private term", () => {
        assert.deepEqual(
            lines.filter((line) => PRIVATE_TERMS.test(line)),
            [],
        );
    });
});
