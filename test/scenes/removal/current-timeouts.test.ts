/** Tests that a removal follows the advice of a timeout's or a lock's error, although Pulumi passes it only the stored inputs. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isScript } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import { RESOURCES } from "../../world/sim";

const START = {
    plain: true,
    cp: "c1",
    pools: { pool: "w1 w2" },
    role: "controller",
    all: { timeouts: { lock: 10 } },
} as const;
const RAISED = { all: { timeouts: { lock: 300 } } };
const LOCK = "pulumi-mke-node-w2";
const DROPPED = { pools: { pool: "w1" } };

/** Another stack holds the lock of w2, and releases it after 200 s unless it is `stale`. */
function holdLock({ sim }: Scene, { stale = false } = {}): void {
    const { store } = sim.cluster;
    const now = new Date().toISOString();
    store.delete(RESOURCES.leases, LOCK, "kube-system");
    store.create(RESOURCES.leases, {
        metadata: { name: LOCK, namespace: "kube-system", labels: { "app.kubernetes.io/managed-by": "pulumi-mke" } },
        spec: {
            holderIdentity: "organization/project/other/c9",
            leaseDurationSeconds: stale ? 60 : 600,
            acquireTime: now,
            renewTime: now,
        },
    });
    if (!stale) sim.world.clock.after(200, () => store.delete(RESOURCES.leases, LOCK, "kube-system"));
}

const droppedScenes = [true, false].map((plain): SceneCase => ({
    title: `applies a raised \`timeouts.lock\` to a dropped ${plain ? "plain resource" : "host of a component"}`,
    start: { ...START, plain },
    async play(scene) {
        holdLock(scene);
        const errors = await scene.tryUp(DROPPED);
        await scene.up({ ...DROPPED, ...RAISED });
        assert.match(errors, /raise `timeouts\.lock`[^]*any node that remains/);
        assert.deepEqual(scene.erased, ["w2"]);
    },
}));

describeScenes("a removal that has timed out", __filename, [
    ...droppedScenes,
    {
        title: "applies a raised `timeouts.hook` to an abandoned join",
        start: { ...START, ...DROPPED, all: { timeouts: { hook: 10 }, hooks: { beforeStop: ["sleep 40"] } } },
        async play(scene) {
            scene.once(isScript("token-invalidate"), scene.kill);
            await scene.tryUp({ pools: START.pools });
            await scene.wait();
            assert.match(await scene.tryUp(), /timeouts\.hook/);
            await scene.up({ all: { timeouts: { hook: 100 } } });
            assert.deepEqual(scene.erased, ["w2"]);
        },
    },
    {
        title: "applies `lock.adoptStale` to a dropped plain resource",
        start: { ...START, ...RAISED },
        async play(scene) {
            holdLock(scene, { stale: true });
            assert.match(await scene.tryUp(DROPPED), /set `lock\.adoptStale: true`/);
            await scene.up({ ...DROPPED, all: { lock: { adoptStale: true } } });
            assert.deepEqual(scene.erased, ["w2"]);
        },
    },
    {
        title: "advises storing the timeout first in a destroy",
        start: { ...START, plain: false, plane: { onDestroy: "reset" } },
        async play(scene) {
            holdLock(scene);
            assert.match(await scene.destroy(), /first store a higher one/);
            await scene.up(RAISED);
            assert.equal(await scene.destroy(), "");
        },
    },
]);
