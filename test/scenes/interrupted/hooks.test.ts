import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { useShortLockRelease, captureLog, TestCluster } from "../../world/support/test-cluster";
import { newRun } from "../../world/support/provider";

describe("hooks", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    const has = (path: string): boolean => world.sim.getHost("w1").files.exists(path);

    it("that fail before a join leave nothing, neither on the host nor in the state", async () => {
        world = await TestCluster.start([]);
        const hooks = { beforeAdd: ["touch /opt/first", "exit 3"], afterAdd: ["touch /opt/never"] };
        await assert.rejects(world.create("w1", { hooks }), (error: Error & { id?: string }) => {
            assert.match(error.message, /hooks\.beforeAdd\[1\] failed \(exit 3\)\n {2}it failed\nNothing was changed/);
            assert.equal(error.id, undefined);
            return true;
        });
        assert.deepEqual(["/opt/first", "/etc/pulumi-mke", "/usr/local/bin/k0s", "/opt/never"].map(has), [
            ...[true, false, false, false],
        ]);
    });

    it("that fail after a join run again with the next update, and end it", async () => {
        world = await TestCluster.start([]);
        const failed = await world.create("w1", { hooks: { afterAdd: ["exit 4"] } }).then(
            () => assert.fail("it joined"),
            (error: unknown) => error as { id: string; properties: RawObject; reasons: string[] },
        );
        assert.match(failed.reasons.join(), /hooks\.afterAdd\[0\] failed \(exit 4\)/);
        assert.equal(failed.properties["status"], "joining");
        const running = world.sim.getHost("w1").units.daemon?.invocationId;
        const hooks = { afterAdd: ["touch /opt/after"] };
        const outs = await world.update("w1", failed.id, failed.properties, { hooks });
        assert.deepEqual([outs["status"], has("/opt/after")], ["ready", true]);
        assert.equal(world.sim.getHost("w1").units.daemon?.invocationId, running, "k0s runs on");
        world.sim.assertInvariants();
    });

    it("of a removal come from the state, and a broken one is stored away before it, without a look at the host", async () => {
        world = await TestCluster.start([]);
        const broken = { hooks: { beforeRemove: ["exit 5"] } };
        const { id, outs } = await world.create("w1", broken);
        const remove = (state: RawObject): Promise<void> => TestCluster.providerFor("w1").delete(id, state);
        await assert.rejects(remove(outs), {
            message: /hooks\.beforeRemove\[0\] failed \(exit 5\)\n.*\nNothing was changed/,
        });
        newRun();
        assert.equal(world.sim.getHost("w1").units.installed?.active, "active");

        world.sim.setBastionBlocked(true);
        const later = await world.update("w1", id, outs, { hooks: { afterRemove: ["exit 6"] } });
        world.sim.setBastionBlocked(false);
        await assert.rejects(remove(later), { message: /hooks\.afterRemove\[0\] failed \(exit 6\)/ });
        newRun();
        assert.ok(has("/etc/pulumi-mke/node.json"), "by it the next run finds its way");
        const last = await world.update("w1", id, later, { hooks: { afterRemove: ["touch /opt/after"] } });
        await remove(last);
        assert.deepEqual(["/opt/after", "/etc/pulumi-mke", "/usr/local/bin/k0s"].map(has), [true, false, false]);
        world.sim.assertInvariants(/not a pulumi-mke program/);
    });

    it("of a removal are left out, and that is told, where the host does not answer", async () => {
        world = await TestCluster.start([]);
        const inputs = { hooks: { beforeRemove: ["exit 5"] }, onUnreachable: "remove-from-cluster" };
        const { id, outs } = await world.create("w1", inputs);
        world.sim.getHost("w1").powerOff();
        await world.settle();
        const soon = { ...outs, timeouts: { ...(outs["timeouts"] as object), connect: 5 } };
        const lines = await captureLog(() => TestCluster.providerFor("w1").delete(id, soon));
        assert.ok(
            lines.includes("w1: hooks skipped, because the host is left untouched: beforeRemove"),
            lines.join("\n"),
        );
    });
});
