// @sampled
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isErasure, isScript, serviceActionOf } from "../../world/engine/events";
import { resetK0s } from "../../world/engine/manual-changes";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { storedDrift } from "../../world/engine/settings";
import type { SimHost } from "../../world/sim";
import { editConfig, editFile, editUnit } from "../../world/engine/drift/manual-edits";

const START = { plain: true, cp: "c1", pools: { pool: "w1" } } as const;
const FIELD = "spec.api.extraArgs.max-requests-inflight";
const CONFIG = { k0sConfig: { spec: { api: { extraArgs: { "max-requests-inflight": "400" } } } } };
const LABEL = { labels: { team: "a" } };
const DROP_IN = "/etc/k0s/containerd.d/own.toml";

const MANUAL_EDITS = [
    { name: FIELD, inputs: CONFIG, make: (host: SimHost) => editConfig(host, FIELD, "2000") },
    {
        name: "--debug",
        inputs: { installFlags: ["--debug"] },
        make: (host: SimHost) => editUnit(host, (text) => text.replace(/ --debug\S*/, " --debug=false")),
    },
    {
        name: "environment",
        inputs: { environment: { GOGC: "50" } },
        make: (host: SimHost) => editFile(host, "/etc/pulumi-mke/k0s.env", () => "GOGC=400\n"),
    },
];

/** Previews and applies a program. Returns the preview's lines, and the hosts on which k0s was stopped or restarted. */
async function deploy(scene: Scene, program: Partial<SceneProgram>) {
    assert.equal(await scene.preview(program), "");
    const preview = scene.log.join("\n");
    const since = scene.sim.events.length;
    await scene.up(program);
    const stops = scene.sim.events.slice(since).filter((event) => /^(restart|stop)$/.test(serviceActionOf(event)));
    return { preview, restarted: stops.map(({ host }) => host) };
}

