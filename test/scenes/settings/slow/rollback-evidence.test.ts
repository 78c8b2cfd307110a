import assert from "node:assert/strict";
import { RESTORE_POINT_PATH } from "../../../../provider/model/settings/restore-point";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";
import { atNth, type Matcher, serviceActionOf } from "../../../world/engine/events";
import type { Scene } from "../../../world/engine/scene";
import { controllersOf, holdersOf, withSpec } from "../../../world/engine/settings";
import { StatusError } from "../../../world/sim/servers/api-request";
import { editConfig } from "../../../world/engine/drift/manual-edits";

const ONE = { cp: "c1", pools: { pool: "w1" }, plain: true } as const;
const THREE = { ...ONE, cp: "c1 c2 c3" } as const;
const K0S_YAML = "/etc/k0s/k0s.yaml";

const apiArg = (name: string, value: string) => withSpec({ api: { extraArgs: { [name]: value } } });
/** With the default of `timeouts.api`, which scenes otherwise shorten. */
const HARMLESS = { plane: { ...apiArg("event-ttl", "2h").plane, timeouts: { api: 600 } } };
const DENYING = apiArg("enable-admission-plugins", "AlwaysDeny");

const isRestart: Matcher = (event) => serviceActionOf(event) === "restart";
const restartsOf = ({ sim }: Scene) => sim.events.filter(isRestart);
const restartedHosts = (scene: Scene) => restartsOf(scene).map(({ host }) => host);

function secondsUntilRollback(scene: Scene): number {
    const [change, rollback] = restartsOf(scene);
    return (rollback?.time ?? Infinity) - (change?.time ?? 0);
}

/** The API servers need this much longer with the edit, and start as usual after its rollback. */
function delayApiUntilRollback(scene: Scene, seconds: number): void {
    const setDelay = (delay: number) => scene.sim.hosts.forEach((host) => (host.apiStartDelay = delay));
    setDelay(seconds);
    scene.on(atNth(2, isRestart, () => setDelay(0)));
}

/** Every API server responds to writes as it does while etcd is overloaded. */
function failWrites({ sim }: Scene, seconds: number): void {
    sim.cluster.beforeRequest = (method) => {
        if (method !== "GET") throw new StatusError(500, "InternalError", "etcdserver: request timed out");
    };
    sim.world.clock.after(seconds, () => (sim.cluster.beforeRequest = undefined));
}

async function killAfterRestart(scene: Scene, program: Parameters<Scene["tryUp"]>[0]): Promise<void> {
    scene.once(isRestart, () => scene.sim.world.clock.after(0.5, scene.kill));
    await scene.tryUp(program);
    await scene.wait(30);
}

const onOneAndThree = [ONE, THREE].flatMap((start): SceneCase[] => [
    {
        title: `a harmless edit restarts each of ${start.cp} once although the API server needs 100 s`,
        start,
        async play(scene) {
            for (const { host } of controllersOf(scene)) host.apiStartDelay = 100;
            await scene.up(HARMLESS);
            assert.deepEqual(restartedHosts(scene).toSorted(), start.cp.split(" "));
        },
    },
    {
        title: `an edit is rolled back on the first of ${start.cp} as soon as k0s gives up on the API server`,
        start,
        async play(scene) {
            delayApiUntilRollback(scene, Infinity);
            const error = await scene.tryUp(HARMLESS);
            assert.match(error, /k0s does not stay up[^]*APIServer health-check timed out[^]*k0s runs with them/);
            const seconds = secondsUntilRollback(scene);
            assert.ok(seconds > 120 && seconds < 135, `${seconds} s`);
        },
    },
]);

