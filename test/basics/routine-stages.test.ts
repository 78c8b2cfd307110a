import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { prefixedLog } from "../../provider/basics/log";
import type { LogLevel } from "../../provider/basics/log-levels";

const START = "cordoning …";
const PROGRESS = "cordoning … 10 s so far";
const END = "cordoning … done after 0.1 s";

function logged(level: LogLevel, ...lines: readonly (readonly [string, LogLevel?])[]): string[] {
    const written: string[] = [];
    const log = prefixedLog("c2", (line) => void written.push(line.slice("c2: ".length)), level);
    for (const [text, from] of lines) log.line(text, from);
    return written;
}

describe("a routine stage in the log", () => {
    it("appears only at the debug level if it succeeds quickly", () => {
        assert.deepEqual(logged("normal", [START], ["a note"], [END]), ["a note"]);
        assert.deepEqual(logged("debug", [START], [END]), [END]);
    });

    it("appears at every level if it warns or fails", () => {
        const failed = "cordoning … failed after 0.1 s";
        assert.deepEqual(logged("normal", [START], [failed, "quiet"]), [failed]);
        assert.deepEqual(logged("quiet", [START], [failed, "quiet"]), [failed]);
    });

    it("reports the progress and result of a slow run only", () => {
        assert.deepEqual(logged("normal", [START], [PROGRESS], [END, "debug"], [START], [END]), [PROGRESS, END]);
        assert.deepEqual(logged("quiet", [START], [PROGRESS], [END]), []);
    });
});
