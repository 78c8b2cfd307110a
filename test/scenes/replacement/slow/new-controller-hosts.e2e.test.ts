import assert from "node:assert/strict";
import { it } from "mocha";
import { adopt, BALANCED, installed, nodeNames, outputOf, programOf } from "../../e2e/edits";
import { describeEngine } from "../../e2e/scene";

describeEngine("replacing every address in a control plane's list", (start) => {
    it("is checked by the preview, and takes one up", async () => {
        const scene = await start(["c2", "c3", "w1"], BALANCED);
        const edit = { controllers: ["c1"], workers: ["w1"] } as const;
        await adopt(scene, edit);
        const program = programOf(scene, { ...edit, controllers: ["c2", "c3"] });
        const preview = await outputOf(scene, () => scene.engine.preview(program));
        assert.match(preview, /live: joins the cluster as c2/);
        // The Automation API passes `--skip-preview`.
        await scene.engine.up(program);
        assert.deepEqual(installed(scene), ["c2", "c3", "w1"]);
        assert.deepEqual(nodeNames(scene), ["c2", "c3", "w1"]);
    });
});
