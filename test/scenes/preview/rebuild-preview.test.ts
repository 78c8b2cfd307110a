import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";

describeScenes("the live preview of a rebuild", __filename, [
    {
        title: "names the volume that went with the old machine",
        start: { cp: "c1", role: "controller", pools: { pool: "w1" } },
        async play(scene) {
            scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            scene.sim.getHost("w1").replaceWithBlankMachine({ keepsHostKey: true });
            await scene.wait(120);
            await scene.refresh();
            assert.equal(await scene.preview(), "");
            assert.match(scene.warnings, /rebuild loses data.*\s+.*data-db-0/);
        },
    },
]);
