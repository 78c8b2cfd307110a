import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type ClusterKind, K0SCTL_GOALS, lifecycleFigures, type RunResult } from "./lifecycle-figures";

const K0SCTL: RunResult = {
    bootstrap: 100,
    upgrade: 100,
    floor: 150,
    longestGap: 1,
    requests: 50,
    failedRequests: 0,
    evictions: 0,
    isPatch: true,
};

/** The names of the figures that these runs miss. */
function listMissed(kind: ClusterKind, ...runs: readonly Partial<RunResult>[]): string[] {
    const baseline = {
        installer: { name: "k0sctl apply" },
        drains: "its workers",
        goals: K0SCTL_GOALS[kind],
        runs: [K0SCTL],
    };
    const results = runs.map((run) => ({ ...K0SCTL, ...run }));
    return lifecycleFigures(kind, results, baseline).flatMap(({ name, isMet }) => (isMet ? [] : name));
}

describe("the figures of a bootstrap and an upgrade", () => {
    it("allow an air-gapped upgrade more time than one whose images are on the nodes", () => {
        assert.deepEqual(listMissed("preloaded", { upgrade: 100 }), []);
        assert.deepEqual(listMissed("preloaded", { upgrade: 101 }), ["preloaded: upgrade"]);
        assert.deepEqual(listMissed("default", { upgrade: 129 }), []);
        assert.deepEqual(listMissed("default", { upgrade: 131 }), ["default: upgrade"]);
    });

    it("hold the bootstrap of the preloaded cluster to k0sctl's time, and the others to 1.2 times that", () => {
        assert.deepEqual(listMissed("preloaded", { bootstrap: 101 }), ["preloaded: bootstrap"]);
        for (const kind of ["minimal", "default"] as const) {
            assert.deepEqual(listMissed(kind, { bootstrap: 119 }), []);
            assert.deepEqual(listMissed(kind, { bootstrap: 121 }), [`${kind}: bootstrap`]);
        }
    });

    it("miss the goal if any upgrade to a patch release has evicted a pod", () => {
        assert.deepEqual(listMissed("preloaded", {}, { evictions: 1 }, {}), ["preloaded: evictions in all upgrades"]);
        assert.deepEqual(listMissed("preloaded", { evictions: 1, isPatch: false }), []);
    });

    it("judge times by their median, and miss the goal if one request of any run has failed", () => {
        assert.deepEqual(listMissed("preloaded", {}, { upgrade: 500, failedRequests: 1 }, {}), [
            "preloaded: failed requests in all upgrades",
        ]);
    });
});
