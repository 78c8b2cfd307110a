import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { parseDocument } from "yaml";
import type { RawObject } from "../../provider/model/raw-object";
import { differences } from "../world/engine/convergence";
import { deleteEtcdData } from "../world/engine/manual-changes";
import { apiServerOf } from "../world/engine/queries";
import { useShortLockRelease, runUntilKilled, ChangeRecorder, TestCluster } from "../world/support/test-cluster";
import { controller } from "../world/support/provider";

const K0S_YAML = "/etc/k0s/k0s.yaml";
const KUBELET_CONF = "/var/lib/k0s/kubelet.conf";

describe("a worker whose only controller is down", () => {
    useShortLockRelease();
    let world: TestCluster;
    let worker: { id: string; outs: RawObject };

    beforeEach(async () => {
        world = await TestCluster.start(["c2", "c3", "w1"]);
        worker = await world.create("w1");
    });
    afterEach(() => world.close());

    const repairWorker = (): Promise<RawObject> => world.update("w1", worker.id, worker.outs);

    async function breakController(): Promise<void> {
        deleteEtcdData(world.sim.getHost("c1"));
        world.sim.getHost("w1").stopService();
        await world.sim.runFor(180);
    }

    /** k0s has the address in its certificates, as the kubelet requires, but not as its external address. */
    async function addBalancer(address: string): Promise<void> {
        world.sim.addLoadBalancer(address, ["c2", "c3"]);
        for (const host of ["c2", "c3"].map((name) => world.sim.getHost(name))) {
            const config = parseDocument(host.files.text(K0S_YAML) ?? "");
            config.setIn(["spec", "api", "sans"], [address]);
            host.files.write(K0S_YAML, String(config));
            host.stopService();
            host.startService();
            await world.sim.runFor(60);
        }
    }

    function assertRedirected(outs: RawObject): void {
        const { sim } = world;
        const server = apiServerOf(sim.getHost("w1"));
        assert.ok([sim.getHost("c2").address, sim.getHost("c3").address].includes(server), server);
        assert.deepEqual([outs["status"], outs["apiServer"]], ["ready", `https://${server}:6443`]);
    }

    it("does not block that controller's removal, and is redirected afterwards", async () => {
        const { id, outs } = await world.create("c1");
        await breakController();
        await controller.delete(id, outs);
        assertRedirected(await repairWorker());
        assert.deepEqual(differences(world.sim, ["c2", "c3", "w1"]), []);
    });

    it("does not block that controller's rebuild @long", async () => {
        const { id, outs } = await world.create("c1");
        await breakController();
        const rebuilt = await world.update("c1", id, outs);
        assert.deepEqual([rebuilt["origin"], rebuilt["status"]], ["rebuilt", "ready"]);
    });

    for (const program of ["service stop", `write-file ${KUBELET_CONF}`]) {
        it(`is redirected by the next run after a kill at ${program} @long`, async () => {
            await breakController();
            const watch = new ChangeRecorder(world.sim, { change: `program w1 ${program}`, occurrence: 1 });
            await runUntilKilled(world, repairWorker);
            assert.ok(watch.hasKilled);
            assertRedirected(await repairWorker());
        });
    }

    it("keeps a working virtual IP that cluster.controllers has listed", async () => {
        const host = world.sim.getHost("w1");
        const virtual = host.address.replace(/\d+$/, "9");
        await addBalancer(virtual);
        host.files.write(KUBELET_CONF, (host.files.text(KUBELET_CONF) ?? "").replace(apiServerOf(host), virtual));
        host.stopService();
        const connection = { ...world.sim.connectionArgs("c2"), dialErrorLimit: 0, perDialTimeout: 10 };
        const cluster = { controllers: [{ host: virtual, connection }] };
        await world.update("w1", worker.id, { ...worker.outs, cluster });
        assert.equal(apiServerOf(host), virtual);
    });

    it("keeps the address of a load balancer that k0s does not know", async () => {
        const { sim } = world;
        const host = sim.getHost("w1");
        const balancer = host.address.replace(/\d+$/, "9");
        await addBalancer(balancer);
        host.files.write(KUBELET_CONF, (host.files.text(KUBELET_CONF) ?? "").replace(apiServerOf(host), balancer));
        host.stopService();
        assert.equal((await repairWorker())["status"], "ready");
        assert.equal(apiServerOf(host), balancer);
    });
});
