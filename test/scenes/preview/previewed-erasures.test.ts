// @sampled
/** Pulumi does not call the provider to preview a delete, and a failed run has already stored the new manifest. */
import assert from "node:assert/strict";
import { output } from "@pulumi/pulumi";
import { MkeControllerNode } from "pulumi-mke";
import { UNKNOWN } from "../../../provider/model/raw-object";
import { isEviction, isScript } from "../../world/engine/events";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { registerProgram } from "../../world/engine/scene-program";
import { describeScenes } from "../../world/engine/describe-scenes";

const PLAIN: SceneStart = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" }, role: "controller+worker" };
const DISCARD = { all: { drain: { rules: [{ selector: "app=db", volumes: "discard" as const }] } } };
const NEW_NAMES = { cp: "c4 c5 c6" };

function addDatabase(scene: Scene): void {
    scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w2"], volume: "local" });
}

async function failJoinOfW5(scene: Scene): Promise<void> {
    scene.sim.getHost("w5").failingScripts.set("install-service", "no space left on device");
    assert.match(await scene.tryUp({ pools: { pool: "w1 w5" } }), /no space left/);
    scene.sim.getHost("w5").failingScripts.clear();
}

describeScenes("the erasures that a preview shows", __filename, [
    {
        title: "include a worker and its data after the run that dropped it has failed",
        start: { ...PLAIN, ...DISCARD },
        async play(scene) {
            addDatabase(scene);
            await failJoinOfW5(scene);
            assert.equal(await scene.preview({ pools: { pool: "w1 w5" } }), "");
            assert.match(scene.log.join("\n"), /10\.93\.0\.19 will be drained, removed and ERASED[^]*data lost/);
        },
    },
    {
        title: "are checked after a failed run",
        start: PLAIN,
        async play(scene) {
            await failJoinOfW5(scene);
            addDatabase(scene);
            assert.match(await scene.preview({ pools: { pool: "w1 w5" } }), /data-db-0/);
        },
    },
    {
        title: "are checked while the addresses of all new controllers are unknown",
        start: PLAIN,
        async play(scene) {
            addDatabase(scene);
            const { sim, stack } = scene;
            const { program } = await registerProgram(sim, stack, { ...PLAIN, pools: { pool: "w1" } }, "preview");
            const cluster = { controllers: [UNKNOWN] };
            const workerFirst = [...program].reverse().map(([name, inputs]) => [name, { ...inputs, cluster }] as const);
            const outcomes = await stack.preview(new Map(workerFirst), { onOutput: () => undefined });
            assert.match(outcomes.flatMap(({ error }) => error?.message ?? []).join(), /data-db-0/);
        },
    },
    {
        title: "include the pending delete of a replaced worker",
        start: { ...PLAIN, ...DISCARD },
        async play(scene) {
            const edit = { pools: { pool: "w1 w2=w5" } };
            scene.apps.add({ name: "web", on: ["w1", "w2"] });
            scene.once(isEviction, scene.kill);
            await scene.tryUp(edit);
            await scene.wait(120);
            addDatabase(scene);
            assert.equal(await scene.preview(edit), "");
            assert.match(scene.log.join("\n"), /10\.93\.0\.19 will be drained, removed and ERASED[^]*data lost/);
        },
    },
    {
        title: "include controllers that no remaining node was declared with, and a half-removed one blocks no retry",
        start: { ...PLAIN, pools: {} },
        async play(scene) {
            assert.equal(await scene.preview(NEW_NAMES), "");
            assert.equal(
                scene.log.filter((line) => /the removal of .* passes the preview's checks/.test(line)).length,
                3,
            );
            scene.once(isScript("reset"), scene.kill);
            await scene.tryUp(NEW_NAMES);
            await scene.wait(120);
            assert.equal(await scene.preview(NEW_NAMES), "");
            assert.equal(scene.log.filter((line) => line.includes("ERASED")).length, 3);
            await scene.up(NEW_NAMES);
            assert.deepEqual(scene.sim.memberNames(), ["c4", "c5", "c6"]);
        },
    },
    {
        title: "make room under the default maxControllers for as many controllers with new names",
        start: { plain: true, cp: "c1 c2 c3 c4", role: "controller" },
        async play(scene) {
            scene.addMachine("c8");
            assert.equal(await scene.preview({ cp: "c5 c6 c7 c8" }), "");
            await scene.up({ cp: "c5 c6 c7 c8" });
            assert.deepEqual(scene.sim.memberNames().toSorted(), ["c5", "c6", "c7", "c8"]);
        },
    },
    {
        title: "are carried out if the new controllers have addresses that are outputs, and depend on each other",
        start: { ...PLAIN, pools: {} },
        async play(scene) {
            const hosts = ["c4", "c5", "c6"].map((name) => ({ name, host: output(scene.sim.getHost(name).address) }));
            await scene.up({
                declare(shared) {
                    const nodes: MkeControllerNode[] = [];
                    const cluster = { controllers: hosts.map(({ host }) => host) };
                    for (const { name, host } of hosts)
                        nodes.push(
                            new MkeControllerNode(name, { ...shared, cluster, host }, { dependsOn: [...nodes] }),
                        );
                    return nodes;
                },
            });
            assert.deepEqual(scene.sim.memberNames(), ["c4", "c5", "c6"]);
        },
    },
    ...[1, 2, 3, 4].map((seed) => ({
        title: `are those of the run that renames all controllers and back, in order ${seed} of calls`,
        start: PLAIN,
        async play(scene: Scene) {
            scene.stack.shuffleCalls(seed);
            const pools = { pool: seed > 2 ? "w3 w4" : "w1 w2" };
            await scene.up({ ...NEW_NAMES, pools });
            assert.equal(await scene.preview(), "");
            const named = scene.log.filter((line) => line.includes("ERASED")).length;
            const { length: erasedBefore } = scene.erased;
            await scene.up();
            assert.deepEqual(scene.sim.memberNames().toSorted(), ["c1", "c2", "c3"]);
            assert.equal(scene.erased.length - erasedBefore, named);
        },
    })),
]);
