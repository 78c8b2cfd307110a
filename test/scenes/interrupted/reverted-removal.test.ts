import assert from "node:assert/strict";
import { type Matcher, serviceActionOf } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const WORKER = { cp: "c1", pools: { pool: "w1" } } as const;
const CONTROLLERS = { cp: "c1 c2", plane: { backup: { skip: true } } } as const;

const isService =
    (action: string): Matcher =>
    (event) =>
        serviceActionOf(event) === action;

async function killAt(scene: Scene, step: Matcher, edit: Partial<SceneProgram>): Promise<void> {
    scene.once(step, scene.kill);
    await scene.tryUp(edit);
    await scene.wait(10);
}

describeScenes("the revert of a removal that was killed after its drain", __filename, [
    {
        title: "enables the service again",
        start: WORKER,
        async play(scene) {
            await killAt(scene, isService("disable"), { pools: {} });
            await scene.up();
            scene.sim.getHost("w1").powerOff();
            scene.sim.getHost("w1").powerOn();
            await scene.wait();
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    },
    {
        title: "starts a replaced worker without erasing it",
        start: WORKER,
        async play(scene) {
            await killAt(scene, isService("stop"), { pools: { pool: "w2" } });
            await scene.up();
            assert.deepEqual([scene.usable, scene.erased], [["c1", "w1"], ["w2"]]);
        },
    },
    {
        title: "takes back the second of two controllers, which has left etcd",
        start: CONTROLLERS,
        async play(scene) {
            await killAt(scene, isService("end"), { cp: "c1" });
            await scene.up();
            assert.deepEqual(scene.usable, ["c1", "c2"]);
        },
    },
    {
        title: "does not erase a half-removed controller whose volume would go with its Node",
        start: CONTROLLERS,
        async play(scene) {
            scene.once(isService("disable"), () =>
                scene.apps.add({ name: "db", kind: "StatefulSet", volume: "topolvm", on: ["c2"] }),
            );
            await killAt(scene, isService("end"), { cp: "c1 c3" });
            assert.match(await scene.preview(), /it cannot join again.*\n.*data-db-0/);
            const error = await scene.tryUp();
            assert.match(error, /it cannot join again.*\n.*data-db-0[^]*Back the data up/);
            assert.deepEqual(scene.erased, []);
            assert.equal(await scene.preview({}, advisedOverride(error)), "");
            assert.match(scene.warnings, /loses data.*\s+.*data-db-0/);
            await scene.up({}, advisedOverride(error));
            assert.deepEqual(scene.usable, ["c1", "c2"]);
        },
    },
    {
        title: "rejoins a replaced controller that has left etcd and still has its Node",
        start: CONTROLLERS,
        async play(scene) {
            await killAt(scene, isService("end"), { cp: "c1 c3" });
            assert.deepEqual(scene.erased, []);
            await killAt(scene, isService("start"), {});
            await scene.up();
            assert.deepEqual(
                [scene.sim.memberNames().sort(), scene.erased],
                [
                    ["c1", "c2"],
                    ["c2", "c3"],
                ],
            );
        },
    },
]);
