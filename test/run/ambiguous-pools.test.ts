import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Program } from "../../provider/run/program";
import type { NodeOutputs } from "../../provider/state/outputs";

function droppedBy(pools: readonly string[], stored: Partial<NodeOutputs>): string | undefined {
    const program = new Program();
    for (const component of pools)
        program.recordCheck(
            "worker",
            {},
            { intent: { hosts: '[{"key":"z"}]' } },
            { owner: `${component}z`, lifecycle: { component } },
        );
    const node = { role: "worker", owner: "worker-gpu-a", host: "10.0.0.9", nodeName: "w9", ...stored };
    return program.findComponentThatDropped(node as NodeOutputs)?.prefix;
}

describe("a deleted node whose name fits two pools", () => {
    const both = ["worker-", "worker-gpu-"];

    it("takes the settings of neither", () => {
        assert.equal(droppedBy(both, {}), undefined);
        assert.equal(droppedBy(["worker-gpu-"], {}), "worker-gpu-");
    });

    it("is assigned by its recorded component, or by a key that is its address", () => {
        assert.equal(droppedBy(both, { lifecycle: { component: "worker-" } }), "worker-");
        assert.equal(droppedBy(both, { owner: "worker-gpu-10.0.0.9" }), "worker-gpu-");
    });
});
