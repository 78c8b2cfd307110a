/** Tests joins of machines that were cloned from one image and therefore share a machine ID. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { messageOf } from "../../../provider/basics/errors";
import { type Simulation, startSimulation } from "../../world/sim";
import { newRun, worker } from "../../world/support/provider";
import { checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";

describe("two cloned machines with the same machine ID", () => {
    let sim: Simulation;

    before(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        for (const last of [1, 2]) sim.addHost(`w${last}`, { address: `10.77.0.3${last}`, machineId: "c0ffee" });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
    });

    it("cannot both join: the second is refused without changes, and joins after it gets a new ID", async () => {
        const joins = ["w1", "w2"].map((name) => checkAndCreate(worker, nodeInputsFor(sim, name)));
        const results = await Promise.all(joins.map((join) => join.then(() => "joined", messageOf)));
        const refused = results.findIndex((result) => result !== "joined");
        assert.equal(results[1 - refused], "joined", results.join("\n"));
        // The first machine is named by its Node if it has already registered.
        assert.match(
            results[refused] ?? "",
            /the host has the same machine ID as (10\.77\.0\.3|w)[12]: their disks were probably cloned\n[^]*dbus\/machine-id && systemd-machine-id-setup[^]*#other-machine$/,
        );
        const host = sim.getHost(`w${refused + 1}`);
        assert.deepEqual([host.units.installed, host.files.exists("/etc/pulumi-mke")], [undefined, false]);
        host.machineId = "decaf";
        await checkAndCreate(worker, nodeInputsFor(sim, host.name));
        sim.assertInvariants();
    });
});
