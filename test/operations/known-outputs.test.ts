import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { KnownOutputs } from "../../provider/run/known-outputs";
import type { NodeOutputs } from "../../provider/state/outputs";

describe("the outputs that a run knows", () => {
    it("keep a worker's updated credentials, apart from those of its clone", () => {
        const known = new KnownOutputs();
        const remember = (nodeName: string, hostKey: string, isResult: boolean) =>
            known.remember({ role: "worker", clusterId: "c", machineId: "m", nodeName, hostKey } as NodeOutputs, {
                isResult,
            });
        remember("w1", "old", false);
        remember("w1", "new", true);
        remember("w1", "old", false);
        remember("w2", "clone", false);
        assert.deepEqual(
            ["w1", "w2"].map((name) => known.findStoredWorker("c", { name, machineId: "m" })?.hostKey),
            ["new", "clone"],
        );
    });
});
