/** Tests that terminal control characters from hosts and the API never reach the provider's output. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { inspectionAsHtml } from "../../../cli/html";
import { inspectionAsText } from "../../../cli/text";
import { messageOf } from "../../../provider/basics/errors";
import { OWNER_ANNOTATION } from "../../../provider/decide/host/names";
import { inspect, targetFromHostsFile } from "../../../provider/inspect/inspection";
import { RESOURCES, type Simulation, startSimulation } from "../../world/sim";
import { captureLog } from "../../world/support/test-cluster";
import { newRun, worker } from "../../world/support/provider";
import { checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";

const PAYLOAD = "\u001b[2J\u001b]0;owned\u0007\u009b1A\rhidden\u202e";
const CONTROL_CHARACTER = /[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/u;

describe("control characters in the responses of hosts and controllers", () => {
    let sim: Simulation;

    before(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.addHost("w1", { address: "10.77.0.31", osRelease: `ID=${PAYLOAD}\nPRETTY_NAME="${PAYLOAD}"\n` });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
    });

    it("do not appear in errors, logs, state or reports", async () => {
        const outputs: string[] = [];
        const capture = async (action: () => Promise<unknown>): Promise<void> =>
            void outputs.push(
                ...(await captureLog(() =>
                    action().then((result) => outputs.push(JSON.stringify(result)), captureError),
                )),
            );
        const captureError = (error: unknown): void => void outputs.push(messageOf(error), JSON.stringify(error));
        await capture(() => checkAndCreate(worker, nodeInputsFor(sim, "w1")));
        assert.match(outputs.join("\n"), /operating system/);
        sim.getHost("w1").failingScripts.set("install-service", PAYLOAD);
        await capture(() => checkAndCreate(worker, nodeInputsFor(sim, "w1", { preflight: { os: false } })));
        assert.match(outputs.join("\n"), /k0s install failed/);
        sim.getHost("w1").failingScripts.clear();
        const { id, outs } = await checkAndCreate(
            worker,
            nodeInputsFor(sim, "w1", { preflight: { os: false }, adopt: "takeOver" }),
        );
        sim.world.runAtomically(() =>
            sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) => {
                metadata.annotations = { [OWNER_ANNOTATION]: `o/p/s${PAYLOAD}/${PAYLOAD}` };
            }),
        );
        await capture(() => worker.read(id, outs));
        const target = targetFromHostsFile({
            kind: "worker",
            name: "w1",
            args: { ...nodeInputsFor(sim, "w1"), host: "10.77.0.31" },
        });
        const result = await inspect([target], { timeout: 60, onProgress: () => undefined });
        outputs.push(inspectionAsText(result, { steps: true }), inspectionAsHtml(result), JSON.stringify(result));
        assert.match(outputs.join("\n"), /hidden/);
        for (const text of outputs) {
            assert.doesNotMatch(text, CONTROL_CHARACTER);
            // JSON escapes most control characters, so the escaped forms are checked too.
            assert.doesNotMatch(text, /\\u00(0[0-8b-f]|1)|\\[bfr]/);
        }
    });
});
