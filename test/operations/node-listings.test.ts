import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { takeNodeListings } from "../world/sim/servers/api-objects";
import { TestCluster } from "../world/support/test-cluster";

describe("Node listings when adding workers", () => {
    let world: TestCluster;

    beforeEach(async () => (world = await TestCluster.start(["c2", "c3"])));
    afterEach(() => world.close());

    it("are two for one worker: before and under the lock", async () => {
        await world.create("w1");
        assert.equal(takeNodeListings(world.sim.cluster), 2);
    });

    it("are shared by concurrent adds", async () => {
        const names = Array.from({ length: 10 }, (_, index) => `w${index + 100}`);
        const network = world.sim.getHost("c1").address.replace(/\d+$/, "");
        for (const name of names) world.sim.addHost(name, { address: network + name.slice(1) });
        await Promise.all(names.map((name) => world.create(name)));
        const listings = takeNodeListings(world.sim.cluster);
        assert.ok(listings <= names.length, `${listings} listings`);
    });
});
