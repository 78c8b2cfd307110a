import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isCordon, isScript, type Matcher, serviceActionOf } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";

const ONE = { plain: true, role: "controller+worker", cp: "c1", pools: { pool: "w1" } } as const;
const THREE = { ...ONE, cp: "c1 c2 c3" };
const REPLACED = { cp: "c1 c2 c3=c4" };
const SSD = { labels: { disk: "ssd" } };
const NO_NODE = /the removal of \S+ would be refused: .*\s+no remaining Node suits the node affinity/;
const hasLeftEtcd: Matcher = (event) => serviceActionOf(event) === "end";
const claimsC3: Matcher = ({ detail, values }) =>
    detail.includes("/nodes/c3") && values?.["body"]?.includes("pulumi-mke/token") === true;

async function killAt(scene: Scene, matcher: Matcher, edit: Partial<SceneProgram> = {}): Promise<void> {
    scene.once(matcher, scene.kill);
    await scene.tryUp(edit);
    await scene.wait(120);
}

describeScenes("the live preview of a delete", __filename, [
    {
        title: "fails for the last worker if its pods do not tolerate the controllers, unless the command spares it",
        start: THREE,
        async play(scene) {
            scene.apps.add({ name: "web", replicas: 1, on: ["w1"] });
            assert.match(await scene.preview({ pools: {} }), NO_NODE);
            assert.equal(await scene.preview({ pools: {} }, { excludes: ["w1"] }), "");
            assert.match(scene.log.join("\n"), /was not checked: `--exclude` spares w1/);
        },
    },
    ...[true, false].map((plain) => ({
        title: `fails for the only labelled ${plain ? "plain worker" : "worker of a pool"}, unless the run labels another`,
        start: { ...ONE, plain, pools: { pool: "w1 w2 w3" } },
        async play(scene: Scene) {
            await scene.up({ per: { w1: SSD } });
            scene.apps.add({ name: "web", replicas: 1, on: ["w1"], nodeSelector: SSD.labels });
            const pools = { pool: "- w2 w3" };
            assert.match(await scene.preview({ pools }), NO_NODE);
            assert.equal(await scene.preview({ pools, per: { w3: SSD } }), "");
            assert.equal(scene.log.filter((line) => line.includes("unless this changes first")).length, 1);
            await scene.up({ pools, per: { w3: SSD } });
            assert.deepEqual(scene.erased, ["w1"]);
        },
    })),
    {
        title: "passes after a killed revert has joined the host again, and one run finishes the replacement",
        start: THREE,
        async play(scene) {
            await killAt(scene, hasLeftEtcd, REPLACED);
            await killAt(scene, isScript("token-invalidate"));
            assert.equal(await scene.preview(REPLACED), "");
            await scene.up(REPLACED);
            assert.deepEqual([scene.erased, scene.sim.cluster.etcd.members.length], [["c3", "c3"], 3]);
        },
    },
    {
        title: "fails after a killed revert has adopted the node again, with advice that works",
        start: THREE,
        async play(scene) {
            await killAt(scene, isCordon, REPLACED);
            await killAt(scene, claimsC3);
            assert.match(await scene.preview(REPLACED), /would be refused: the node was claimed by another resource/);
            assert.match(await scene.tryUp(REPLACED), /the node was claimed by another resource/);
            for (const edit of [{}, REPLACED]) {
                assert.equal(await scene.preview(edit), "");
                await scene.up(edit);
            }
        },
    },
    {
        title: "checks the host of a worker whose Node a killed removal has deleted",
        start: ONE,
        async play(scene) {
            await killAt(scene, isScript("reset"), { pools: {} });
            assert.equal(await scene.preview({ pools: {} }), "");
            assert.match(scene.log.join("\n"), /the removal of \S+ passes the preview's checks/);
            scene.sim.getHost("w1").powerOff();
            const errors = await scene.preview({ pools: {} });
            assert.equal(errors === "", (await scene.tryUp({ pools: {} })) === "", errors);
        },
    },
]);
