/** Tests one `pulumi up` that adds a worker while it removes a controller. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../../provider/model/raw-object";
import { RESOURCES, type Simulation, startSimulation } from "../../../world/sim";
import { type ProviderProcess, ProviderProcesses } from "../provider-processes";
import { nodeInputsFor } from "../../../world/sim/node-inputs";

/** No lock serializes these two operations. */
describe("a worker's join during the removal of a controller that the worker could join through", () => {
    let sim: Simulation;
    let processes: ProviderProcesses;
    let run: ProviderProcess;

    beforeEach(async () => {
        sim = await startSimulation({ speed: 20, flapNewNodes: false });
        for (const name of ["c1", "c2"]) sim.addHost(name, { address: `10.77.0.1${name.slice(1)}` });
        sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
        processes = await ProviderProcesses.start({ leaseSeconds: 60, joinLeaseSeconds: 900 });
        run = await processes.spawn();
    });

    afterEach(async function () {
        if (this.currentTest?.state === "failed") console.log(run.output.join("\n"));
        await processes.stop();
        await sim.close();
    });

    const create = (kind: "controller" | "worker", name: string, overrides: RawObject = {}) =>
        run.create(kind, nodeInputsFor(sim, name, { preflight: { os: false, minDiskMiB: false }, ...overrides }));
    const hasLogged = (pattern: RegExp): boolean => run.output.some((line) => pattern.test(line));
    const apiServerOf = (name: string): unknown =>
        sim.cluster.store.get(RESOURCES.nodes, name)?.metadata.annotations?.["pulumi-mke/api-server"];

    it("makes the removal wait and then fail if the join started first", async () => {
        const { id, properties } = await create("controller", "c1");
        const joining = create("worker", "w1");
        await sim.waitUntil("the worker's reachability check has run", () =>
            hasLogged(/w1: checking reachability … \d+ paths?/),
        );
        // Block the API, so that the Node does not register until the test allows it.
        sim.getHost("c1").addFirewallRule({ port: 6443, from: sim.getHost("w1").address });
        const removing = run.delete("controller", id, properties).catch((error: unknown) => error as Error);
        await sim.waitUntil("the removal waits", () =>
            hasLogged(/c1: (waiting for this run's operations on w1|comparing versions)/),
        );
        assert.equal(apiServerOf("w1"), undefined);
        sim.getHost("c1").clearFirewall();
        await joining;
        assert.equal(apiServerOf("w1"), "https://10.77.0.11:6443");
        assert.match(String(await removing), /worker w1 reaches the API through 10\.77\.0\.11/);
        assert.equal(sim.members().length, 2);
        sim.assertInvariants();
    });

    it("uses another controller if the removal started first", async () => {
        const { id, properties } = await create("controller", "c1", { drain: { timeout: 100 } });
        sim.addPod("c1", { name: "db", blocked: true });
        const removing = run.delete("controller", id, properties);
        await sim.waitUntil("the removal is draining the Node", () => hasLogged(/c1: draining …$/));
        await create("worker", "w1");
        assert.equal(hasLogged(/c1: draining … (?!\d+ s so far)/), false, "the join must not wait for the removal");
        assert.equal(apiServerOf("w1"), "https://10.77.0.12:6443");
        sim.cluster.store.delete(RESOURCES.pods, "db", "default");
        await removing;
        assert.deepEqual(sim.memberNames(), ["c2"]);
        sim.assertInvariants();
    });
});
