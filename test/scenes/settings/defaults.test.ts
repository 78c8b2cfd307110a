// @sampled
import assert from "node:assert/strict";
import { BALANCER_EXCLUSION_LABEL as LABEL } from "../../../provider/decide/host/names";
import { isEviction, ran, type Scene } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const WORKERS = ["w1", "w2", "w3", "w4"];
const two = { cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const four = { ...two, pools: { pool: WORKERS.join(" ") } };
const reboot = { args: { pool: { maintenance: { id: "1", reboot: "always" } } } } as const;

function workersWith(scene: Scene, text: string): string[] {
    return WORKERS.filter((name) => JSON.stringify(scene.node(name) ?? "").includes(text));
}

function assertUnmarked(scene: Scene): void {
    assert.deepEqual([...workersWith(scene, "-balancers"), ...workersWith(scene, "PreferNoSchedule")], []);
}

describeScenes("a program with the default settings", __filename, [
    {
        title: "keeps a dropped worker whose drain times out, unless the same edit turns the protection off",
        start: two,
        async play(scene) {
            scene.apps.add({ name: "web", replicas: 1, on: ["w2"], budget: { minAvailable: 1 } });
            const shrink = { pools: { pool: "w1" } };
            assert.match(
                await scene.tryUp({ ...shrink, args: { pool: { drain: { timeout: 10 } } } }),
                /disruption budget/,
            );
            assertUnmarked(scene);
            await scene.up({ ...shrink, args: { pool: { drain: { timeout: 10, protection: "none" } } } });
            assert.deepEqual(scene.erased, ["w2"]);
        },
    },
    {
        title: "restarts one worker at a time for a setting",
        start: { ...four, all: { hooks: { beforeStop: ["sleep 20"] } } },
        async play(scene) {
            const times: number[] = [];
            scene.on((event) => ran("sleep 20")(event) && times.push(scene.sim.now));
            await scene.up({ args: { pool: { installFlags: ["--debug"] } } });
            assert.deepEqual(
                times.slice(1).map((time, at) => time - (times[at] ?? 0) > 20),
                [true, true, true],
            );
        },
    },
    {
        title: "drains as many workers at once as maxUnavailable allows",
        start: { ...two, args: { pool: { maxUnavailable: "100%" } } },
        async play(scene) {
            for (const name of ["w1", "w2"]) scene.apps.add({ name: `on-${name}`, replicas: 1, on: [name] });
            const times: number[] = [];
            scene.on((event) => isEviction(event) && times.push(scene.sim.now));
            await scene.up({ pools: { pool: "w3 w4" } });
            assert.ok(times.length >= 2 && Math.max(...times) - Math.min(...times) < 2, times.join());
        },
    },
    {
        title: "drains workers in turn if they share a small workload, or a budget",
        start: { ...two, pools: { pool: "w1 w2 w3" }, args: { pool: { maxUnavailable: 3 } } },
        async play(scene) {
            const pair = scene.apps.add({ name: "pair", replicas: 2, on: ["w1", "w2"] });
            scene.apps.add({
                name: "slow",
                replicas: 3,
                on: ["w1", "w2", "w3"],
                startSeconds: 110,
                budget: { maxUnavailable: 1 },
            });
            await scene.up({ pools: { pool: "w4 w5 w6" } });
            assert.equal(pair.minServing, 1);
        },
    },
    ...(["replace-first", "in-place"] as const).map((strategy) => ({
        title: `excludes the draining worker from balancers, and taints those that await their reboot (${strategy})`,
        start: { ...four, all: { strategy } },
        async play(scene: Scene) {
            scene.apps.add({ name: "web", replicas: 4, on: WORKERS });
            const marks: number[][] = [];
            scene.on((event) => {
                if (!isEviction(event)) return;
                const excluded = workersWith(scene, LABEL);
                marks.push([
                    excluded.length,
                    workersWith(scene, "PreferNoSchedule").filter((name) => !excluded.includes(name)).length,
                ]);
            });
            await scene.up(reboot, { parallel: 2 });
            assert.deepEqual([...new Set(marks.map(String))], ["1,3", "1,2", "1,1", "1,0"]);
            // Only the first worker's pod has no rebooted Node to go to.
            assert.equal(marks.length, 5);
            assertUnmarked(scene);
            await scene.up(reboot);
            assert.deepEqual(scene.outcomes, []);
        },
    })),
    {
        title: "leaves no mark after Ctrl-C, under --target, or after the refresh and revert of a killed reboot",
        start: four,
        async play(scene) {
            scene.apps.add({ name: "web", replicas: 4, on: WORKERS });
            await scene.up(reboot, { targets: ["pool-n1"] });
            assertUnmarked(scene);
            scene.once(isEviction, scene.cancel);
            assert.match(await scene.tryUp(reboot), /cancelled/);
            assertUnmarked(scene);
            scene.once(isEviction, scene.kill);
            await scene.tryUp(reboot);
            assert.equal(workersWith(scene, LABEL).length, 1);
            await scene.refresh();
            await scene.up();
            assertUnmarked(scene);
        },
    },
    {
        title: "keeps an exclusion label that the program sets",
        start: { ...two, per: { w1: { labels: { [LABEL]: "" } } } },
        async play(scene) {
            await scene.up(reboot);
            assert.deepEqual([workersWith(scene, LABEL), scene.node("w1")?.metadata.labels?.[LABEL]], [["w1"], ""]);
        },
    },
]);
