import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { parseKey } from "../world/sim/servers/ssh-server";
import { fingerprintOf } from "../../provider/adapters/ssh/host-key";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { RefusedError } from "../../provider/basics/errors";
import type { RawObject } from "../../provider/model/raw-object";
import { useShortLockRelease, TestCluster, withStoredTimeouts } from "../world/support/test-cluster";
import { newRun } from "../world/support/provider";
import { newSshKey } from "../world/support/ssh-key";
import { confirmingNewMachines } from "../world/support/new-machines";

describe("the SSH key that a host showed first", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => {
        return world.close();
    });
    const keyOf = (name: string): string => fingerprintOf(parseKey(world.sim.getHost(name).hostKey).getPublicSSH());
    const login = (hostKey: string): RawObject => ({ connection: { ...world.sim.connectionArgs("w1"), hostKey } });

    it("is known from then on: a living node with another one is not touched until the program names it", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const short = { timeouts: { ready: 3 } };
        const { id, outs } = await world.create("w1");
        assert.equal(outs["hostKey"], keyOf("w1"));
        assert.deepEqual(await world.refresh("w1", { id, outs }), outs);

        sim.getHost("w1").hostKey = newSshKey();
        closeAll();
        const drifted = await world.refresh("w1", { id, outs: withStoredTimeouts(outs, short.timeouts) });
        assert.match(String(drifted["state"]), /^the host shows a different SSH host key than expected/);
        const start = sim.events.length;
        await assert.rejects(world.update("w1", id, drifted, short), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /the pinned key is .*SHA256:\S+, the host presented ssh-\S+ SHA256:/);
            assert.match(error.message, /set `connection\.hostKey` of this resource to that key/);
            return true;
        });
        newRun();
        const removal = TestCluster.providerFor("w1").delete(id, drifted);
        await assert.rejects(removal, { message: /different SSH host key than expected, and the node is alive/ });
        assert.deepEqual(
            sim.events.slice(start).filter(({ kind }) => kind === "api-write" || kind === "etcd-write"),
            [],
        );
        const named = await world.update("w1", id, drifted, login(keyOf("w1")));
        assert.deepEqual([named["status"], named["hostKey"]], ["ready", keyOf("w1")]);
        // Once it is known, nobody has to name it any more.
        assert.equal((await world.update("w1", id, named))["hostKey"], keyOf("w1"));
    });

    it("gives way once the node is dead and the user confirms the machine that has its address", async () => {
        world = await TestCluster.start(["w1"]);
        const { id, outs } = await world.create("w1");
        world.sim.getHost("w1").replaceWithBlankMachine();
        await world.settle();
        closeAll();
        const confirmed = [world.sim.getHost("w1")];
        const seen = await confirmingNewMachines(confirmed, () => world.refresh("w1", { id, outs }));
        assert.match(String(seen["state"]), /^rebuild: the host's machine ID differs/);
        assert.equal(seen["hostKey"], outs["hostKey"]);
        const rebuilt = await confirmingNewMachines(confirmed, () => world.update("w1", id, seen));
        assert.deepEqual([rebuilt["status"], rebuilt["hostKey"]], ["ready", keyOf("w1")]);
    });

    it("does not count where the program takes any", async () => {
        world = await TestCluster.start(["w1"]);
        const any = login("any");
        const { id, outs } = await world.create("w1", any);
        assert.equal(outs["hostKey"], undefined);
        world.sim.getHost("w1").hostKey = newSshKey();
        closeAll();
        assert.equal((await world.refresh("w1", { id, outs }))["status"], "ready");
    });
});
