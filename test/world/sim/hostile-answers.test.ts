import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { inspectionAsHtml } from "../../../cli/html";
import { inspectionAsText } from "../../../cli/text";
import { messageOf } from "../../../provider/basics/errors";
import { OWNER_ANNOTATION } from "../../../provider/decide/host/names";
import { inspect, targetFromHostsFile } from "../../../provider/inspect/inspection";
import { RESOURCES, type Simulation, startSimulation } from ".";
import { linesOf } from "../support/interruption";
import { newRun, worker } from "../support/provider";
import { created, programOf } from "./program-of";

const EVIL = "\u001b[2J\u001b]0;owned\u0007\u009b1A\rhidden\u202e";
const CONTROL = /[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/u;

describe("control characters in what hosts and controllers say", () => {
    let sim: Simulation;

    before(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, wobble: false });
        sim.host("c1", { address: "10.77.0.11" });
        sim.host("w1", { address: "10.77.0.31", osRelease: `ID=${EVIL}\nPRETTY_NAME="${EVIL}"\n` });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
    });

    it("are in no error, log, state or report", async () => {
        const told: string[] = [];
        const tells = async (action: () => Promise<unknown>): Promise<void> =>
            void told.push(
                ...(await linesOf(() => action().then((found) => told.push(JSON.stringify(found)), keepError))),
            );
        const keepError = (error: unknown): void => void told.push(messageOf(error), JSON.stringify(error));
        await tells(() => created(worker, programOf(sim, "w1")));
        assert.match(told.join("\n"), /operating system/);
        sim.find("w1").failing.set("install-service", EVIL);
        await tells(() => created(worker, programOf(sim, "w1", { preflight: { os: false } })));
        assert.match(told.join("\n"), /k0s install failed/);
        sim.find("w1").failing.clear();
        const { id, outs } = await created(
            worker,
            programOf(sim, "w1", { preflight: { os: false }, adopt: "takeOver" }),
        );
        sim.world.act(() =>
            sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) => {
                metadata.annotations = { [OWNER_ANNOTATION]: `o/p/s${EVIL}/${EVIL}` };
            }),
        );
        await tells(() => worker.read(id, outs));
        const subject = targetFromHostsFile({
            kind: "worker",
            name: "w1",
            args: { ...programOf(sim, "w1"), host: "10.77.0.31" },
        });
        const found = await inspect([subject], { timeout: 60, onProgress: () => undefined });
        told.push(inspectionAsText(found, { steps: true }), inspectionAsHtml(found), JSON.stringify(found));
        assert.match(told.join("\n"), /hidden/);
        for (const text of told) {
            assert.doesNotMatch(text, CONTROL);
            // JSON spells most of them.
            assert.doesNotMatch(text, /\\u00(0[0-8b-f]|1)|\\[bfr]/);
        }
    });
});
