import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";
import { afterEach, describe, it } from "mocha";
import { blameK0sctl, k0sctlApply, repeatIfK0sctlFails } from "./k0sctl";
import { withTempFolder } from "./setup";

/** Runs a k0sctl that fails this many times. */
function applyFailing(failures: number): Promise<void> {
    return withTempFolder(async (folder) => {
        const k0sctl = join(folder, "k0sctl");
        const script = `echo >>"$0.runs"; [ $(wc -l <"$0.runs") -le ${failures} ] || exit 0; echo k0s is not running; exit 1`;
        await writeFile(k0sctl, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
        await repeatIfK0sctlFails(() => k0sctlApply(k0sctl, {}));
    });
}

describe("a benchmark run in which k0sctl fails", () => {
    afterEach(() => mock.restoreAll());

    it("is repeated, and prints k0sctl's error", async () => {
        const printed: string[] = [];
        mock.method(console, "error", (text: string) => printed.push(text));
        await applyFailing(1);
        assert.deepEqual(printed, ["k0sctl apply exited with 1:\nk0s is not running\nRepeating the run."]);
    });

    it("is repeated if k0sctl has left a cluster that does not respond", async () => {
        const printed: string[] = [];
        mock.method(console, "error", (text: string) => printed.push(text));
        const listMembers = async () => assert.ok(printed.length > 0, "context deadline exceeded");
        await repeatIfK0sctlFails(() => blameK0sctl(listMembers()));
        assert.deepEqual(printed, [
            "the cluster fails after k0sctl apply:\ncontext deadline exceeded\nRepeating the run.",
        ]);
    });

    it("ends the benchmark at the third failure", async () => {
        mock.method(console, "error", () => undefined);
        await assert.rejects(applyFailing(3), /k0s is not running/);
    });
});
