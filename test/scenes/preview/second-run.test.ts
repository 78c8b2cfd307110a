import assert from "node:assert/strict";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { NEXT_PATCH, runningVersion, upgradeTo } from "../../world/support/upgrade";
import { describeScenes } from "../../world/engine/describe-scenes";

const START = { cp: "c1 c2", pools: { pool: "w1" } } as const;

async function previewLog(scene: Scene, edit: Partial<SceneProgram>, mode = "live"): Promise<string> {
    assert.equal(await scene.preview(edit, { env: { PULUMI_MKE_PREVIEW: mode } }), "");
    return scene.log.join("\n");
}

function assertFirstAndWorkerWait(log: string): void {
    assert.deepEqual(log.match(/\S+(?=: warning: a second `pulumi up` is needed)/g), ["cp-n1"]);
    assert.match(log, /upgrades c1 .* in the second run/);
    assert.match(log, /upgrades c2 .* once a third controller has joined/);
    assert.match(log, /upgrades w1 .* in the second run, after c1/);
}

describeScenes("the preview of a plain edit", __filename, [
    {
        title: "names the nodes that an upgrade leaves for a second run if it adds a third controller",
        start: START,
        async play(scene) {
            const edit = { cp: "c1 c2 c3", all: upgradeTo(scene.sim, NEXT_PATCH) };
            assertFirstAndWorkerWait(await previewLog(scene, edit));
            assert.match(await previewLog(scene, edit, "offline"), /cp-n1: warning: a second `pulumi up`/);
            await scene.up(edit);
            const isOld = (name: string): boolean => runningVersion(scene.sim.getHost(name)) !== NEXT_PATCH;
            assert.deepEqual(["c1", "c2", "c3", "w1"].filter(isOld), ["c1", "w1"]);
            assert.doesNotMatch(await previewLog(scene, edit), /second/);
        },
    },
    {
        title: "asks for a second run if an upgrade replaces a dead controller of three, unless that is the first",
        start: { ...START, cp: "c1 c2 c3", plane: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            const all = upgradeTo(scene.sim, NEXT_PATCH);
            scene.sim.getHost("c3").powerOff();
            await scene.wait();
            assertFirstAndWorkerWait(await previewLog(scene, { cp: "c1 c2 c4", all }));
            scene.sim.getHost("c3").powerOn();
            await scene.wait();
            scene.sim.getHost("c1").powerOff();
            await scene.wait();
            assert.doesNotMatch(await previewLog(scene, { cp: "c4 c2 c3", all }), /second/);
        },
    },
    {
        title: "asks for a second run to upgrade a node that it adopts",
        start: { ...START, cp: "c1" },
        async play(scene) {
            scene.sim.addJoinedNode("w2", "worker");
            const edit = { pools: { pool: "w1 w2" }, all: upgradeTo(scene.sim, NEXT_PATCH) };
            assert.match(await previewLog(scene, edit), /warning: a second `pulumi up` is needed to upgrade w2/);
        },
    },
    {
        title: "fails if a controller is dropped while workers get a new minor version",
        start: { ...START, cp: "c1 c2 c3" },
        async play(scene) {
            const minor = upgradeTo(scene.sim, "v1.37.0+k0s.0");
            for (const cp of ["c1 c2 - c4", "- - - c4 c5 c6"])
                assert.match(await scene.preview({ cp, all: minor }), /would be refused: .*\s+Pulumi would remove/);
            await previewLog(scene, { cp: "c1 c2 c4", all: minor });
            await previewLog(scene, { cp: "c1 c2 - c4", plane: minor });
        },
    },
    {
        title: "passes a minor upgrade if the dropped controller is not targeted, or has left the state",
        start: { ...START, cp: "c1 c2 c3 c4" },
        async play(scene) {
            const edit = { cp: "c1 c2 c3", all: upgradeTo(scene.sim, "v1.37.0+k0s.0") };
            assert.equal(await scene.preview(edit, { targets: ["cp-n1", "cp-n2", "cp-n3", "pool-n1"] }), "");
            scene.stack.state.delete("cp-n4");
            assert.equal(await scene.preview(edit), "");
            assert.match(scene.log.join("\n"), /one still runs \S+ \(.*c4\)/);
        },
    },
    {
        title: "calls only drift a repair",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            await scene.up({ args: { pool: { installFlags: ["--debug"] } } });
            const edit = { args: { pool: { labels: { a: "b" } } } };
            assert.match(await previewLog(scene, edit), /live: applies `installFlags`, `labels` to w1(?! and)/);
            scene.sim.getHost("w1").stopService();
            assert.match(await previewLog(scene, edit), /to w1 and repairs w1: k0sworker is not running(?!;)/);
        },
    },
]);
