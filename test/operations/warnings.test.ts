import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { classifyEtcdError } from "../../provider/adapters/etcd/errors";
import { errorFromResponse } from "../../provider/adapters/kube/errors";
import { ConnectionError } from "../../provider/basics/errors";
import { loneControllerError, noHelperError, toSkippedCandidate } from "../../provider/cluster/no-helper";
import { buildHostReport } from "../../provider/inspect/host-report";
import { acquireTimeoutError } from "../../provider/lock/acquire-errors";
import type { LockClock } from "../../provider/lock/timing";
import { dryRun } from "../../provider/operations/dry-run";
import { Run } from "../../provider/run/run";
import { inputsFromOutputs } from "../../provider/state/outputs";
import { RESOURCES } from "../world/sim";
import { captureLog, TestCluster } from "../world/support/test-cluster";
import { TestCa } from "../world/support/pki";
import { isRestart, NEXT_PATCH, upgradeTo } from "../world/support/upgrade";

describe("refresh and inspect", () => {
    let world: TestCluster;
    afterEach(() => world.close());

    it("report expiring certificates and a full etcd as drift, and restart nothing", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const c1 = await world.create("c1");
        const validity = { notBefore: new Date(0), notAfter: new Date(Date.now() + 86_400_000) };
        const { cert } = await (await TestCa.create()).issue("CN=kubernetes", [], validity);
        sim.getHost("c1").files.write("/var/lib/k0s/pki/server.crt", cert, 0o640);
        sim.cluster.etcd.alarms = sim.cluster.etcd.members.map(({ id }) => ({ memberId: id, alarm: "NOSPACE" }));
        const both = /certificates expire on [^]*NOSPACE alarm/;

        const log = await captureLog(async () => (c1.outs = await world.refresh("c1", c1)));
        assert.match(log.join("\n"), both);
        assert.deepEqual([c1.outs["status"], sim.events.filter(isRestart)], ["degraded", []]);
        assert.match(String(c1.outs["drift"]), /^not repaired by up: .*certificate.*not repaired by up: .*NOSPACE/);

        const inputs = inputsFromOutputs(c1.outs);
        const result = await dryRun(new Run(), inputs, c1.outs);
        const { state, drift, warnings = [] } = buildHostReport({ ...inputs, name: "c1" }, result);
        assert.deepEqual([state, drift], ["drift", c1.outs["drift"]]);
        assert.match(warnings.join("\n"), both);
    });

    it("warn of an expiring etcd CA, and an update warns if its restart renewed nothing", async () => {
        world = await TestCluster.start(["c2"]);
        const c2 = await world.create("c2");
        const log = await captureLog(() => world.update("c2", c2.id, c2.outs, { restartTriggers: ["renew"] }));
        assert.match(log.join("\n"), /warning: The restart did not renew the controller's certificates/);

        const { files } = world.sim.getHost("c2");
        const path = "/var/lib/k0s/pki/etcd/ca.crt";
        const { cert } = await (
            await TestCa.create()
        ).issue("CN=etcd-ca", [], { notAfter: new Date(Date.now() + 86_400_000) });
        files.write(path, cert, 0o640);
        assert.match((await captureLog(() => world.refresh("c2", c2))).join("\n"), /warning: The etcd CA expires on /);
    });

    it("warn before etcd's database reaches its quota", async () => {
        world = await TestCluster.start([]);
        const c1 = await world.create("c1");
        world.sim.cluster.etcd.dbSize = 1700 * 1024 ** 2;
        const log = await captureLog(() => world.refresh("c1", c1));
        assert.match(log.join("\n"), /warning: etcd's database uses 1700 MiB of its 2048 MiB quota/);
    });
});

describe("an operation", () => {
    let world: TestCluster;
    afterEach(() => world.close());

    it("warns before it removes the controller that a DaemonSet uses as its API server", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const containers = [
            { name: "agent", env: [{ name: "KUBERNETES_SERVICE_HOST", value: sim.getHost("c3").address }] },
        ];
        const spec = { template: { spec: { nodeSelector: { nowhere: "true" }, containers } } };
        const { id, outs } = await world.create("c3", { backup: { skip: true } });
        sim.cluster.store.create(RESOURCES.daemonSets, {
            metadata: { name: "cilium", namespace: "kube-system" },
            spec,
        });
        const log = await captureLog(() => TestCluster.providerFor("c3").delete(id, outs));
        assert.match(
            log.join("\n"),
            /warning: .* still used by .*\s+DaemonSet cilium \(KUBERNETES_SERVICE_HOST\)[^]*leaving etcd/,
        );
    });

    it("names the ways out if a vanished worker of another stack blocks its upgrade @long", async () => {
        world = await TestCluster.start(["w1"], { speed: 100 });
        const { sim } = world;
        sim.addHost("w2", { address: sim.getHost("w1").address.replace(/31$/, "32") });
        const [c1, w1] = [await world.create("c1"), await world.create("w1")];
        const upgrade = upgradeTo(sim, NEXT_PATCH);
        await world.update("c1", c1.id, c1.outs, upgrade);
        sim.addJoinedNode("w2", "worker");
        const annotations = { "pulumi-mke/owner": "org/other/stack/w2" };
        sim.cluster.store.update(RESOURCES.nodes, "w2", ({ metadata }) => (metadata.annotations = annotations));
        sim.getHost("w2").powerOff();
        await sim.runFor(200);
        await assert.rejects(
            world.update("w1", w1.id, w1.outs, upgrade),
            /the update of w1 is blocked: Node w2 is NotReady[^]*maxNotReadyWorkers[^]*kubectl delete node w2/,
        );
    }).timeout("2m");
});

describe("the advice of an error", () => {
    it("is to restart k0s, not to check SSH keys, if certificates have expired", () => {
        const expired = new ConnectionError({ stage: "calling the Kubernetes API", what: "certificate has expired" });
        const asking = { target: "10.0.0.9", mayBeLastController: false, isClusterKnown: true };
        const errors = [
            noHelperError(asking, [toSkippedCandidate("10.0.0.1", expired)]),
            loneControllerError("10.0.0.1", expired),
        ];
        for (const { message } of errors) {
            assert.match(message, /to renew its certificates \(`systemctl restart k0scontroller`\)/);
            assert.doesNotMatch(message, /rotating-keys/);
        }
    });

    it("is to defragment, not to raise timeouts.lock, if etcd is full", () => {
        const text = "etcdserver: mvcc: database space exceeded";
        const failure = errorFromResponse("10.0.0.1", { method: "POST", path: "/leases" }, { status: 500, text });
        const direct = classifyEtcdError("10.0.0.1", "put", new Error(`8 RESOURCE_EXHAUSTED: ${text}`));
        for (const { message, topic } of [acquireTimeoutError({ failure }, 2, {} as LockClock), direct]) {
            assert.equal(topic, "unhealthy-bystander");
            assert.match(message, /NOSPACE.*Defragment/);
            assert.doesNotMatch(message, /timeouts\.lock/);
        }
    });
});
