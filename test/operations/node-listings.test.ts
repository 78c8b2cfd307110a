import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { takeNodeListings } from "../world/sim/servers/api-objects";
import { World } from "../world/support/interruption";

describe("Node listings when adding workers", () => {
    let world: World;

    beforeEach(async () => (world = await World.start(["c2", "c3"])));
    afterEach(() => world.close());

    it("are two for one worker: before and under the lock", async () => {
        await world.create("w1");
        assert.equal(takeNodeListings(world.sim.cluster), 2);
    });

    it("are shared by concurrent adds", async () => {
        const names = Array.from({ length: 10 }, (_, index) => `w${index + 100}`);
        const network = world.sim.find("c1").address.replace(/\d+$/, "");
        for (const name of names) world.sim.host(name, { address: network + name.slice(1) });
        await Promise.all(names.map((name) => world.create(name)));
        const listings = takeNodeListings(world.sim.cluster);
        assert.ok(listings <= names.length, `${listings} listings`);
    });
});
