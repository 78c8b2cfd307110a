import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { isReadOnlyScript, type ScriptName } from "../../../provider/adapters/host/script-protocol";
import { messageOf } from "../../../provider/basics/errors";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from ".";
import { sideBySide } from "../support/interruption";
import { newRun, worker } from "../support/provider";
import { checked, programOf } from "./program-of";

const FULL = "cannot write: No space left on device";
const MORE = {
    environment: { A: "b" },
    files: { "/srv/app/key": { content: "k3y" } },
    hooks: { beforeAdd: ["true"] },
    lock: { adoptStale: true },
};

/** What Pulumi keeps of a node whose create failed half-way. */
interface Kept {
    readonly id?: string;
    readonly properties?: RawObject;
}

describe("a host whose disk is full at any one thing that an add does there @long", () => {
    let sim: Simulation;

    before(async () => {
        newRun();
        sim = await startSimulation({ speed: 100, wobble: false });
        sim.host("c1", { address: "10.77.0.11" });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
    });

    const inputsOf = (name: string): Promise<RawObject> => checked(worker, programOf(sim, name, MORE));

    it("is told in one error, and joins once there is room", async () => {
        sim.host("w0", { address: "10.77.1.10" });
        await worker.create(await inputsOf("w0"));
        const done = sim.events.filter(({ kind, host }) => kind === "program" && host === "w0").map(({ what }) => what);
        const programs = [...new Set(done)].filter((name) => !isReadOnlyScript(name as ScriptName));
        assert.ok(programs.length >= 7, programs.join());
        await sideBySide(programs, 4, async (program) => {
            const host = sim.host(`w-${program}`, { address: `10.77.1.${programs.indexOf(program) + 11}` });
            host.failing.set(program, FULL);
            const inputs = await inputsOf(host.name);
            const error: unknown = await worker.create(inputs).then(
                () => undefined,
                (thrown: unknown) => thrown,
            );
            const said = messageOf(error);
            assert.match(said, new RegExp(`^.+ on ${host.address}: .+\\n  ${FULL}`), `${program}: ${said}`);
            assert.equal(said.split(FULL).length, 2, said);
            host.failing.clear();
            const { id, properties } = error as Kept;
            const { outs } =
                id === undefined || properties === undefined
                    ? await worker.create(inputs)
                    : await worker.update(id, properties, inputs);
            assert.equal(outs["status"], "ready", program);
        });
        sim.assertInvariants();
    });
});
