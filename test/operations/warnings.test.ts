import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { etcdError } from "../../provider/adapters/etcd/errors";
import { kubeError } from "../../provider/adapters/kube/errors";
import { ConnectionError } from "../../provider/basics/errors";
import { LoneControllerError, noHelper, skippedFor } from "../../provider/cluster/no-helper";
import { hostReportOf } from "../../provider/inspect/host-report";
import { notTaken } from "../../provider/lock/refusal";
import type { LockClock } from "../../provider/lock/timing";
import { dryRun } from "../../provider/operations/dry-run";
import { Run } from "../../provider/run/run";
import { inputsOf } from "../../provider/state/outputs";
import { linesOf, World } from "../world/support/interruption";
import { TestCa } from "../world/support/pki";
import { isRestart } from "../world/support/upgrade";

describe("refresh and inspect", () => {
    let world: World;
    afterEach(() => world.close());

    it("warn of expiring certificates and a full etcd, without drift or a restart", async () => {
        world = await World.start([]);
        const { sim } = world;
        const c1 = await world.create("c1");
        const notAfter = new Date(Date.now() + 86_400_000);
        const { cert } = await (await TestCa.create()).issue("CN=kubernetes", [], { notAfter });
        sim.find("c1").files.write("/var/lib/k0s/pki/server.crt", cert, 0o640);
        sim.cluster.etcd.alarms = sim.cluster.etcd.members.map(({ id }) => ({ memberId: id, alarm: "NOSPACE" }));
        const both = /certificates expire on [^]*NOSPACE alarm/;

        const log = await linesOf(async () => (c1.outs = await world.refresh("c1", c1)));
        assert.match(log.join("\n"), both);
        assert.deepEqual([c1.outs["status"], c1.outs["drift"], sim.events.filter(isRestart)], ["ready", [], []]);

        const inputs = inputsOf(c1.outs);
        const result = await dryRun(new Run(), inputs, c1.outs);
        const { state, warnings = [] } = hostReportOf({ ...inputs, name: "c1" }, result);
        assert.equal(state, "as-described");
        assert.match(warnings.join("\n"), both);
    });

    it("warn before etcd's database reaches its quota", async () => {
        world = await World.start([]);
        const c1 = await world.create("c1");
        world.sim.cluster.etcd.dbSize = 1700 * 1024 ** 2;
        const log = await linesOf(() => world.refresh("c1", c1));
        assert.match(log.join("\n"), /warning: etcd's database uses 1700 MiB of its 2048 MiB quota/);
    });
});

describe("the advice of an error", () => {
    it("is to restart k0s, not to check SSH keys, if certificates have expired", () => {
        const expired = new ConnectionError({ stage: "calling the Kubernetes API", what: "certificate has expired" });
        const asking = { target: "10.0.0.9", mayBeLast: false, isKnown: true };
        const errors = [
            noHelper(asking, [skippedFor("10.0.0.1", expired)]),
            new LoneControllerError("10.0.0.1", expired),
        ];
        for (const { message } of errors) {
            assert.match(message, /to renew its certificates \(`systemctl restart k0scontroller`\)/);
            assert.doesNotMatch(message, /rotating-keys/);
        }
    });

    it("is to defragment, not to raise timeouts.lock, if etcd is full", () => {
        const text = "etcdserver: mvcc: database space exceeded";
        const failure = kubeError("10.0.0.1", { method: "POST", path: "/leases" }, { status: 500, text });
        const direct = etcdError("10.0.0.1", "put", new Error(`8 RESOURCE_EXHAUSTED: ${text}`));
        for (const { message, topic } of [notTaken({ failure }, 2, {} as LockClock), direct]) {
            assert.equal(topic, "unhealthy-bystander");
            assert.match(message, /NOSPACE.*Defragment/);
            assert.doesNotMatch(message, /timeouts\.lock/);
        }
    });
});
