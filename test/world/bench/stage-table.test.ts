/** Tests the table of stage durations that the benchmarks print. */
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { stageTable } from "./stage-table";

describe("stageTable", () => {
    it("sums the seconds of each stage per node, and ignores progress lines and short stages", () => {
        const output = [
            " +  pulumi:pulumi:Stack creating (9s) c2: joining etcd … voter after 9.0 s",
            "    c2: joining etcd … 10 s so far: a learner",
            "    c2: joining etcd … voter after 12.4 s",
            "    c1: checking … done after 0.1 s",
            "    c1: waiting for the Node … c1 is Ready after 3.0 s",
            "    c1: waiting for the Node … c1 is Ready after 1.5 s",
            "    c1: joined after 64.3 s",
        ];
        assert.deepEqual(stageTable(output.join("\n")).split("\n"), [
            "| Stage                | c1  | c2   |",
            "| -------------------- | --- | ---- |",
            "| joining etcd         |     | 12.4 |",
            "| waiting for the Node | 4.5 |      |",
        ]);
    });
});
