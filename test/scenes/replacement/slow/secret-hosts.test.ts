/** The addresses are secrets, so the exported state does not show the `host` of the nodes that a run replaces. */
import assert from "node:assert/strict";
import { secret } from "@pulumi/pulumi";
import { differences, strandedWorkers } from "../../../world/engine/convergence";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";
import { isHostChange, serviceActionOf } from "../../../world/engine/events";
import type { Scene, SceneStart } from "../../../world/engine/scene";
import { namesIn, type SceneProgram } from "../../../world/engine/scene-program";
import type { UpOptions } from "../../../world/engine/stack";

const START: SceneStart = { plain: true, balancer: "none", cp: "c1 c2", pools: { pool: "w1" } };

/** A plain node for each host, whose `host` is a secret. */
function plainNodes({ sim }: Scene, cp: string, pool: string): Partial<SceneProgram> {
    const inputsOf = (name: string) => [name, { host: secret(sim.getHost(name).address) }] as const;
    return { cp, pools: { pool }, per: Object.fromEntries(namesIn(`${cp} ${pool}`).map(inputsOf)) as never };
}

async function replace(scene: Scene, edit: () => Partial<SceneProgram>, hosts: string, options?: UpOptions) {
    scene.stack.secretInputs.push("host");
    assert.equal(await scene.preview(edit(), options), "");
    await scene.up(edit(), options);
    assert.doesNotMatch(scene.log.join("\n"), /host key|ciphertext|\[object/);
    await scene.wait(60);
    const machines = namesIn(hosts);
    assert.deepEqual([...differences(scene.sim, machines), ...strandedWorkers(scene.sim, machines)], []);
}

const EDITS = [
    { what: "new names for all controllers", cp: "c4 c5", pool: "w1" },
    { what: "new hosts for all nodes", cp: "c1=c4 c2=c5", pool: "w1=w3" },
    { what: "new names for all nodes, one at a time,", cp: "c4 c5", pool: "w3", options: { parallel: 1 } },
];

const inOneRun = EDITS.map(({ what, cp, pool, options }): SceneCase => ({
    title: `${what} take one run`,
    start: START,
    play: (scene) => replace(scene, () => plainNodes(scene, cp, pool), `${cp} ${pool}`, options),
}));

describeScenes("replacing nodes whose addresses are secrets", __filename, [
    ...inOneRun,
    {
        title: "a dead previous controller is removed in the same run",
        start: { ...START, cp: "c1 c2 c3", pools: {} },
        async play(scene) {
            scene.sim.getHost("c1").powerOff();
            await scene.wait();
            const env = { PULUMI_MKE_REMOVE_UNREACHABLE: scene.sim.getHost("c1").address };
            await replace(scene, () => plainNodes(scene, "c4 c5 c6", ""), "c4 c5 c6", { env });
        },
    },
    ...["c4 c5", "c1 c2"].map((cp): SceneCase => ({
        title: `a run that is killed in a join is ${cp === "c4 c5" ? "finished by a retry" : "undone by a revert"}`,
        start: START,
        async play(scene) {
            scene.stack.secretInputs.push("host");
            scene.once((event) => serviceActionOf(event) === "start", scene.kill);
            await scene.tryUp(plainNodes(scene, "c4 c5", "w1"));
            await scene.wait();
            await replace(scene, () => plainNodes(scene, cp, "w1"), `${cp} w1`);
        },
    })),
    {
        title: "a control plane's new list of hosts takes one run",
        start: { ...START, plain: false },
        async play(scene) {
            const hosts = ["c4", "c5"].map((name) => scene.sim.getHost(name).address);
            await replace(scene, () => ({ plane: { hosts } }), "c4 c5 w1");
        },
    },
    {
        title: "a worker that stays reveals the addresses if no peer address leads to the controllers",
        start: START,
        async play(scene) {
            scene.stack.secretInputs.push("peerAddress");
            await replace(scene, () => plainNodes(scene, "c4 c5", "w1"), "c4 c5 w1");
        },
    },
    ...[true, false].map((plain): SceneCase => ({
        title: `if nothing else leads to the ${plain ? "plain controllers" : "control plane"}, the advised up --refresh takes one run`,
        start: { cp: "c1 c2", plain },
        async play(scene) {
            const hosts = ["c4", "c5"].map((name) => scene.sim.getHost(name).address);
            const edit = () => (plain ? plainNodes(scene, "c4 c5", "") : { plane: { hosts } });
            scene.stack.secretInputs.push("host", "peerAddress");
            assert.match(await scene.tryUp(edit()), /are secrets.*\n.*`pulumi up --refresh`/);
            await replace(scene, edit, "c4 c5", { refresh: true });
        },
    })),
    ...[undefined, `SHA256:${"A".repeat(43)}`].map((hostKey): SceneCase => ({
        title: `a previous controller is not used if its host key ${hostKey === undefined ? "is not pinned" : "has changed"}`,
        start: { plain: true, cp: "c1" },
        async play(scene) {
            const stored = scene.stack.state.get("c1") ?? assert.fail();
            scene.stack.state.set("c1", { ...stored, outs: { ...stored.outs, hostKey } });
            scene.stack.secretInputs.push("host");
            const since = scene.sim.events.length;
            assert.match(await scene.tryUp(plainNodes(scene, "c4", "")), /add a running controller/);
            assert.deepEqual(scene.sim.events.slice(since).filter(isHostChange), []);
        },
    })),
]);
