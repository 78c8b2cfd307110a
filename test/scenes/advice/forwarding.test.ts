import assert from "node:assert/strict";
import { isCordon } from "../../world/engine/events";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const start = { plain: true, cp: "c1", role: "controller" } as const;
const WITH_W1 = { pools: { pool: "w1" } };
const CASES = [
    { subject: "a new worker", host: "w1", edit: WITH_W1 },
    { subject: "a new controller", host: "c2", edit: { cp: "c1 c2" } },
    { subject: "the helper controller", host: "c1", edit: WITH_W1 },
];

describeScenes("an SSH server that forbids forwarding", __filename, [
    ...CASES.map(({ subject, host, edit }): SceneCase => ({
        title: `is found by the preview on ${subject}, and the run passes once it is configured as advised`,
        start,
        async play(scene) {
            const advice = /forbids port forwarding[^]*`DisableForwarding no`/;
            scene.sim.getHost(host).forbidsForwarding = true;
            assert.match((await scene.preview(edit)) + scene.warnings, advice);
            assert.match(await scene.tryUp(edit), advice);
            scene.sim.getHost(host).forbidsForwarding = false;
            await scene.up(edit);
        },
    })),
    {
        title: "is found on a leaving etcd leader by the preview, and before the drain",
        start: { plain: true, cp: "c1 c2 c3" },
        async play(scene) {
            const edit = { cp: "c2 c3" };
            scene.sim.getHost("c1").forbidsForwarding = true;
            await scene.preview(edit);
            assert.match(scene.log.join(), /forbids port forwarding/);
            assert.match(await scene.tryUp(edit), /`DisableForwarding no`/);
            assert.ok(!scene.sim.events.some(isCordon));
            scene.sim.getHost("c1").forbidsForwarding = false;
            await scene.up(edit);
        },
    },
]);
