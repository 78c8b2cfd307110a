import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { caFingerprint } from "../../provider/adapters/host/probe";
import { type RawObject, objectOrEmpty } from "../../provider/model/raw-object";
import { writeKubernetesPki } from "../world/sim/k0s/pki-files";
import { createPki, kubeconfig } from "../world/sim/model/pki";
import { TestCluster } from "../world/support/test-cluster";
import { newRun } from "../world/support/provider";
import { isRestart } from "../world/support/upgrade";

describe("a cluster whose CA was replaced", function () {
    this.timeout("2m");
    let world: TestCluster;
    afterEach(() => world.close());

    it("is updated once the program pins the new CA, and only then", async () => {
        world = await TestCluster.start(["w1"], { speed: 100 });
        const { sim } = world;
        const [c1, w1] = [sim.getHost("c1"), sim.getHost("w1")];
        const { cluster } = world.inputs("w1");
        const own = { controllers: [{ host: c1.address, connection: sim.connectionArgs("c1") }] };
        const pinning = (pin?: string): RawObject => ({
            cluster: { ...objectOrEmpty(cluster), ...own, caFingerprint: pin },
        });
        const nodes = { c1: await world.create("c1", pinning()), w1: await world.create("w1", pinning()) };

        const { ca, sign, admin, kubelet, apiServer } = await createPki();
        for (const host of [c1, w1]) host.stopService();
        Object.assign(sim.cluster, { pki: { ...sim.cluster.pki, ca, sign, admin, kubelet, apiServer } });
        writeKubernetesPki(c1, "/var/lib/k0s", sim.cluster.pki, "https://localhost:6443");
        for (const host of [c1, w1]) {
            host.files.write("/var/lib/k0s/kubelet.conf", kubeconfig(`https://${c1.address}:6443`, ca, kubelet), 0o600);
            host.startService();
        }
        await sim.runFor(120);
        newRun();

        const since = sim.events.length;
        for (const [name, node] of Object.entries(nodes)) {
            const outs = await world.refresh(name, node);
            for (const pin of [undefined, `sha256:${"0".repeat(64)}`])
                await assert.rejects(world.update(name, node.id, outs, pinning(pin)), /set `cluster.caFingerprint`/);
            node.outs = await world.update(name, node.id, outs, pinning(caFingerprint(ca)));
            assert.deepEqual([node.outs["caFingerprint"], node.outs["drift"]], [caFingerprint(ca), []]);
        }
        assert.deepEqual(sim.events.slice(since).filter(isRestart), []);
        await TestCluster.remove("w1", nodes.w1);
        assert.equal(w1.units.installed, undefined);
    });
});