describeScenes("the evidence for a rollback", __filename, [
    ...onOneAndThree,
    {
        title: "a start that outlasts timeouts.api is rolled back, and the error names the timeout instead of the edit",
        start: THREE,
        async play(scene) {
            delayApiUntilRollback(scene, 100);
            const error = await scene.tryUp({ plane: { ...HARMLESS.plane, timeouts: { api: 70 } } });
            assert.match(error, /timeouts\.api[^]*k0s runs with them/);
            assert.doesNotMatch(error, /correct or revert/);
        },
    },
    {
        title: "an API server that keeps exiting is rolled back within 20 s",
        start: THREE,
        async play(scene) {
            const { world } = scene.sim;
            delayApiUntilRollback(scene, Infinity);
            scene.once(isRestart, () => {
                for (const second of [4, 9, 14])
                    world.clock.after(second, () => {
                        const line = `time="${second}" level=info msg="respawning in 5s" component=kube-apiserver`;
                        for (const { host } of controllersOf(scene)) host.units.installed?.log(line);
                    });
            });
            const error = await scene.tryUp(HARMLESS);
            assert.match(error, /kube-apiserver does not stay up[^]*k0s runs with them\.\nThe program changed/);
            assert.ok(secondsUntilRollback(scene) < 20);
        },
    },
    {
        title: "a run that finds a killed run's controller still starting does not roll it back",
        start: { ...ONE, pools: {} },
        async play(scene) {
            scene.sim.getHost("c1").apiStartDelay = 110;
            await killAfterRestart(scene, HARMLESS);
            await scene.up(HARMLESS);
            assert.doesNotMatch(scene.warnings, /rolled back/);
            assert.deepEqual(holdersOf(scene, "event-ttl"), ["c1"]);
        },
    },
    ...[1, 3].map((count) => ({
        title: `an edit passes although writes time out through all controllers for 50 s after restart ${count}`,
        start: THREE,
        async play(scene: Scene) {
            scene.on(atNth(count, isRestart, () => failWrites(scene, 50)));
            await scene.up(HARMLESS);
            assert.deepEqual(restartedHosts(scene).toSorted(), ["c1", "c2", "c3"]);
        },
    })),
    {
        title: "a manual edit after a killed run is kept and named, and the advice ends the outage",
        start: ONE,
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            await killAfterRestart(scene, DENYING);
            editConfig(c1, "spec.api.extraArgs.event-ttl", "9h");
            const edited = c1.files.text(K0S_YAML);
            assert.notEqual(await scene.tryUp(), "");
            assert.match(scene.warnings, /\/etc\/k0s\/k0s.yaml was edited after the change, so no file was restored/);
            assert.deepEqual([c1.files.text(K0S_YAML), restartsOf(scene).length], [edited, 1]);
            editConfig(c1, "spec.api.extraArgs.enable-admission-plugins", "NodeRestriction");
            c1.stopService();
            c1.startService();
            await scene.wait(60);
            await scene.up();
            assert.deepEqual([holdersOf(scene, "9h"), c1.files.exists(RESTORE_POINT_PATH)], [["c1"], false]);
        },
    },
    {
        title: "a manual edit during the run's own outage is kept and named",
        start: ONE,
        async play(scene) {
            const edit = () => editConfig(scene.sim.getHost("c1"), "spec.api.extraArgs.event-ttl", "9h");
            scene.once(isRestart, () => scene.sim.world.clock.after(10, edit));
            assert.match(await scene.tryUp(DENYING), /could not be restored: .*k0s.yaml was edited after the change/);
            assert.match(scene.sim.getHost("c1").files.text(K0S_YAML) ?? "", /9h/);
        },
    },
    {
        title: "a restore point of 0.13.0, which has no checksums, ends the outage and leaves a copy of k0s.yaml",
        start: ONE,
        async play(scene) {
            const { files } = scene.sim.getHost("c1");
            await killAfterRestart(scene, DENYING);
            const point = JSON.parse(files.text(RESTORE_POINT_PATH) ?? "") as object;
            files.write(RESTORE_POINT_PATH, JSON.stringify({ ...point, written: undefined }));
            await scene.up();
            const [, copy = ""] = /its copy is (\S+)/.exec(scene.warnings) ?? [];
            assert.match(files.text(copy) ?? "", /AlwaysDeny/);
            assert.deepEqual(holdersOf(scene, "AlwaysDeny"), []);
        },
    },
    {
        title: "the revert of the only controller's rejecting successor names a way out, which works",
        start: { ...ONE, role: "controller" },
        async play(scene) {
            assert.match(await scene.tryUp({ cp: "c1=c4", ...DENYING }), /reject writes/);
            assert.match(await scene.tryUp(), /Declare that host again, with corrected `k0sConfig`/);
            await scene.up({ cp: "c1=c4" });
            assert.deepEqual([scene.sim.members().length, scene.erased], [1, ["c1"]]);
        },
    },
]);
