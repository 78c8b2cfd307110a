import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type ClusterKind, K0SCTL_GOALS, lifecycleFigures, type RunResult } from "./lifecycle-figures";

const K0SCTL: RunResult = { bootstrap: 100, upgrade: 100, floor: 150, longestGap: 1, requests: 50, failedRequests: 0 };

/** The names of the figures that these runs miss. */
function listMissed(kind: ClusterKind, ...runs: readonly Partial<RunResult>[]): string[] {
    const baseline = { installer: { name: "k0sctl apply" }, goals: K0SCTL_GOALS[kind], runs: [K0SCTL] };
    const results = runs.map((run) => ({ ...K0SCTL, ...run }));
    return lifecycleFigures(kind, results, baseline).flatMap(({ name, isMet }) => (isMet ? [] : name));
}

describe("the figures of a bootstrap and an upgrade", () => {
    it("allow an air-gapped upgrade more time than one whose images are on the nodes", () => {
        assert.deepEqual(listMissed("preloaded", { upgrade: 119 }), []);
        assert.deepEqual(listMissed("preloaded", { upgrade: 121 }), ["preloaded: upgrade"]);
        assert.deepEqual(listMissed("default", { upgrade: 149 }), []);
        assert.deepEqual(listMissed("default", { upgrade: 151 }), ["default: upgrade"]);
    });

    it("hold the bootstrap of every cluster to 1.2 times k0sctl's", () => {
        for (const kind of ["minimal", "default", "preloaded"] as const) {
            assert.deepEqual(listMissed(kind, { bootstrap: 119 }), []);
            assert.deepEqual(listMissed(kind, { bootstrap: 121 }), [`${kind}: bootstrap`]);
        }
    });

    it("judge times by their median, and miss the goal if one request of any run has failed", () => {
        assert.deepEqual(listMissed("preloaded", {}, { upgrade: 500, failedRequests: 1 }, {}), [
            "preloaded: failed requests in all upgrades",
        ]);
    });
});
