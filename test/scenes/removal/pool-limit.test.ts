import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { ran, type Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";

const HOOK = "sleep 40";
const base = {
    cp: "c1",
    role: "controller",
    pools: { pool: "w1 w2 w3" },
    all: { hooks: { beforeStop: [HOOK] }, timeouts: { lock: 60 } },
} as const;
const FORMS = [
    { subject: "a pool's dropped hosts", plain: false, pool: "w1" },
    { subject: "dropped plain workers", plain: true, pool: "w1" },
    { subject: "replaced plain workers", plain: true, pool: "w1 w2=w4 w3=w5" },
];

function limit(plain: boolean, maxUnavailable: number): Partial<SceneProgram> {
    const inputs: object = plain ? { pool: { name: "pool", maxUnavailable } } : { maxUnavailable };
    return { args: { pool: inputs } };
}

async function leaveTogether(scene: Scene, edit: Partial<SceneProgram>): Promise<boolean> {
    const times: number[] = [];
    scene.on((event) => ran(HOOK)(event) && times.push(scene.sim.now));
    await scene.up(edit);
    assert.deepEqual([...scene.erased].sort(), ["w2", "w3"]);
    return Math.max(...times) - Math.min(...times) < 40;
}

describeScenes("a `maxUnavailable` that changes in the edit that removes workers", __filename, [
    ...FORMS.flatMap(({ subject, plain, pool }) =>
        [1, 2].map((count) => ({
            title: `lets ${subject} leave ${count} at a time`,
            start: { ...base, plain, ...limit(plain, 3 - count) },
            async play(scene: Scene) {
                assert.equal(await leaveTogether(scene, { pools: { pool }, ...limit(plain, count) }), count === 2);
            },
        })),
    ),
    {
        title: "lets a removal pass another stack's broken node that used up the limit, as advised",
        start: { ...base, all: { ...base.all, preflight: { maxNotReadyWorkers: 1 } }, ...limit(false, 1) },
        async play(scene) {
            scene.sim.getHost("w2").powerOff();
            await scene.wait(120);
            scene.stack.state.delete("pool-n2");
            const pools = { pool: "w1" };
            assert.match(await scene.tryUp({ pools }), /raise `maxUnavailable` on the pool's nodes/);
            await scene.up({ pools, ...limit(false, 2) });
            assert.deepEqual(scene.erased, ["w3"]);
        },
    },
]);
