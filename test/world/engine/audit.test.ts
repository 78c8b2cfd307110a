import assert from "node:assert/strict";
import { editFile } from "./drift/manual-edits";
import { RESOURCES } from "../sim";
import { describeScenes, type SceneCase } from "./describe-scenes";
import { resetK0s } from "./manual-changes";
import type { Scene } from "./scene";
import { registerProgram, type SharedInputs } from "./scene-program";
import type { Patch } from "./simulated-process";
import { Stack } from "./stack";

const START = { cp: "c1", pools: { pool: "w1 w2" }, plain: true };
const SILENT_DIFF: Patch = { file: "preview/review", from: /Effect: /g, to: "Effect: k0s keeps running. " };
const UNABRIDGED: Patch = { file: "basics/text", from: /MAX_ITEMS = 20/g, to: "MAX_ITEMS = 99" };
const ALL_STAY: Patch = { file: "decide/inventory/roster", from: /fate: "leaves"/g, to: 'fate: "stays"' };
const ALL_LEAVE: Patch = { file: "decide/inventory/roster", from: /fate: "stays"/g, to: 'fate: "leaves"' };
const MANY_LABELS = Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`site/l${index}`, "x"]));

/** Plays an edit of w1 with a provider whose `diff` denies every disruption. */
function denied(kinds: string, w1: SharedInputs, arrange?: (scene: Scene) => Promise<unknown>): SceneCase {
    return {
        title: `fails an up after an unannounced ${kinds}`,
        start: START,
        async play(scene) {
            await arrange?.(scene);
            const stack = new Stack(scene.stack.name, scene.stack.bastion, [SILENT_DIFF]);
            for (const [name, stored] of scene.stack.state) stack.state.set(name, stored);
            const { program } = await registerProgram(scene.sim, stack, { ...START, per: { w1 } });
            scene.stack.isUpToDate = false;
            const expected = kinds.split(" and ").map((kind) => `unannounced ${kind} of w1`);
            await assert.rejects(stack.up(program), new RegExp(expected.join(".*"), "s"));
        },
    };
}

describeScenes("the audit of every simulated command", __filename, [
    denied("restart", { environment: { GOGC: "50" } }),
    denied("drain and reboot", { maintenance: { id: "1", reboot: "always" } }),
    denied("erasure", {}, async (scene) => {
        const host = scene.sim.getHost("w1");
        host.stopService();
        resetK0s(host);
        await scene.wait();
        await scene.refresh();
    }),
    {
        title: "fails a run that deletes a node which the roster keeps, or keeps one which the roster deletes",
        start: { ...START, pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            scene.stack.patches = [ALL_STAY];
            await assert.rejects(scene.up({ pools: { pool: "w1 w2" } }), /deleted w3, which stays/);
            scene.stack.patches = [ALL_LEAVE];
            await assert.rejects(scene.up({ pools: { pool: "w1" } }), /kept w1, which leaves/);
        },
    },
    {
        title: "passes a drift of 30 labels, whose list is abridged, and fails a provider that prints all",
        start: { ...START, per: { w1: { labels: MANY_LABELS } } },
        async play(scene) {
            scene.sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) => {
                for (const name of Object.keys(MANY_LABELS)) delete metadata.labels?.[name];
            });
            assert.equal(await scene.refresh(), "");
            assert.match(scene.log.join("\n"), /drift: (label \S+ of Node w1 is missing; ){20}10 more$/m);
            const stack = new Stack(scene.stack.name, scene.stack.bastion, [UNABRIDGED]);
            for (const [name, stored] of scene.stack.state) stack.state.set(name, stored);
            await assert.rejects(stack.refresh(), /long list in: w1: drift/);
            assert.equal(await scene.preview(), "");
            await scene.up();
        },
    },
    {
        title: "passes a maintenance without a reboot on a node with a manual edit",
        start: START,
        async play(scene) {
            const environment = { GOGC: "50" };
            await scene.up({ per: { w1: { environment } } });
            editFile(scene.sim.getHost("w1"), "/etc/pulumi-mke/k0s.env", () => "GOGC=400\n");
            const maintenance = { id: "1", commands: ["echo done"], reboot: "never" as const };
            await scene.up({ per: { w1: { environment, maintenance } } });
        },
    },
]);
