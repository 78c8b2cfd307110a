import assert from "node:assert/strict";
import { WORDINGS } from "../../../provider/model/drift-sentences";
import { LOCAL_BALANCER_ENABLED } from "../../../provider/model/settings/table";
import { describeScenes, overrideInDrift, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { storedDrift, withSpec } from "../../world/engine/settings";
import { replaceFile } from "../../world/engine/drift/boot-rows";
import { addUnmanagedController, editConfig } from "../../world/engine/drift/manual-edits";

const PAIR = { plain: true, cp: "c1", pools: { pool: "w1" } } as const;
const THREE = { ...PAIR, cp: "c1 c2 c3" } as const;
const LABELLED = { all: { labels: { tier: "a" } } };
const RELEASED = { ...WORDINGS };

/** Rewords every sentence as a later release may. A new wording has only a number and the values, such as `#10.0 «a»`. */
function reword({ stack }: Scene): void {
    for (const [kindIndex, [kind, wordings]] of Object.entries(RELEASED).entries()) {
        const opaque = wordings.map((wording, index) => {
            const values = (wording.match(/`?\{\w+\}`?/g) ?? []).map((placeholder) => `«${placeholder}»`);
            return [`#${kindIndex}.${index}`, ...values].join(" ");
        });
        Object.assign(WORDINGS, { [kind]: [...opaque, ...wordings] });
    }
    // The audit of each command uses this process's table, and the provider loads its own.
    const to = `Object.assign(exports.WORDINGS, ${JSON.stringify(WORDINGS)}); $&`;
    stack.patches = [{ file: "model/drift-sentences", from: "const PLACEHOLDER =", to }];
}

/** The scenes of a file share one process. */
function restoringWordings({ play, ...others }: SceneCase): SceneCase {
    return { ...others, play: (scene) => play(scene).finally(() => Object.assign(WORDINGS, RELEASED)) };
}

function countPrinted({ log }: Scene, text: string): number {
    return log.filter((line) => line.includes(text)).length;
}

const SCENES: SceneCase[] = [
    {
        title: "a ghost is printed once, and the advised command removes it",
        start: THREE,
        async play(scene) {
            reword(scene);
            (await addUnmanagedController(scene)).powerOff();
            await scene.wait(400);
            await scene.refresh();
            assert.equal(countPrinted(scene, "«c4»"), 1);
            await scene.up({}, overrideInDrift(scene.warnings));
            assert.deepEqual([scene.sim.members().length, storedDrift(scene)], [3, []]);
        },
    },
    {
        title: "the fault of an API server outlasts an update",
        start: THREE,
        async play(scene) {
            reword(scene);
            scene.sim.getHost("c1").addFirewallRule({ port: 6443 });
            await scene.refresh();
            await scene.up(LABELLED);
            assert.match(storedDrift(scene).join(), /^c1: not repaired by up: #\S+ «c1»$/);
            scene.sim.getHost("c1").clearFirewall();
            await scene.refresh();
        },
    },
    {
        title: "the repair of a field that workers load announces their restart, and restores the field",
        start: PAIR,
        async play(scene) {
            reword(scene);
            const program = withSpec({ network: { nodeLocalLoadBalancing: { enabled: true } } });
            await scene.up(program);
            editConfig(scene.sim.getHost("c1"), LOCAL_BALANCER_ENABLED, false);
            for (const name of ["c1", "w1"]) {
                scene.sim.getHost(name).stopService();
                scene.sim.getHost(name).startService();
                await scene.wait(60);
            }
            await scene.refresh();
            assert.match(storedDrift(scene).join(), /c1: #\S+ «spec\.network/);
            assert.equal(await scene.preview(program), "");
            assert.match(scene.log.join("\n"), /a setting that workers load.*k0s restarts/);
            await scene.up(program);
            assert.deepEqual(storedDrift(scene), []);
        },
    },
    {
        title: "a broken file that was stored in the former wording outlasts an update",
        start: PAIR,
        async play(scene) {
            replaceFile(scene.sim.getHost("w1"), "/etc/k0s/containerd.d/old.toml", "version = 2\n");
            await scene.refresh();
            assert.match(storedDrift(scene).join(), /would reject the containerd drop-in/);
            reword(scene);
            await scene.up(LABELLED);
            assert.match(storedDrift(scene).join(), /^w1: not repaired by up: #\S+ «\S+old\.toml»$/);
            await scene.refresh();
        },
        remainingDrift: /old\.toml/,
    },
];

describeScenes("after all sentences of drift were reworded,", __filename, SCENES.map(restoringWordings));
