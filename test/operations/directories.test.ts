import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { RefusedError } from "../../provider/basics/errors";
import type { RawObject } from "../../provider/model/raw-object";
import type { SimHost } from "../world/sim";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";
import { newRun, worker } from "../world/support/provider";

/** safety.md 15: the directories of the program are those that a reset empties, whatever k0s runs with. */
describe("a node whose k0s runs with other directories than the program says", function () {
    this.timeout("5m");
    useShortLockRelease();
    const wrong = { kubeletRootDir: "/srv/data" };
    const mine = "/srv/data/customers.db";
    let world: TestCluster;
    let w1: SimHost;

    beforeEach(async () => {
        world = await TestCluster.start(["w1"]);
        w1 = world.sim.getHost("w1");
        w1.files.write(mine, "the user's data");
    });
    afterEach(() => world.close());

    const keepsFiles = (): void => assert.equal(w1.files.text(mine), "the user's data");
    const refused = (what: RegExp) => (error: unknown) =>
        error instanceof RefusedError && error.topic === "directories" && what.test(error.message);
    const right = /kubeletRootDir: "\/var\/lib\/k0s\/kubelet"/;

    /** As an earlier version adopted it, which compared nothing. */
    async function adopted(more: RawObject = {}): Promise<{ id: string; outs: RawObject }> {
        const { id, outs } = await world.create("w1");
        return { id, outs: { ...outs, ...more } };
    }

    it("is not adopted, and the error names the right value, with which it is", async () => {
        await assert.rejects(world.create("w1", wrong), refused(right));
        keepsFiles();
        const { outs } = await world.create("w1", { kubeletRootDir: "/var/lib/k0s/kubelet" });
        assert.equal(outs["status"], "ready");
    });

    it("is neither updated nor removed; the value that a refresh found makes an update of it, and it can go", async () => {
        const { id, outs } = await adopted(wrong);
        await assert.rejects(world.update("w1", id, outs, { ...wrong, labels: { a: "b" } }), refused(right));
        newRun();
        await assert.rejects(worker.delete(id, outs), refused(right));
        newRun();
        keepsFiles();
        const refreshed = await world.refresh("w1", { id, outs });
        assert.equal(refreshed["status"], "degraded");
        assert.match(
            JSON.stringify(refreshed["drift"]),
            /kubeletRootDir is \/var\/lib\/k0s\/kubelet, the program specifies \/srv\/data/,
        );
        const { replaces, changes } = await worker.diff(id, refreshed, await world.checkedInputs("w1"));
        assert.deepEqual([replaces, changes], [[], true]);
        const mended = await world.update("w1", id, refreshed);
        assert.deepEqual([mended["status"], mended["directories"]], ["ready", undefined]);
        await worker.delete(id, mended);
        keepsFiles();
        assert.equal(w1.units.installed, undefined);
    });

    it("is removed where its k0s and its service are gone, with what is in the directories looked at", async () => {
        const { id, outs } = await adopted(wrong);
        w1.stopService();
        w1.units.remove("k0sworker");
        w1.files.remove("/usr/local/bin/k0s");
        await assert.rejects(worker.delete(id, outs), refused(/kubeletRootDir holds customers\.db/));
        newRun();
        keepsFiles();
        w1.files.removeTree("/srv/data");
        await worker.delete(id, outs);
        assert.equal(w1.files.isDirectory("/var/lib/k0s"), false);
    });
});
