/** The check that ends every scene. */
import assert from "node:assert/strict";
import { reportedSentence } from "../../../provider/model/drift-sentences";
import { asArray } from "../../../provider/model/raw-object";
import { differences } from "./convergence";
import type { Scene } from "./scene";

/**
 * If the scene has ended with a complete `up` and a healthy cluster, a refresh must find no drift that the `up` did not
 * store. `expected` matches the drift that the scene has made on purpose.
 */
export async function assertNoFalseAlarm(scene: Scene, expected?: RegExp): Promise<void> {
    const { sim, stack } = scene;
    const addresses = [...stack.state.values()].flatMap(({ outs }) => outs["host"] ?? []);
    const machines = sim.hosts.filter(({ address }) => addresses.includes(address)).map(({ name }) => name);
    if (!stack.isUpToDate || machines.length === 0 || machines.length < addresses.length) return;
    if (differences(sim, machines).length > 0) return;
    const stored = listDrift(scene);
    assert.equal(await scene.refresh(), "");
    const alarms = listDrift(scene).filter((drift) => !stored.includes(drift) && expected?.test(drift) !== true);
    assert.deepEqual(alarms, [], "a refresh after the last `up` must find no drift");
}

/** An `up` only reports the drift whose repair has failed, and a refresh makes it due again. */
function listDrift({ stack }: Scene): string[] {
    return [...stack.state.values()].flatMap(({ outs }) =>
        asArray(outs["drift"]).map(
            (drift) => `${String(outs["nodeName"])}: ${String(drift).replace(reportedSentence(""), "")}`,
        ),
    );
}
