/** An adopted, air-gapped cluster has the image bundle that another tool uploaded. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { isRestart, NEXT_PATCH, runningVersion, upgradeTo } from "../../world/support/upgrade";

const IMAGES = "/var/lib/k0s/images";
const BUNDLE = `${IMAGES}/bundle.tar`;
const PRESERVED = "/var/lib/pulumi-mke/preserved";
const NODES = ["c1", "w1"];
const START = { cp: "c1", pools: { pool: "w1" } };
const REFUSAL = /would overwrite files that pulumi-mke did not create\s+\S+bundle.tar[^]*Declare each file/;

const withBundle = (content: string): SharedInputs => ({ files: { [BUNDLE]: { content } } });
const upgrade = ({ sim }: Scene): SharedInputs => ({ ...upgradeTo(sim, NEXT_PATCH), ...withBundle("new") });

function uploadBundles({ sim }: Scene): void {
    for (const name of NODES) sim.getHost(name).files.write(BUNDLE, "old");
}

function assertReplaced({ sim }: Scene): void {
    for (const name of NODES) {
        const { files } = sim.getHost(name);
        assert.deepEqual([files.list(IMAGES), files.text(BUNDLE)], [["bundle.tar"], "new"]);
        const copies = files.list(PRESERVED).map((directory) => files.text(`${PRESERVED}/${directory}${BUNDLE}`));
        assert.deepEqual(copies, ["old"]);
    }
}

describeScenes("an image bundle that pulumi-mke did not upload", __filename, [
    ...[true, false].map((plain) => ({
        title: `is replaced by an upgrade of ${plain ? "plain nodes" : "components"} once the program has declared it`,
        start: { ...START, plain },
        async play(scene: Scene) {
            uploadBundles(scene);
            await scene.up({ all: withBundle("old") });
            assert.equal(await scene.preview({ all: upgrade(scene) }), "");
            let atFirstRestart: unknown;
            scene.once(isRestart, () => {
                const { files } = scene.sim.getHost("w1");
                atFirstRestart = [files.text(BUNDLE), files.text(`${BUNDLE}.pulumi-mke-next`)];
            });
            await scene.up({ all: upgrade(scene) });
            assert.deepEqual(atFirstRestart, ["old", "new"]);
            assert.equal(runningVersion(scene.sim.getHost("w1")), NEXT_PATCH);
            assertReplaced(scene);
        },
    })),
    {
        title: "fails the preview and the upgrade before any restart if a worker has not declared it",
        start: START,
        async play(scene) {
            uploadBundles(scene);
            await scene.up({ plane: withBundle("old") });
            assert.match(await scene.preview({ all: upgrade(scene) }), REFUSAL);
            assert.match(await scene.tryUp({ all: upgrade(scene) }), REFUSAL);
            assert.deepEqual(scene.sim.events.filter(isRestart), []);

            await scene.up({ all: withBundle("old") });
            await scene.up({ all: upgrade(scene) });
            assertReplaced(scene);
        },
    },
    {
        title: "is replaced without an upgrade, by the run after a killed one",
        start: START,
        async play(scene) {
            uploadBundles(scene);
            await scene.up({ all: withBundle("old") });
            scene.once(({ detail }) => detail === "upload-begin", scene.kill);
            await scene.tryUp({ all: withBundle("new") });
            await scene.up({ all: withBundle("new") });
            assertReplaced(scene);
        },
    },
    {
        title: "is not the only refusal about a worker's host that fails the preview despite earlier changes",
        start: START,
        async play(scene) {
            const files = { "/etc/k0s/containerd.d/mirror.toml": { content: "version = 2\n" } };
            const errors = await scene.preview({ plane: { restartTriggers: ["1"] }, args: { pool: { files } } });
            assert.match(errors, /the update would be refused: k0s would fail at its next start/);
        },
    },
]);
