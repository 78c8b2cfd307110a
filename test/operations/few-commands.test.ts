import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { TestCluster } from "../world/support/test-cluster";

const NODES = ["c1", "c2", "c3", "w1"] as const;

/** Each command is a process on a host that has other work to do, and a round trip. */
describe("the commands that a refresh gives to hosts", () => {
    let world: TestCluster;

    beforeEach(async () => (world = await TestCluster.start(["c2", "c3", "w1"])));
    afterEach(() => world.close());

    const adoptAll = (): Promise<(readonly [string, { id: string; outs: RawObject }])[]> =>
        Promise.all(NODES.map(async (name) => [name, await world.create(name)] as const));
    /** How many each was given since the last time. */
    const commands = (): number[] => NODES.map((name) => world.sim.getHost(name).commandLines.splice(0).length);

    it("are one for each, controllers as well, besides a few on the one that helps, however many are read", async () => {
        const nodes = await adoptAll();
        await world.settle();
        commands();
        const read = async (): Promise<void> => {
            const all = nodes.flatMap((node) => Array<typeof node>(5).fill(node));
            const found = await Promise.all(all.map(([name, outputs]) => world.refresh(name, outputs)));
            assert.deepEqual(
                new Set(found.map(({ status, state }) => `${String(status)} ${String(state)}`)),
                new Set(["ready ready"]),
            );
        };
        await read();
        // Each was read five times, a controller for all five at once; c1 helps them all, and c2 helps c1.
        const [c1 = 0, c2 = 0, ...others] = commands();
        assert.ok(c1 <= 3 && c2 <= 3, `${c1} on c1, ${c2} on c2`);
        assert.deepEqual(others, [1, 5]);
        await read();
        assert.deepEqual(commands(), [1, 1, 1, 5]);
    });

    it("begin on the node itself while a controller to work through is looked for", async () => {
        const node = await world.create("w1");
        await world.settle();
        commands();
        for (const name of ["c1", "c2", "c3"]) world.sim.getHost(name).stopService();
        assert.equal((await world.refresh("w1", node))["status"], "unreachable");
        assert.notEqual(commands()[3], 0);
    });

    it("are more for a controller of another cluster, whose etcd does not know the helper's certificate", async () => {
        const nodes = new Map(await adoptAll());
        const c3 = world.sim.getHost("c3");
        world.sim.world.runAtomically(() => {
            c3.units.remove("k0scontroller");
            for (const directory of ["/var/lib/k0s", "/run/k0s"]) c3.files.removeTree(directory);
        });
        world.sim.bootstrapController("c3");
        const found = await world.refresh("c3", nodes.get("c3") ?? { id: "", outs: {} });
        assert.match(String(found["state"]), /etcd serves another cluster|another cluster/);
    });
});
