// @shards 4
import assert from "node:assert/strict";
import { it } from "mocha";
import { K0S_VERSION } from "../../../world/sim";
import { isRestart, NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../../world/support/upgrade";
import { adopt, BALANCED, type Edit, installed, programOf, refusalOf } from "../../e2e/edits";
import type { EndToEndScene } from "../../../world/support/engine-scene";
import { describeEngine, writesIn } from "../../e2e/scene";

const ABC = { a: "c1", b: "c2", c: "c3" };
const PERMITTED = { onUnreachable: "remove-from-cluster" } as const;
const PREVIOUS_MINOR = "v1.35.4+k0s.0";

function at({ sim }: EndToEndScene, version: string, edit: Edit): Edit {
    const target = upgradeTo(sim, version);
    return { ...edit, plane: { ...edit.plane, ...target }, pool: { ...edit.pool, ...target } };
}

async function powerOff({ sim }: EndToEndScene, ...names: string[]): Promise<void> {
    for (const name of names) sim.getHost(name).powerOff();
    await sim.runFor(600);
}

/** One `up` must bring exactly the program's hosts to the version, and leave nothing for the next. */
async function converge(scene: EndToEndScene, version: string, edit: Edit): Promise<void> {
    const { sim, engine } = scene;
    const program = programOf(scene, at(scene, version, edit));
    await engine.up(program);
    const [controllers, workers] = [Object.values(edit.controllers), Object.values(edit.workers ?? [])];
    const running = sim.hosts.filter((host) => runningVersion(host) !== undefined);
    assert.deepEqual(
        running.map((host) => `${host.name} ${runningVersion(host)}`).sort(),
        [...controllers, ...workers].map((name) => `${name} ${version}`).sort(),
    );
    assert.deepEqual([sim.memberNames(), upgradeLeftovers(sim)], [controllers.sort(), []]);
    assert.deepEqual(Object.keys(await engine.preview(program)), ["same"]);
}

function restarted({ sim }: EndToEndScene): (string | undefined)[] {
    return sim.events.filter(isRestart).map(({ host }) => host);
}

describeEngine("a patch upgrade with other edits in one run @long", (start) => {
    it("moves to new machines although an old controller is dead, and upgrades only the worker that stays", async () => {
        const scene = await start(["c2", "c3", "c4", "c5", "c6", "w1", "w2", "w3"], BALANCED);
        await adopt(scene, { controllers: ABC, workers: { a: "w1", b: "w2" }, plane: PERMITTED });
        await powerOff(scene, "c2");
        const controllers = { a: "c4", b: "c5", c: "c6" };
        await converge(scene, NEXT_PATCH, { controllers, workers: { a: "w3", b: "w2" }, plane: PERMITTED });
        assert.deepEqual(restarted(scene), ["w2"]);
    });

    it("adds one controller and drops another, which is not upgraded first", async () => {
        const scene = await start(["c2", "c3", "c4", "w1"], BALANCED);
        await adopt(scene, { controllers: ABC, workers: ["w1"] });
        await converge(scene, NEXT_PATCH, { controllers: { a: "c1", b: "c2", d: "c4" }, workers: ["w1"] });
        assert.deepEqual(restarted(scene), ["c1", "c2", "w1"]);
    });

    it("replaces a dead controller before any restart, and a dead worker within maxUnavailable", async () => {
        const scene = await start(["c2", "c3", "c4", "w1", "w2", "w3", "w4"], BALANCED);
        const settings = { plane: PERMITTED, pool: { ...PERMITTED, maxUnavailable: 1 } };
        await adopt(scene, { controllers: ABC, workers: { a: "w1", b: "w2", c: "w3" }, ...settings });
        await powerOff(scene, "c3", "w2", "w3");
        const edit = { controllers: { ...ABC, c: "c4" }, workers: { a: "w1", b: "w4" }, ...settings };
        // The successor waits for the first controller, which therefore defers its upgrade.
        await scene.engine.up(programOf(scene, at(scene, NEXT_PATCH, edit)));
        assert.deepEqual([scene.sim.memberNames(), restarted(scene)], [["c1", "c2", "c4"], ["c2"]]);
        await converge(scene, NEXT_PATCH, edit);
    });
});

describeEngine(
    "a minor upgrade with other edits in one run @long",
    (start) => {
        const plane = { bootstrap: true };
        const FROM = { controllers: { a: "c1", b: "c2" }, workers: ["w1"], plane };

        async function startOld(blank: readonly string[]): Promise<EndToEndScene> {
            const scene = await start(["c2", "w1", ...blank], { isBlank: true, flapNewNodes: false });
            await scene.engine.up(programOf(scene, at(scene, PREVIOUS_MINOR, FROM)));
            return scene;
        }

        it("removes the replaced controllers before any worker starts the new version", async () => {
            const scene = await startOld(["c3", "c4", "w2"]);
            const seen = new Map<string, string[]>();
            scene.sim.onEvent(({ detail, host = "", values }) => {
                const starts = detail === "service" && /start$/.test(values?.["ACTION"] ?? "");
                if (starts && host.startsWith("w")) seen.set(host, scene.sim.memberNames());
            });
            await converge(scene, K0S_VERSION, { controllers: { a: "c3", b: "c4" }, workers: ["w1", "w2"], plane });
            assert.deepEqual(Object.fromEntries(seen), { w1: ["c3", "c4"], w2: ["c3", "c4"] });
            assert.deepEqual(installed(scene), ["w1", "c3", "c4", "w2"]);
        });

        it("refuses a deleted controller before any change, and the advised two runs succeed", async () => {
            const scene = await startOld([]);
            const edit = { ...FROM, controllers: { a: "c1" } };
            const since = scene.sim.events.length;
            const refusal = await refusalOf(scene, () =>
                scene.engine.up(programOf(scene, at(scene, K0S_VERSION, edit))),
            );
            assert.match(
                refusal,
                /would remove 10\.77\.0\.12 only at the end[^]*with the previous `k0s.version` first/,
            );
            assert.deepEqual(writesIn(scene.sim, since), []);
            await scene.engine.up(programOf(scene, at(scene, PREVIOUS_MINOR, edit)));
            await converge(scene, K0S_VERSION, edit);
        });
    },
    // A lone controller has no quorum while it restarts.
    /no quorum at/,
);
