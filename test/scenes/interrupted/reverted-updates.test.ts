import assert from "node:assert/strict";
import type { Matcher } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import { BALANCER_HOOKS, type Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { K0S_VERSION } from "../../world/sim/cluster-setup";
import { isRestart, NEXT_PATCH, upgradeTo } from "../../world/support/upgrade";
import { failingPod } from "../../world/engine/harm";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const all = { restartTriggers: [1] } as const;
const SMALL = { cp: "c1", pools: { pool: "w1 w2" }, all };
const isLockRelease: Matcher = ({ detail }) => /^DELETE .*pulumi-mke-(node|control-plane)/.test(detail);

function restartOf(name: string): Matcher {
    return (event) => isRestart(event) && event.host === name;
}

async function killAt(scene: Scene, matches: Matcher, edit: Partial<SceneProgram>): Promise<void> {
    scene.once(matches, scene.kill);
    await scene.tryUp(edit);
    await scene.wait(30);
}

describeScenes("the revert of a killed update", __filename, [
    {
        title: "restarts the first controller once the interrupted one is back in the balancer",
        start: { cp: "c1 c2 c3", balancer: "nlb", all, plane: { hooks: BALANCER_HOOKS } },
        async play(scene) {
            await killAt(scene, restartOf("c2"), { all: { restartTriggers: [2] } });
            let served: string[] = [];
            scene.once(restartOf("c1"), () => (served = scene.served));
            await scene.up();
            assert.deepEqual([served, leftovers(scene.sim, ["c1", "c2", "c3"])], [["c2", "c3"], []]);
        },
    },
    ...[true, false].map((isHealthy): SceneCase => ({
        title: `${isHealthy ? "restarts" : "defers"} a worker that precedes ${isHealthy ? "a healthy" : "a damaged"} interrupted one`,
        start: SMALL,
        async play(scene) {
            await killAt(scene, restartOf("w2"), { args: { pool: { restartTriggers: [2] } } });
            if (!isHealthy) failingPod("kube-proxy").set(scene.sim.getHost("w2"), true, scene.sim);
            const errors = await scene.tryUp({}, { parallel: 1 });
            assert.equal(errors === "", isHealthy, errors);
            assert.equal(scene.sim.events.filter(restartOf("w1")).length, isHealthy ? 2 : 1);
        },
    })),
    ...Object.entries({ label: { labels: { tier: "gold" } }, taint: { taints: ["tier=gold:PreferNoSchedule"] } }).map(
        ([name, w1]): SceneCase => ({
            title: `removes a new ${name}`,
            start: SMALL,
            async play(scene) {
                await killAt(
                    scene,
                    ({ detail, values }) => detail.endsWith("nodes/w1") && /gold/.test(values?.["body"] ?? ""),
                    { per: { w1 } },
                );
                assert.match(JSON.stringify(scene.node("w1")), /gold/);
                await scene.up();
                assert.doesNotMatch(JSON.stringify(scene.node("w1")), /tier/);
            },
        }),
    ),
    {
        title: "finds a label that only Pulumi's state lacks",
        start: SMALL,
        async play(scene) {
            await killAt(scene, isLockRelease, { per: { w1: { labels: { tier: "gold" } } } });
            assert.match(JSON.stringify(scene.node("w1")), /gold/);
            await scene.up();
            assert.doesNotMatch(JSON.stringify(scene.node("w1")), /tier/);
        },
    },
    {
        title: "reports a controller's upgrade that only Pulumi's state lacks",
        remainingDrift: /an unfinished upgrade left the controllers on/,
        start: { cp: "c1 c2 c3", role: "controller", all },
        async play(scene) {
            await killAt(scene, isLockRelease, { plane: upgradeTo(scene.sim, NEXT_PATCH) });
            assert.equal(scene.stack.state.get("cp-n1")?.outs["k0sVersion"], K0S_VERSION);
            await scene.up();
            assert.match(scene.warnings, /an unfinished upgrade left the controllers/);
        },
    },
    {
        title: "returns a controller to service whose new minor version has started",
        start: { ...SMALL, plane: { upgrade: "in-place", k0s: { version: K0S_VERSION } } },
        async play(scene) {
            const { k0s } = upgradeTo(scene.sim, "v1.37.0+k0s.0");
            await killAt(scene, restartOf("c1"), { plane: { k0s: { ...k0s, allowUnknownMinor: "1.37" } } });
            assert.deepEqual(scene.usable, ["w1", "w2"]);
            await scene.up();
            assert.match(scene.warnings, /no rollback: .* has already started/);
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
        },
    },
]);
