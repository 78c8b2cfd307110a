import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { RESOURCES } from "../../world/sim";
import { installed } from "./edits";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { writesIn } from "./scene";

export const WORKERS = ["w1", "w2", "w3"];

/** Presses Ctrl-C during the first drain of `removeAll`, which returns what Pulumi printed. */
export async function assertStopsAtCtrlC(scene: EndToEndScene, removeAll: () => Promise<string>): Promise<void> {
    const { sim, engine } = scene;
    for (const name of WORKERS) sim.addPod(name, { name, blocked: true });
    const since = sim.events.length;
    const said = removeAll();
    const until = async <T>(find: () => T | undefined): Promise<T> => {
        for (let found = find(); ; found = find()) {
            if (found !== undefined) return found;
            const ended = await Promise.race([said, sleep(50)]);
            if (ended !== undefined) assert.fail(`the run ended early: ${ended}`);
        }
    };
    const nodes = () => sim.cluster.store.list(RESOURCES.nodes);
    const first = (await until(() => nodes().find(({ spec }) => spec?.["unschedulable"]))).metadata.name;
    engine.interrupt();
    assert.match(await said, /the run was cancelled before it reached this node/);
    assert.match(engine.output.join(""), /Ctrl-C: nodes that have begun/);
    assert.deepEqual(installed(scene), ["c1", ...WORKERS]);
    assert.deepEqual(
        nodes().filter(({ spec }) => spec?.["unschedulable"]),
        [],
    );
    assert.deepEqual(
        writesIn(sim, since).filter((write) => !write.startsWith(`${first}: `)),
        [],
    );
}
