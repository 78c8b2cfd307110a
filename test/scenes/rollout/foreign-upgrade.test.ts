/** Tests clusters whose upgrade by another tool has stalled or ended. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { AUTOPILOT_PLANS, createAutopilotPlan } from "../../world/engine/manual-changes";
import type { Scene } from "../../world/engine/scene";
import { fakeK0sBinary, installK0sBinary } from "../../world/sim/model/k0s-binary";

const NEWER = "v1.36.4+k0s.0";
const THREE = { plain: true, cp: "c1 c2 c3" } as const;
const ONE = { plain: true, cp: "c1" } as const;

async function upgradeManually(scene: Scene, name: string, version = NEWER): Promise<void> {
    const host = scene.sim.getHost(name);
    installK0sBinary(host.files, version);
    host.stopService();
    host.startService();
    await scene.wait(90);
}

function setPlanStatus({ sim }: Scene, status: Record<string, unknown>): void {
    createAutopilotPlan(sim);
    sim.cluster.store.update(AUTOPILOT_PLANS, "autopilot", (plan) => void (plan.status = status));
}

async function storedVersions(scene: Scene): Promise<unknown[]> {
    assert.equal(await scene.refresh(), "");
    return [...new Set([...scene.stack.state.values()].flatMap(({ outs }) => outs["k0sVersion"] ?? []))];
}

const endedPlanScenes = ["InconsistentTargets", "MissingSignalNode", "Warning"].map((state): SceneCase => ({
    title: `a worker joins beside a plan that has ended as ${state}`,
    start: ONE,
    async play(scene) {
        setPlanStatus(scene, { state });
        await scene.wait(3600);
        await scene.refresh();
        assert.doesNotMatch(scene.warnings, /autopilot/);
        await scene.up({ pools: { pool: "w1" } });
    },
}));

const replacementScenes = Object.entries({
    "pins the newer version": { k0s: { version: NEWER } },
    "has no version": {},
}).map(([title, inputs]): SceneCase => ({
    title: `replacing the older controllers ends mixed versions if the program ${title}`,
    start: THREE,
    async play(scene) {
        await upgradeManually(scene, "c1");
        await scene.up({ cp: "c1 c4 c5", per: { c4: inputs, c5: inputs } });
        assert.deepEqual([scene.erased.sort(), scene.sim.members().length], [["c2", "c3"], 3]);
        if ("k0s" in inputs) assert.deepEqual(await storedVersions(scene), [NEWER]);
    },
}));

describeScenes("an upgrade by another tool", __filename, [
    ...endedPlanScenes,
    ...replacementScenes,
    {
        title: "a refresh warns once of a plan that has stopped advancing, and not of one that advances",
        start: THREE,
        async play(scene) {
            createAutopilotPlan(scene.sim);
            await scene.wait(900);
            await scene.refresh();
            assert.equal(
                scene.warnings.match(/plan autopilot has not advanced.*\n.*delete plan autopilot/g)?.length,
                1,
            );
            const workers = [{ name: "w1", state: "SignalSent", lastUpdatedTimestamp: new Date().toISOString() }];
            const status = { state: "SchedulableWait", commands: [{ k0supdate: { workers } }] };
            scene.sim.cluster.store.update(AUTOPILOT_PLANS, "autopilot", (plan) => void (plan.status = status));
            await scene.refresh();
            assert.doesNotMatch(scene.warnings, /autopilot/);
        },
    },
    {
        title: "an in-place upgrade finishes the work of a stalled plan once that plan is deleted",
        start: { ...THREE, pools: { pool: "w1" } },
        async play(scene) {
            createAutopilotPlan(scene.sim);
            await upgradeManually(scene, "c1");
            const directory = mkdtempSync(`${tmpdir()}/k0s-`);
            writeFileSync(`${directory}/k0s`, fakeK0sBinary(NEWER));
            const all = { upgrade: "in-place", k0s: { version: NEWER, localPath: `${directory}/k0s` } } as const;
            try {
                assert.match(await scene.tryUp({ all }), /delete plan autopilot/);
                scene.sim.cluster.store.delete(AUTOPILOT_PLANS, "autopilot");
                await scene.refresh();
                assert.match(scene.warnings, /set `k0s\.version` to v1\.36\.4\+k0s\.0 with `upgrade: "in-place"`/);
                await scene.up({ all });
                assert.deepEqual(await storedVersions(scene), [NEWER]);
            } finally {
                rmSync(directory, { recursive: true });
            }
        },
    },
    {
        title: "a stopped controller and a stopped worker are started while the versions differ",
        start: { ...THREE, pools: { pool: "w1" } },
        async play(scene) {
            await upgradeManually(scene, "c1");
            for (const name of ["c2", "w1"]) scene.sim.getHost(name).stopService();
            await scene.wait();
            await scene.refresh();
            await scene.up();
            assert.deepEqual(scene.usable.sort(), ["c1", "c2", "c3", "w1"]);
        },
    },
    ...Object.entries({ added: { pools: { pool: "w1 w2" } }, replaced: { per: { w1: { triggers: ["1"] } } } }).map(
        ([change, edit]): SceneCase => ({
            title: `a worker is ${change} without a false refusal while the first controller is a minor version ahead`,
            start: { ...THREE, pools: { pool: "w1" }, all: { triggers: [0] } },
            async play(scene) {
                await upgradeManually(scene, "c1", "v1.37.0+k0s.0");
                const preview = (await scene.preview(edit)) + scene.warnings;
                await scene.up(edit);
                assert.doesNotMatch(preview, /would be newer/);
            },
        }),
    ),
    {
        title: "controllers that are two minor versions apart block a join",
        start: THREE,
        async play(scene) {
            await upgradeManually(scene, "c1", "v1.38.1+k0s.0");
            assert.match(await scene.tryUp({ pools: { pool: "w1" } }), /runs k0s v1\.3\S+, but c\d runs/);
        },
    },
]);
