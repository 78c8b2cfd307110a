import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { K0S_VERSION, RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { enableSandboxes, podCidrsOn } from "../world/sim/k0s/pod-network";
import { publishRelease } from "../world/sim/release";
import { type Ended, HostsFolder, pulumiMke } from "./command";

describe("restoring a backup that predates a worker", function () {
    this.timeout("1m");
    let sim: Simulation;
    let folder: HostsFolder;
    let archive: string;
    const [C1, C2, W1] = ["10.77.0.11", "10.77.0.12", "10.77.0.21"];

    beforeEach(async () => {
        sim = await startSimulation({ speed: 200, flapNewNodes: false });
        folder = new HostsFolder();
        for (const [name, address] of Object.entries({ c1: C1, c2: C2, w0: "10.77.0.20", w1: W1 }))
            sim.addHost(name, { address });
        failFast(sim);
        publishRelease(sim, K0S_VERSION);
        sim.bootstrapController("c1");
        enableSandboxes(sim.cluster);
        const hosts = folder.write(sim, { controllers: [C1] });
        archive = (await pulumiMke(["backup", hosts, "--to", folder.path, "--unencrypted"])).stdout.split(" ")[0] ?? "";
        for (const name of ["w0", "w1"]) sim.addJoinedNode(name, "worker");
        sim.getHost("c1").powerOff();
    });

    afterEach(async () => {
        folder.remove();
        await sim.close();
    });

    function restore(worker: object = {}): Promise<Ended> {
        const lost = sim.cluster;
        let known = lost;
        sim.onEvent(() => {
            if (sim.cluster === known) return;
            known = sim.cluster;
            enableSandboxes(known);
        });
        const controllers = [{ host: C1, connection: { dialErrorLimit: 1 } }];
        const hosts = folder.write(sim, { controllers, workers: [{ host: W1, ...worker }] });
        return pulumiMke(["restore", hosts, "--from", archive, "--on", C2, "--gone", C1, "--confirm", lost.id]);
    }

    it("moves the worker to the pod CIDR of its new Node", async () => {
        const before = podCidrsOn(sim.getHost("w1"));
        const { code, stderr } = await restore();
        assert.equal(code, 0, stderr);
        const assigned = [sim.cluster.store.get(RESOURCES.nodes, "w1")?.spec?.["podCIDR"]];
        assert.notDeepEqual(assigned, before);
        assert.deepEqual(podCidrsOn(sim.getHost("w1")), assigned);
    });

    it("fails with the cause if the worker cannot start a pod", async () => {
        sim.getHost("w1").cniError = "no such plugin";
        const { code, stderr } = await restore({ timeouts: { ready: 3 } });
        assert.notEqual(code, 0);
        assert.match(stderr, /gets no address on Node w1;?\s+.*no such plugin[^]*run the command again/);
    });
});
