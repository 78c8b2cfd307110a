import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { HostReport, HostState } from "../../provider/inspect/host-report";
import { type Inspection, type InspectionOutcome, summarizeInspection } from "../../provider/inspect/inspection";
import type { ClusterReport } from "../../provider/inspect/report";

const host = (state: HostState): HostReport => ({ name: "n", host: "10.0.0.1", role: "worker", state });
const FINE = { ghosts: [], problems: [] } as unknown as ClusterReport;
const GHOST = { ghosts: [{}], problems: ["a ghost"] } as unknown as ClusterReport;
const UNSTABLE = { ghosts: [], problems: ["Node w1 is NotReady"] } as unknown as ClusterReport;

describe("the result of an inspection", () => {
    const cases: readonly (readonly [
        states: HostState[],
        cluster: Inspection["clusters"][number],
        result: InspectionOutcome,
    ])[] = [
        [["as-described", "as-described"], FINE, "as-described"],
        [["as-described", "drift"], FINE, "drift"],
        [["as-described"], UNSTABLE, "drift"],
        [["drift", "refused"], FINE, "refused"],
        [["as-described"], GHOST, "refused"],
        [["refused", "unknown"], GHOST, "unknown"],
        [["as-described"], { error: "nobody answers" }, "unknown"],
    ];
    for (const [states, cluster, result] of cases) {
        const words = "error" in cluster ? "no cluster" : cluster.problems.join() || "a stable cluster";
        it(`is ${result} for hosts that are ${states.join(" and ")}, and ${words}`, () => {
            assert.equal(summarizeInspection({ hosts: states.map(host), clusters: [cluster] }), result);
        });
    }
});
