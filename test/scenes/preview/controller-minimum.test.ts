/** A deleted plain controller keeps its stored `cluster.minControllers`, whatever the same commit sets. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { registerProgram, type SceneProgram } from "../../world/engine/scene-program";

const limited = (cp: string, minControllers: number) => ({ cp, plane: { cluster: { minControllers } } });
const PLAIN: SceneStart = { plain: true, ...limited("c1 c2 c3", 3) };
const COMPONENT: SceneStart = { ...PLAIN, plain: false };
const REFUSED = /the removal of \S+ would be refused: .*fewer than cluster\.minControllers/;
const unknownHosts = (...names: string[]) => ({
    unknownInputs: Object.fromEntries(names.map((name) => [name, ["host"]])),
});

async function assertPasses(scene: Scene, ...args: Parameters<Scene["preview"]>): Promise<void> {
    assert.equal(await scene.preview(...args), "");
    assert.doesNotMatch(scene.log.join("\n") + scene.warnings, /fewer than cluster\.minControllers/);
}

async function assertWarns(scene: Scene, ...args: Parameters<Scene["preview"]>): Promise<void> {
    assert.equal(await scene.preview(...args), "");
    assert.match(scene.warnings, REFUSED);
    assert.doesNotMatch(scene.log.join("\n"), /passes the preview's checks/);
}

function listing({ sim }: Scene, cp: string, listed: string): Partial<SceneProgram> {
    const controllers = listed.split(" ").map((name) => sim.getHost(name).address);
    return { cp, plane: { cluster: { controllers, minControllers: 1 } } };
}

describeScenes("the live preview of `cluster.minControllers`", __filename, [
    ...[3, 2].map((stored): SceneCase => ({
        title: `fails a shrink to one controller with the stored limit ${stored}, with advice that works`,
        start: { ...PLAIN, ...limited("c1 c2 c3", stored) },
        async play(scene) {
            const error = await scene.preview(limited("c1", 1));
            assert.match(error, REFUSED);
            assert.match(error, /with the lower limit while the resource is still in the program/);
            await scene.up(limited("c1 c2 c3", 1));
            await assertPasses(scene, limited("c1", 1));
            await scene.up(limited("c1", 1));
            assert.deepEqual(scene.erased.toSorted(), ["c2", "c3"]);
        },
    })),
    {
        title: "counts the controllers that join, even if their hosts are unknown",
        start: PLAIN,
        async play(scene) {
            await assertPasses(scene, { cp: "c1 c2 c4" });
            await assertPasses(scene, { cp: "c1 c2 c4" }, unknownHosts("c4"));
            await assertPasses(scene, listing(scene, "c1 c2 c4", "c1 c2"));
            await assertPasses(scene, { cp: "c4 c5 c6" }, unknownHosts("c4", "c5", "c6"));
            assert.match(await scene.preview(limited("c1 c4", 1)), REFUSED);
            assert.match(await scene.preview(limited("c1 c4", 1), unknownHosts("c4")), REFUSED);
        },
    },
    {
        title: "only warns if the program may be incomplete",
        start: PLAIN,
        async play(scene) {
            await assertWarns(scene, listing(scene, "c1 c2", "c1 c2 c3"));
            await assertWarns(scene, listing(scene, "c1 c2", "c1 c2 c4"));
            await assertWarns(scene, limited("c1 c2", 1), { targets: ["c1", "c3"] });
        },
    },
    {
        title: "only warns in a program that declares nodes after an await",
        start: { ...PLAIN, pools: { pool: "w1" } },
        async play({ sim, stack }) {
            const cluster = { controllers: [sim.getHost("c1").address] };
            const late = { plain: true, cp: "", pools: { pool: "w1" }, plane: { cluster } };
            const withLateWorker = async (first: SceneProgram, phase: "preview" | "update") => {
                const batches = [
                    await registerProgram(sim, stack, first, phase),
                    await registerProgram(sim, stack, late, phase),
                ];
                return new Map(batches.flatMap(({ program }) => [...program]));
            };
            const options = { dependencies: new Map([["w1", ["c1", "c2"]]]) };
            const outcomes = await stack.up(await withLateWorker(PLAIN, "update"), options);
            const shrunk = await withLateWorker({ ...PLAIN, ...limited("c1 c2", 1) }, "preview");
            let output = "";
            const onOutput = (text: string): void => void (output += text);
            const previewed = await stack.preview(shrunk, { ...options, onOutput });
            assert.deepEqual(
                [...outcomes, ...previewed].flatMap(({ error }) => error ?? []),
                [],
            );
            assert.match(output, REFUSED);
        },
    },
    {
        title: "only warns if the order of the deletes decides",
        start: PLAIN,
        async play(scene) {
            const limits = { c2: { cluster: { controllers: [scene.sim.getHost("c1").address], minControllers: 1 } } };
            await scene.up({ ...limited("c1 c2 c3", 2), per: limits as never });
            assert.equal(await scene.preview({ ...limited("c1", 1), per: {} }), "");
            assert.match(scene.warnings, REFUSED);
        },
    },
    {
        title: "warns if a replaced controller leaves too, or if the run skips the join",
        start: PLAIN,
        async play(scene) {
            assert.equal(await scene.preview(limited("c1=c4 c2", 2)), "");
            assert.match(scene.warnings, REFUSED);
            await assertWarns(scene, limited("c1 c2 c4", 3), { excludes: ["c4"] });
        },
    },
    {
        title: "does not count a dropped controller that only the state retains",
        start: { ...PLAIN, ...limited("c1 c2 c3", 2) },
        async play(scene) {
            scene.stack.storedOptions.set("c2", { retainOnDelete: true });
            await assertPasses(scene, limited("c1", 1));
        },
    },
    {
        title: "passes the delete of a dead controller",
        start: PLAIN,
        async play(scene) {
            scene.sim.getHost("c3").powerOff();
            await scene.wait(120);
            const env = { PULUMI_MKE_REMOVE_UNREACHABLE: scene.sim.getHost("c3").address };
            await assertPasses(scene, limited("c1 c2", 2), { env });
        },
    },
    {
        title: "reports a secret limit as not checked",
        start: PLAIN,
        async play(scene) {
            scene.stack.secretInputs.push("cluster");
            await assertPasses(scene, limited("c1 c2", 1));
            assert.match(scene.log.join("\n"), /not checked: .*cluster\.minControllers/);
        },
    },
    {
        title: "applies a control plane's current limit",
        start: COMPONENT,
        async play(scene) {
            await assertPasses(scene, { cp: "c1 c2 - c4" });
            assert.match(await scene.preview(limited("c1 c2", 3)), REFUSED);
            await assertPasses(scene, limited("c1", 1));
            await scene.up(limited("c1", 1));
            assert.deepEqual(scene.erased.toSorted(), ["c2", "c3"]);
        },
    },
]);
