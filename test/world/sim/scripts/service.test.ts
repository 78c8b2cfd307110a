/** Tests the timer of the simulated script `reject-connections`. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type SimHost, type Simulation, startSimulation } from "..";
import { runScript } from ".";

describe("the simulated script reject-connections", () => {
    let sim: Simulation;
    let host: SimHost;

    beforeEach(async () => {
        sim = await startSimulation({ speed: 0 });
        host = sim.addHost("c1", { address: "10.77.0.11" });
        await runScript(host, { name: "reject-connections", values: { PORTS: "6443", DURATION: "60" } });
    });
    afterEach(() => sim.close());

    it("reopens only its own ports when the duration expires", () => {
        host.rejectedPorts = [...host.rejectedPorts, 8132];
        sim.advance(61);
        assert.deepEqual(host.rejectedPorts, [8132]);
    });

    it("does not reopen a port that was closed after a reboot", () => {
        host.powerOff();
        host.powerOn();
        host.rejectedPorts = [6443];
        sim.advance(61);
        assert.deepEqual(host.rejectedPorts, [6443]);
    });
});