describeScenes("an update does only what its diff announced", __filename, [
    ...MANUAL_EDITS.map(({ name, inputs, make }) => ({
        title: `a label and a taint leave the manual edit of ${name} to the next run, which announces the restart`,
        start: START,
        async play(scene: Scene) {
            await scene.up({ plane: inputs });
            make(scene.sim.getHost("c1"));
            const program = { plane: { ...inputs, ...LABEL, taints: ["tier=a:PreferNoSchedule"] } };
            const warning = new RegExp(`${name}.* needs a restart of k0s, which this run has not announced`);

            const first = await deploy(scene, program);
            assert.match(first.preview, /Effect: the Node is patched; k0s keeps running/);
            assert.match(first.preview, warning);
            assert.doesNotMatch(first.preview, /repairs c1/);
            assert.match(scene.warnings, warning);
            assert.deepEqual([first.restarted, scene.node("c1")?.metadata.labels?.["team"]], [[], "a"]);

            const second = await deploy(scene, program);
            assert.match(second.preview, new RegExp(`${name}.* Effect: repaired; k0s restarts without a drain`));
            assert.deepEqual([second.restarted, storedDrift(scene)], [["c1"], []]);
        },
    })),
    {
        title: "a manual edit that the program takes over, as the warning advises, causes no restart",
        start: START,
        async play(scene) {
            await scene.up({ plane: CONFIG });
            editConfig(scene.sim.getHost("c1"), FIELD, "2000");
            await scene.up({ plane: { ...CONFIG, ...LABEL } });
            assert.match(scene.warnings, /put its value into the program/);
            const k0sConfig = { spec: { api: { extraArgs: { "max-requests-inflight": "2000" } } } };
            const { restarted } = await deploy(scene, { plane: { k0sConfig, ...LABEL } });
            assert.deepEqual([restarted, storedDrift(scene)], [[], []]);
        },
    },
    {
        title: "the live preview names the manual edit that an announced restart or reboot restores",
        start: START,
        async play(scene) {
            await scene.up({ plane: CONFIG });
            assert.equal(await scene.preview({ plane: { ...CONFIG, restartTriggers: ["1"] } }), "");
            assert.match(scene.log.join("\n"), /live: restarts k0s on c1/);
            editConfig(scene.sim.getHost("c1"), FIELD, "2000");
            for (const edit of [
                { restartTriggers: ["1"] },
                { maintenance: { id: "jan", reboot: "always" as const } },
            ]) {
                assert.equal(await scene.preview({ plane: { ...CONFIG, ...edit } }), "");
                assert.match(scene.log.join("\n"), new RegExp(`live: .*repairs c1: ${FIELD} in k0s.yaml differs`));
            }
        },
    },
    {
        title: "a label leaves an edited containerd drop-in to the next run",
        start: START,
        async play(scene) {
            const files = { [DROP_IN]: { content: "version = 3\n" } };
            const w1 = scene.sim.getHost("w1");
            await scene.up({ per: { w1: { files } } });
            editFile(w1, DROP_IN, (text) => `${text}# edited\n`);
            const program = { per: { w1: { files, ...LABEL } } };
            await scene.up(program);
            assert.match(scene.warnings, /needs a restart of containerd/);
            assert.match(w1.files.text(DROP_IN) ?? "", /edited/);
            assert.match((await deploy(scene, program)).preview, /Effect: repaired; containerd restarts/);
            assert.equal(w1.files.text(DROP_IN), "version = 3\n");
        },
    },
    {
        title: "a label does not rebuild a wiped worker, and the next run announces that it is erased",
        start: START,
        async play(scene) {
            resetK0s(scene.sim.getHost("w1"));
            await scene.wait(300);
            const program = { per: { w1: LABEL } };
            assert.match((await deploy(scene, program)).preview, /would be deferred: .* needs a rebuild/);
            assert.match(scene.warnings, /update deferred: [^]*The next `pulumi up` announces and runs it/);
            assert.deepEqual(scene.usable, ["c1"]);
            assert.match((await deploy(scene, program)).preview, /Effect: removed, ERASED and joined again/);
            assert.deepEqual([scene.usable, scene.node("w1")?.metadata.labels?.["team"]], [["c1", "w1"], "a"]);
        },
    },
    {
        title: "one run rebuilds a wiped worker and then maintains it",
        start: { ...START, pools: { pool: "w1 w2" } },
        async play(scene) {
            const maintain = (id: string) => ({ per: { w1: { maintenance: { id, reboot: "always" as const } } } });
            const w1 = scene.sim.getHost("w1");
            await scene.up(maintain("jan"));
            resetK0s(w1);
            await scene.wait(300);
            const since = scene.sim.events.length;
            await scene.up(maintain("feb"), { refresh: true });
            assert.deepEqual(storedDrift(scene), []);
            assert.ok(
                scene.sim.events.slice(since).some(({ host, detail }) => host === "w1" && detail.includes("reboot")),
            );
        },
    },
    {
        title: "the revert of a removal that was killed after the reset announces the join, and runs it",
        start: { ...START, pools: { pool: "w1 w2" } },
        async play(scene) {
            scene.once(isErasure, scene.kill);
            await scene.tryUp({ pools: { pool: "w1" } });
            assert.match((await deploy(scene, {})).preview, /w2: .*Effect: removed, ERASED and joined again/);
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
        },
    },
    {
        title: "the retry of a rebuild that was killed during its join announces the erasure again",
        start: START,
        async play(scene) {
            resetK0s(scene.sim.getHost("w1"));
            await scene.wait(300);
            assert.equal(await scene.refresh(), "");
            scene.once(isScript("install-service"), scene.kill);
            await scene.tryUp();
            assert.match((await deploy(scene, {})).preview, /w1: .*Effect: removed, ERASED and joined again/);
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    },
    {
        title: "a stopped service is started without an announcement, and a refresh predicts no restart for it",
        start: START,
        async play(scene) {
            const w1 = scene.sim.getHost("w1");
            w1.stopService();
            await scene.wait(120);
            await scene.up({ per: { w1: LABEL } });
            assert.deepEqual(scene.usable, ["c1", "w1"]);
            w1.stopService();
            assert.equal(await scene.refresh(), "");
            const { preview } = await deploy(scene, { per: { w1: LABEL } });
            assert.match(preview, /k0sworker is not running\. Effect: repaired without a restart/);
        },
    },
    {
        title: "a worker that its dead controller has cut off is redirected by the run that replaces that controller",
        start: { ...START, cp: "c1 c2 c3", balancer: "none" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            c1.powerOff();
            await scene.wait(600);
            await scene.up({ cp: "c4 c2 c3" }, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: c1.address } });
            assert.match(scene.log.join("\n"), /w1: .*Effect: k0s restarts to use another controller/);
            assert.deepEqual([scene.usable.includes("w1"), storedDrift(scene)], [true, []]);
        },
    },
    {
        title: "an offline revert refuses a redirect that the outdated state hides, and its advice works",
        start: { ...START, balancer: "none", all: { preview: "offline" } },
        async play(scene) {
            let starts = 0;
            const stop = scene.on((event) => {
                if (event.host === "w1" && serviceActionOf(event).endsWith("start")) starts++;
                else if (starts > 0 && event.host === "w1") scene.kill();
            });
            await scene.tryUp({ cp: "c1=c4" });
            stop();
            await scene.wait(120);
            assert.match(await scene.tryUp(), /worker w1 must restart .* not announced[^]*pulumi up --refresh/);
            await scene.up({}, { refresh: true });
            assert.deepEqual([scene.erased, scene.usable.includes("w1")], [["c4"], true]);
        },
    },
    {
        title: "replacing a controller announces no restart of workers behind a load balancer whose address is undeclared",
        start: { ...START, plain: true, cp: "c1 c2 c3", balancer: "nlb" },
        async play(scene) {
            const { preview, restarted } = await deploy(scene, { cp: "c1 c2=c4 c3" });
            assert.doesNotMatch(preview, /w\d: .*k0s restarts/);
            assert.deepEqual([scene.erased, restarted.includes("w1")], [["c2"], false]);
        },
    },
    {
        title: "two replacements of a controller in a row each announce the restart of the worker that uses it",
        start: { ...START, balancer: "none" },
        async play(scene) {
            for (const cp of ["c2", "c3"]) {
                const { preview, restarted } = await deploy(scene, { cp });
                assert.doesNotMatch(preview, /could not check/);
                assert.ok(restarted.includes("w1"));
                assert.match(preview, /w1: .*Effect: k0s restarts to use another controller/);
            }
        },
    },
]);
