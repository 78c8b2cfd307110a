import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { RefusedError } from "../../provider/basics/errors";
import { writesSince } from "../scenes/matrix/evidence";
import { failureOf } from "../scenes/matrix/judge-refusal";
import { MatrixWorld } from "../scenes/matrix/world";

/** As after SIGSTOP: the process holds its port and answers nothing, which proves nothing of what it serves. */
describe("a controller whose etcd hangs", () => {
    let world: MatrixWorld;

    before(async () => {
        world = await MatrixWorld.make("controller", 20);
        await world.adopt();
        world.target.hangEtcd();
    });

    after(async () => {
        await world.close();
    });

    it("is not added, and nothing is changed", async () => {
        const start = world.sim.events.length;
        const error = await failureOf(() => world.create({ ready: 1 }));
        assert.ok(error instanceof RefusedError);
        assert.match(error.message, /the host's etcd does not respond\n.*did not report its cluster ID/);
        assert.equal(error.topic, "broken-installation");
        assert.deepEqual(writesSince(world, start), []);
    });

    it("is removed by the ID of its member, through a survivor", async () => {
        const id = world.sim.members().find(({ name }) => name === "c3")?.id ?? 0n;
        const start = world.sim.events.length;
        await world.delete({});
        const asked = writesSince(world, start).filter(({ kind }) => kind === "etcd-write");
        assert.deepEqual(
            asked.map(({ detail, host }) => `${detail} on ${host}`),
            [`MemberRemove ${id.toString(16)} on c1`],
        );
        assert.deepEqual(world.sim.memberNames(), ["c1", "c2"]);
        assert.equal(world.target.units.installed, undefined);
    });
});
