import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { summariesOnly } from "./output";

const PROGRESS = [
    "",
    "@ updating....",
    " -  pulumi-nodejs:dynamic/mke:WorkerNode worker-3 deleting (0s) ",
    " -  pulumi-nodejs:dynamic/mke:WorkerNode worker-3 deleting (1s) error: refused",
];
const DIAGNOSTICS = ["Diagnostics:", "  pulumi-nodejs:dynamic/mke:WorkerNode (worker-3):", "    error: refused"];
const RESULT = ["Resources:", "    6 unchanged", "Duration: 3s"];
const FAILED_UPDATE = ["Updating (demo):", ...PROGRESS, ...DIAGNOSTICS, "", ...RESULT, "", ""].join("\n");
const QUIET_REFRESH = ["Refreshing (demo):", ...PROGRESS, ...RESULT, "", ""].join("\n");

function printedLines(chunks: readonly string[]): string[] {
    const lines: string[] = [];
    chunks.forEach(summariesOnly((line) => lines.push(line)));
    return lines;
}

describe("the demo's output without a terminal", () => {
    it("has the diagnostics and the result of each command, and no progress", () => {
        assert.deepEqual(printedLines([FAILED_UPDATE, QUIET_REFRESH, FAILED_UPDATE]), [
            ...[...DIAGNOSTICS, ...RESULT],
            ...RESULT,
            ...[...DIAGNOSTICS, ...RESULT],
        ]);
    });

    it("joins lines that arrive in several chunks", () => {
        assert.deepEqual(printedLines(FAILED_UPDATE.split("")), [...DIAGNOSTICS, ...RESULT]);
    });
});
