// @sampled
import assert from "node:assert/strict";
import { RELAY_NAME } from "../../../provider/adapters/ssh/relay-command";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { harden, withTunnel } from "../../world/engine/hardened";
import { isEviction, type Scene, type SceneStart } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { withSetup } from "../../world/soak/setup";
import { SWEPT_EDITS } from "../../world/soak/sweep/edits";
import { interruptAndRecover } from "../../world/soak/sweep/sweep";

const PLAIN: SceneStart = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" }, balancer: "nlb" };
const COMPONENTS: SceneStart = { ...PLAIN, plain: false };

const EDITS: readonly (readonly [string, SceneStart, Partial<SceneProgram>, erased: string])[] = [
    ["drops the etcd leader and a worker", PLAIN, { cp: "c2 c3", pools: { pool: "w2" } }, "c1 w1"],
    ["replaces all controllers under new names", PLAIN, { cp: "c4 c5 c6" }, "c1 c2 c3"],
    [
        "changes the host of a controller and of a worker",
        PLAIN,
        { cp: "c1=c4 c2 c3", pools: { pool: "w1=w3 w2" } },
        "c1 w1",
    ],
    [
        "replaces all hosts of the components",
        COMPONENTS,
        { cp: "c4 c5 c6", pools: { pool: "w3 w4" } },
        "c1 c2 c3 w1 w2",
    ],
    [
        "replaces all nodes under new names, without a balancer",
        { ...PLAIN, balancer: "none" },
        { cp: "c4 c5 c6", pools: { pool: "w3" } },
        "c1 c2 c3 w1 w2",
    ],
    ["drops hosts from the components", COMPONENTS, { cp: "- c2 c3", pools: { pool: "- w2" } }, "c1 w1"],
    ["replaces the only controller, without a balancer", { ...PLAIN, cp: "c1", balancer: "none" }, { cp: "c2" }, "c1"],
];

const UNREACHED = /forbids port forwarding|not checked for changes/;

const KILLS = [
    ["controllers", 75],
    ["controllers", 160],
    ["move", 25],
] as const;

describeScenes("hosts that were hardened after their adoption", __filename, [
    ...EDITS.map(([title, start, edit, erased]): SceneCase => ({
        title: `need only the advised input in a commit that ${title}`,
        start,
        async play(scene) {
            harden(scene);
            assert.match(await scene.tryUp(edit), /forbids port forwarding[^]*Set `connection.tunnel: "command"`/);
            assert.deepEqual(scene.erased, []);
            const advised = { ...edit, all: withTunnel(scene) };
            assert.equal(await scene.preview(advised), "");
            assert.doesNotMatch(scene.log.join("\n"), UNREACHED);
            await scene.up(advised);
            assert.doesNotMatch(scene.log.join("\n"), UNREACHED);
            assert.equal(scene.erased.sort().join(" "), erased);
            assert.doesNotMatch(JSON.stringify([...scene.stack.state.values()]), /mayBorrowTunnel/);
        },
    })),
    {
        title: "cause the advice once in each command, and a refresh names the command that stores the input",
        start: PLAIN,
        async play(scene) {
            const countAdvice = (text: string): number => text.split("connection.tunnel").length - 1;
            const edit = { cp: "c1 c2 c3 c4", pools: { pool: "w1 w2 w3" } };
            harden(scene);
            await scene.preview(edit);
            assert.equal(countAdvice(scene.warnings), 1);
            assert.equal(countAdvice((await scene.tryUp(edit)) + scene.log.join()), 1);
            await scene.refresh();
            const log = scene.log.join("\n");
            assert.equal(countAdvice(log), 1);
            assert.match(log, /run `pulumi up` without `--refresh`/);
            assert.doesNotMatch(log, /skipping controller/);
            await scene.up({ all: withTunnel(scene) });
        },
    },
    {
        title: "make a delete that sees no program name the command that stores the input",
        start: PLAIN,
        async play(scene) {
            const edit = { pools: { pool: "w2" }, all: withTunnel(scene) };
            harden(scene);
            assert.match(await scene.destroy(), /stored `connection`.*`pulumi up`/);
            assert.match(await scene.tryUp(edit, { targets: ["w1"] }), /`pulumi up` without `--target`/);
            await scene.up(edit);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "are not called unreachable if the input is reverted along with an interrupted replacement",
        start: PLAIN,
        async play(scene) {
            scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"] });
            harden(scene);
            scene.once(isEviction, scene.cancel);
            await scene.tryUp({ pools: { pool: "w3 w2" }, all: withTunnel(scene) });
            const errors = await scene.tryUp();
            assert.match(errors, /"command"` on every node/);
            assert.doesNotMatch(errors, /Run the command again/);
            assert.match(scene.warnings, /w1: .*did not complete/);
            assert.doesNotMatch(scene.warnings, /unreachable/i);
            await scene.up({ all: withTunnel(scene) });
            assert.deepEqual(scene.usable, ["c1", "c2", "c3", "w1", "w2"]);
        },
    },
    {
        title: "are all replaced in one run although they reject the stored credentials",
        start: PLAIN,
        async play(scene) {
            harden(scene);
            scene.sim.rotateKey();
            await scene.up({ cp: "c4 c5 c6", pools: { pool: "w3" }, all: withTunnel(scene) });
            assert.equal(scene.erased.sort().join(" "), "c1 c2 c3 w1 w2");
        },
    },
    {
        title: "are replaced by `up --refresh` in the commit that sets the input, and a volume moves off them",
        start: { ...PLAIN, all: { drain: { rules: [{ volumes: "move" }] } } },
        async play(scene) {
            const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            harden(scene);
            await scene.up({ cp: "c2 c3 c4", pools: { pool: "w3" }, all: withTunnel(scene) }, { refresh: true });
            assert.deepEqual([scene.erased.sort(), db.nodes], [["c1", "w1", "w2"], ["w3"]]);
        },
    },
    {
        title: "are no reason to run the tunnel's command on a dropped host that allows forwarding",
        start: PLAIN,
        async play(scene) {
            await scene.up({ cp: "c2 c3", all: withTunnel(scene) });
            assert.deepEqual([scene.erased, relaysOn(scene, "c1")], [["c1"], []]);
            assert.notDeepEqual(relaysOn(scene, "c2"), []);
        },
    },
    {
        title: "still lose a dead controller to its successor in the commit that sets the input",
        start: PLAIN,
        async play(scene) {
            harden(scene);
            scene.sim.getHost("c1").powerOff();
            await scene.wait();
            await scene.up({ cp: "c1=c4 c2 c3", all: { ...withTunnel(scene), onUnreachable: "remove-from-cluster" } });
            assert.deepEqual(scene.sim.memberNames(), ["c2", "c3", "c4"]);
        },
    },
    ...KILLS.map(([name, at]): SceneCase => ({
        title: `recover from a kill at step ${at} of the edit "${name}" in the commit that sets the input`,
        start: withSetup(SWEPT_EDITS[name].start, { form: "new-names" }),
        async play(scene) {
            const edit = SWEPT_EDITS[name];
            const prepare = (): Partial<SceneProgram> => {
                const changes = edit.prepare(scene);
                harden(scene);
                return { ...changes, all: withTunnel(scene) };
            };
            const { steps, violations } = await interruptAndRecover(scene, { ...edit, prepare }, { at, next: "retry" });
            assert.deepEqual([steps.length, violations], [at, []]);
        },
    })),
]);

function relaysOn({ sim }: Scene, name: string): string[] {
    return sim.getHost(name).commandLines.filter((line) => line.includes(RELAY_NAME));
}
