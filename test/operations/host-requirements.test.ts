import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { K0S_VERSION, fakeK0sBinary, type Simulation, startSimulation } from "../world/sim";
import { checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { controller, newRun, worker } from "../world/support/provider";

const CASES = [
    {
        role: "worker",
        host: { selinux: "enforcing" },
        version: K0S_VERSION,
        refusal: /pre-flight.*lacks semanage[^]*`hooks.beforeAdd` is too late/,
    },
    { role: "worker", host: { selinux: "permissive" }, version: K0S_VERSION, refusal: undefined },
    { role: "controller", host: { selinux: "enforcing" }, version: K0S_VERSION, refusal: undefined },
    { role: "worker", host: { cgroup: 1 }, version: "v1.35.4+k0s.0", refusal: /pre-flight.*cgroup v2/ },
    { role: "worker", host: { cgroup: 1 }, version: "v1.33.9+k0s.0", refusal: undefined },
] as const;

describe("preflight on a host without semanage", () => {
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 100 });
    });
    afterEach(async () => {
        await sim.close();
    });

    for (const { role, host, version, refusal } of CASES) {
        it(`${refusal ? "refuses" : "accepts"} a ${version} ${role} with ${JSON.stringify(host)}`, async () => {
            sim.addHost("c1", { address: "10.77.0.11" }).files.write(
                "/usr/local/bin/k0s",
                fakeK0sBinary(version),
                0o755,
            );
            sim.bootstrapController("c1");
            const { files } = sim.addHost("new", { address: "10.77.0.12", ...host });
            const creation = checkAndCreate(
                role === "worker" ? worker : controller,
                nodeInputsFor(sim, "new", { role }),
            );
            if (refusal === undefined) assert.equal((await creation).outs["status"], "ready");
            else await assert.rejects(creation, refusal);
            assert.equal(files.exists("/etc/pulumi-mke/node.json"), refusal === undefined);
        });
    }
});
