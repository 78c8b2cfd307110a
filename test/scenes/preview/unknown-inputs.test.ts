/** An input comes from a resource that the same run changes, so the preview must announce the worst case. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { serviceActionOf } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { upgradeTo } from "../../world/support/upgrade";

const START = { cp: "c1", pools: { pool: "w1" }, plain: true };
const PROFILE = { k0sConfig: { spec: { workerProfiles: [{ name: "default", values: { maxPods: 200 } }] } } };
const DYNAMIC = { installFlags: ["--enable-dynamic-config"] };

/** Returns the resources whose `Effect` line matches. */
async function announced(
    scene: Scene,
    edit: Partial<SceneProgram>,
    unknownInputs: Record<string, string[]>,
    effect = /k0s restarts/,
): Promise<string[]> {
    assert.equal(await scene.preview(edit, { unknownInputs }), "");
    const lines = scene.log.filter((line) => effect.test(line.split("Effect: ")[1] ?? ""));
    return lines.map((line) => line.replace(/: .*/s, "")).sort();
}

function restarted({ sim }: Scene): unknown[] {
    return sim.events.filter((event) => serviceActionOf(event) === "restart").map(({ host }) => host);
}

const LAYOUTS = [
    { title: "plain nodes", start: START, names: ["c1", "w1"] },
    { title: "components", start: { ...START, plain: false }, names: ["cp-n1", "pool-n1"] },
] as const;

const unknownConfig = LAYOUTS.map(({ title, start, names }): SceneCase => ({
    title: `an unknown k0sConfig names the restart of the workers of ${title}, and up restarts them only if needed`,
    start,
    async play(scene) {
        const unknownInputs = { [names[0]]: ["k0sConfig"] };
        assert.deepEqual(await announced(scene, {}, unknownInputs), names);
        await scene.up();
        assert.deepEqual(restarted(scene), []);
        assert.deepEqual(await announced(scene, { plane: PROFILE }, unknownInputs), names);
        await scene.up({ plane: PROFILE });
        assert.deepEqual([...new Set(restarted(scene))], ["c1", "w1"]);
    },
}));

describeScenes("a preview with unknown inputs", __filename, [
    ...unknownConfig,
    {
        title: "an unknown section names the workers only if they load a setting in it",
        start: START,
        async play(scene) {
            for (const section of ["spec", "spec.api", "spec.network", "spec.images", "spec.konnectivity"])
                assert.deepEqual(await announced(scene, {}, { c1: [`k0sConfig.${section}`] }), ["c1", "w1"], section);
            for (const section of ["spec.api.sans", "spec.extensions", "spec.network.kubeProxy"])
                assert.deepEqual(await announced(scene, {}, { c1: [`k0sConfig.${section}`] }), ["c1"], section);
        },
    },
    {
        title: "with dynamic configuration, an unknown value names the restart that it may need",
        start: {
            cp: "c1",
            plain: true,
            role: "controller",
            plane: DYNAMIC,
            installedWith: { c1: DYNAMIC.installFlags },
        },
        async play(scene) {
            const charts = "k0sConfig.spec.extensions";
            assert.deepEqual(await announced(scene, {}, { c1: [charts] }), []);
            assert.deepEqual(await announced(scene, {}, { c1: [charts, "installFlags"] }), ["c1"]);
            assert.deepEqual(await announced(scene, {}, { c1: ["k0sConfig.spec.network"] }), ["c1"]);
        },
    },
    {
        title: "unknown files name the restart of containerd, and an unknown upgrade the drain",
        start: START,
        async play(scene) {
            assert.deepEqual(await announced(scene, {}, { w1: ["files"] }, /containerd restarts/), ["w1"]);
            const edit = { all: upgradeTo(scene.sim, "v1.36.4+k0s.0") };
            const unknownInputs = { c1: ["upgrade", "drain.enabled"], w1: ["upgrade", "hooks"] };
            assert.deepEqual(await announced(scene, edit, unknownInputs, /drained and upgraded/), ["c1", "w1"]);
        },
    },
]);
