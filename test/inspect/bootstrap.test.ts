import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { inspectionAsText } from "../../cli/text";
import { createBootstrapProvider } from "../../provider/bootstrap-provider";
import { Run } from "../../provider/run/run";
import { completeInputs } from "../../provider/inputs/check";
import { inspect, type Inspection, summarizeInspection } from "../../provider/inspect/inspection";
import type { RawObject } from "../../provider/model/raw-object";
import { writesIn } from "../scenes/e2e/scene";
import { K0S_VERSION, type Simulation, startSimulation } from "../world/sim";
import { checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { publishRelease } from "../world/sim/release";
import { captureLog, captureStages } from "../world/support/test-cluster";
import { controller } from "../world/support/provider";

const bootstrapProvider = createBootstrapProvider(new Run());

describe("before a bootstrap", function () {
    this.timeout("5m");
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startSimulation({ speed: 40, flapNewNodes: false });
        sim.addHost("c1", { address: "10.92.0.11" });
        sim.addHost("c2", { address: "10.92.0.12" });
        publishRelease(sim, K0S_VERSION);
    });
    afterEach(async () => {
        await sim.close();
    });

    function inputsOf(name: string): RawObject {
        const cluster = { controllers: sim.hosts.map(({ address }) => address), connection: sim.connectionArgs(name) };
        return nodeInputsFor(sim, name, { cluster, k0s: { version: K0S_VERSION }, hooks: { beforeAdd: ["true"] } });
    }

    function inspectAll(): Promise<Inspection> {
        const subjects = sim.hosts.map(({ name }) => ({ name, inputs: completeInputs("controller", inputsOf(name)) }));
        return inspect(subjects, { timeout: 60, bootstrap: true, onProgress: () => undefined });
    }

    it("inspect lists the steps that then run, and changes nothing", async () => {
        const found = await inspectAll();
        assert.deepEqual([summarizeInspection(found), writesIn(sim)], ["drift", []]);
        assert.match(
            inspectionAsText(found, { steps: true }),
            /create: bootstrap\n.*sealing the first controller.*create: join\n/s,
        );
        const { id } = await checkAndCreate(bootstrapProvider, inputsOf("c1"));
        const ran = await captureStages(() =>
            checkAndCreate(controller, { ...inputsOf("c1"), intent: { ticket: { id, urn: "" } } }),
        );
        const create = found.hosts[0]?.create;
        assert.ok(create !== undefined && "steps" in create);
        assert.deepEqual(ran.slice(0, create.steps.length), create.steps);
        assert.equal((await inspectAll()).clusters.length, 1);
    });

    it("inspect reports a refusal", async () => {
        sim.bootstrapController("c2");
        sim.getHost("c2").stopService();
        assert.match(inspectionAsText(await inspectAll()), /\.12: it has a k0s service.*explain bootstrap-refused/s);
    });

    it("the preview requires a version, and refers MKE to mkectl", async () => {
        const { failures } = await bootstrapProvider.check(
            {},
            { ...inputsOf("c1"), k0s: {}, mke: { keyPath: "/key" } },
        );
        assert.deepEqual(
            failures.map(({ property }) => property),
            ["k0s.version", "mke.keyPath"],
        );
        assert.match(failures[1]?.reason ?? "", /installed and upgraded by mkectl/);
    });

    it("the preview rejects a version that names no release, once", async () => {
        for (const upgrade of ["never", "in-place"]) {
            const inputs = { ...inputsOf("c1"), upgrade, k0s: { version: "v1.36.3" } };
            assert.deepEqual((await bootstrapProvider.check({}, inputs)).failures, [
                { property: "k0s.version", reason: "must name the k0s build, such as v1.36.3+k0s.0" },
            ]);
        }
    });

    it("adoption warns about a first controller that it cannot seal, and not about a joined one", async () => {
        sim.bootstrapController("c1", undefined, { flags: ["-v"] });
        sim.addJoinedNode("c2", "controller+worker");
        const lines = await captureLog(async () => {
            for (const name of ["c1", "c2"]) await checkAndCreate(controller, inputsOf(name));
        });
        assert.deepEqual(
            lines.filter((line) => line.includes("no --token-file")).map((line) => line.slice(0, 2)),
            ["c1"],
        );
    });
});
