import assert from "node:assert/strict";
import { blocksOf } from "./blocks";

/**
 * Asserts that Pulumi printed each line of the README's transcript that contains `words`, in the same order.
 * Lines that start with `$` are commands, and `…` stands for any text within a line.
 */
export function assertTranscript(words: string, output: readonly string[]): void {
    const transcript = blocksOf("README.md", /^text$/).find((block) => block.includes(words));
    assert.ok(transcript, `README.md has no transcript with "${words}"`);
    let rest = output.join("");
    for (const line of transcript.split("\n").filter((line) => /^[^$]/.test(line))) {
        const match = patternOf(line).exec(rest);
        assert.ok(match, `README.md shows "${line}", which is not in the remaining output:\n${rest}`);
        rest = rest.slice(match.index + match[0].length);
    }
}

function patternOf(line: string): RegExp {
    const literal = line.trim().replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    return new RegExp(literal.replaceAll("…", ".*").replace(/ +/g, " +"));
}
