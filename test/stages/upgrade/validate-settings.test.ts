import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { textLog } from "../../../provider/basics/log";
import { CommandError } from "../../../provider/basics/errors";
import { completeInputs } from "../../../provider/inputs/check";
import type { HostContext } from "../../../provider/stages/operation";
import { validateSettings } from "../../../provider/stages/upgrade/compatibility";

const CHANGE = { binary: "/usr/local/bin/k0s", from: "v1.33.13+k0s.1", to: "v1.34.3+k0s.0" };

/** A worker whose service has this flag, and whose staged k0s does not know it in `k0s install`. */
function workerWith(flag: string): HostContext {
    const target = {
        address: "10.77.0.21",
        exists: async () => true,
        readFile: async () => Buffer.from(`[Service]\nExecStart=${CHANGE.binary} worker ${flag}=true\n`),
        async installService(binary: string, _: string, flags: readonly string[]) {
            if (binary === CHANGE.binary || !flags.includes(`${flag}=true`)) return;
            throw new CommandError({
                stage: "installing k0s",
                what: "failed",
                evidence: `Error: unknown flag: ${flag}`,
            });
        },
    };
    const [inputs, log] = [completeInputs("worker", {}), textLog(() => undefined)];
    return { target, inputs, log, kind: "worker", hostFacts: { init: "systemd" } } as unknown as HostContext;
}

describe("validating a node's settings with the staged k0s", () => {
    it("refuses a flag that the new version has dropped", async () => {
        await assert.rejects(validateSettings(workerWith("--dropped"), CHANGE, undefined), /unknown flag: --dropped/);
    });

    it("accepts --ignore-pre-flight-checks, which k0s 1.34 and 1.35 run with but do not install", async () => {
        await assert.doesNotReject(validateSettings(workerWith("--ignore-pre-flight-checks"), CHANGE, undefined));
    });
});
