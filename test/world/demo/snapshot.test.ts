/** Tests that the demo's snapshots detect the changes that a refused operation must not make. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { RESOURCES, type Simulation, startSimulation } from "../sim";
import { differences, takeSnapshot } from "./snapshot";

describe("the demo's snapshots", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startSimulation();
        sim.addHost("c1", { address: "10.77.0.11", k0s: "v1.36.3+k0s.2" });
        sim.bootstrapController("c1");
    });
    afterEach(() => sim.close());

    function differencesAfter(change: () => void): string {
        const before = takeSnapshot(sim);
        change();
        return differences(before, takeSnapshot(sim)).join("\n");
    }

    it("are equal if only time passes", () => {
        const changes = differencesAfter(() => sim.advance(120));
        assert.equal(changes, "");
    });

    const writeFile = () => sim.getHost("c1").files.write("/etc/k0s/new", "x");
    const cordon = () =>
        sim.cluster.store.update(RESOURCES.nodes, "c1", (node) => (node.spec = { ...node.spec, unschedulable: true }));

    for (const [event, change, expected] of [
        ["a file is written", writeFile, /^added: c1: \/etc\/k0s\/new 644 /],
        ["a service stops", () => sim.getHost("c1").stopService(), /^removed: c1: runs k0scontroller$/m],
        ["a pod is created", () => sim.addPod("c1", { name: "shop" }), /^added: Pod: .*shop/],
        ["a Node is cordoned", cordon, /^added: Node: .*"cordoned":true/m],
    ] as const) {
        it(`differ after ${event}`, () => assert.match(differencesAfter(change), expected));
    }
});
