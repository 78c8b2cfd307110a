import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isCordon } from "../../world/engine/events";

const START = { plain: "by position", cp: "c1", pools: { pool: "w1 w2" } } as const;
const REPLACED = { pools: { pool: "w1 w3" } };

describeScenes("the errors of a removal", __filename, [
    {
        title: "give one line to a node whose successor has failed to join",
        start: START,
        async play(scene) {
            scene.sim.getHost("w3").failingScripts.set("install-service", "No space left on device");
            const errors = await scene.tryUp(REPLACED, { continueOnError: true });
            assert.match(errors, /No space left on device/);
            assert.match(
                errors,
                /\npool-n2: waiting for its turn on \S+: it stays in the cluster, because "pool-n2" did not join$/,
            );
        },
    },
    {
        title: "are not also warnings in the preview of a dead worker's replacement",
        start: START,
        async play(scene) {
            scene.sim.getHost("w2").powerOff();
            await scene.wait(600);
            assert.match(await scene.preview(REPLACED), /would be refused: the host is unreachable/);
            assert.doesNotMatch(scene.warnings, /would be refused/);
        },
    },
    {
        title: "say where to set a timeout directly after the advice to raise it",
        start: START,
        async play(scene) {
            scene.once(isCordon, () =>
                scene.sim.world.requests.intercept(({ type, what }) =>
                    type === "api" && what.includes("/pods") ? 503 : undefined,
                ),
            );
            assert.match(await scene.tryUp({ pools: { pool: "w1" } }), /raise `timeouts.api`.\nSet that timeout on/);
        },
    },
    {
        title: "name a failed action on the service in plain words",
        start: START,
        async play(scene) {
            scene.sim.getHost("w2").failingScripts.set("service", "Job for k0sworker.service failed");
            assert.match(await scene.tryUp({ pools: { pool: "w1" } }), /disabling k0sworker on /);
        },
    },
]);
