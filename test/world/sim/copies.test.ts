import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { messageOf } from "../../../provider/basics/errors";
import { type Simulation, startSimulation } from ".";
import { newRun, worker } from "../support/provider";
import { created, programOf } from "./program-of";

describe("machines from one image, with one machine id", () => {
    let sim: Simulation;

    before(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, wobble: false });
        sim.host("c1", { address: "10.77.0.11" });
        for (const last of [1, 2]) sim.host(`w${last}`, { address: `10.77.0.3${last}`, machineId: "c0ffee" });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
    });

    it("join one at a time: the others are refused, nothing is written on them, and they join with an id of their own", async () => {
        const both = ["w1", "w2"].map((name) => created(worker, programOf(sim, name)));
        const ends = await Promise.all(both.map((end) => end.then(() => "joined", messageOf)));
        const refused = ends.findIndex((end) => end !== "joined");
        assert.equal(ends[1 - refused], "joined", ends.join("\n"));
        assert.match(
            ends[refused] ?? "",
            /the host has the same machine ID as 10\.77\.0\.3[12]: their disks were probably cloned\n[^]*systemd-machine-id-setup[^]*#other-machine$/,
        );
        const host = sim.find(`w${refused + 1}`);
        assert.deepEqual([host.units.installed, host.files.exists("/etc/pulumi-mke")], [undefined, false]);
        host.machineId = "decaf";
        await created(worker, programOf(sim, host.name));
        sim.assertInvariants();
    });
});
