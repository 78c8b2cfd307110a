/** Makes each mutating script of a worker's join fail in turn, and checks the error and the retry. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { isReadOnlyScript, type ScriptName } from "../../../provider/adapters/host/script-protocol";
import { messageOf } from "../../../provider/basics/errors";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../../world/sim";
import { mapConcurrently } from "../../world/support/test-cluster";
import { newRun, worker } from "../../world/support/provider";
import { checkedInputs, nodeInputsFor } from "../../world/sim/node-inputs";

const DISK_FULL = "cannot write: No space left on device";
const EXTRA_INPUTS = {
    environment: { A: "b" },
    files: { "/srv/app/key": { content: "k3y" } },
    hooks: { beforeAdd: ["true"] },
    lock: { adoptStale: true },
};

/** The state that Pulumi stores for a node whose create failed partway. */
interface PartialState {
    readonly id?: string;
    readonly properties?: RawObject;
}

describe("a full disk at any step of a worker's join @long", () => {
    let sim: Simulation;

    before(async () => {
        newRun();
        sim = await startSimulation({ speed: 100, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
    });

    const inputsOf = (name: string): Promise<RawObject> =>
        checkedInputs(worker, nodeInputsFor(sim, name, EXTRA_INPUTS));

    it("is reported in a single error, and the join succeeds after space is freed", async () => {
        sim.addHost("w0", { address: "10.77.1.10" });
        await worker.create(await inputsOf("w0"));
        const executed = sim.events
            .filter(({ kind, host }) => kind === "program" && host === "w0")
            .map(({ detail }) => detail);
        const scripts = [...new Set(executed)].filter((name) => !isReadOnlyScript(name as ScriptName));
        assert.ok(scripts.length >= 7, scripts.join());
        await mapConcurrently(scripts, 4, async (script) => {
            const host = sim.addHost(`w-${script}`, { address: `10.77.1.${scripts.indexOf(script) + 11}` });
            host.failingScripts.set(script, DISK_FULL);
            const inputs = await inputsOf(host.name);
            const error: unknown = await worker.create(inputs).then(
                () => undefined,
                (thrown: unknown) => thrown,
            );
            const message = messageOf(error);
            assert.match(message, new RegExp(`^.+ on ${host.address}: .+\\n  ${DISK_FULL}`), `${script}: ${message}`);
            assert.equal(message.split(DISK_FULL).length, 2, message);
            host.failingScripts.clear();
            const { id, properties } = error as PartialState;
            const { outs } =
                id === undefined || properties === undefined
                    ? await worker.create(inputs)
                    : await worker.update(id, properties, inputs);
            assert.equal(outs["status"], "ready", script);
        });
        sim.assertInvariants();
    });
});
