import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../../provider/lock/leases";
import { anotherProcess, isHeld, LockScene } from "./scene";

describe("turns to disrupt a pool's nodes", () => {
    let scene: LockScene;

    beforeEach(() => {
        scene = new LockScene();
    });
    afterEach(() => scene.end());

    it("are limited to maxUnavailable, and granted in order without a timeout within one process", async () => {
        const three = [
            await scene.start(scene.away("w1", 2)),
            await scene.start(scene.away("w2", 2)),
            await scene.start(scene.away("w3", 2)),
        ];
        await scene.clock.advance(3_600_000);
        assert.deepEqual(three.map(isHeld), [true, true, false]);
        assert.match(
            scene.lines.join("\n"),
            /waiting for 2 other operations of this run to disrupt a node of pool web/,
        );
        await three[0]?.finish();
        await scene.clock.advance(0);
        assert.deepEqual(three.map(isHeld), [false, true, true]);
    });

    it("are shared with other processes, and renewed while they are held", async () => {
        const theirs = await scene.start(scene.away("w1", 1), anotherProcess());
        const ours = await scene.start(scene.away("w2", 1));
        await scene.clock.advance(500_000);
        assert.deepEqual([theirs, ours].map(isHeld), [true, false]);
        await theirs.finish();
        await scene.clock.advance(4000);
        assert.equal(isHeld(ours), true);
    });

    it("count unavailable nodes that hold no turn, until they recover", async () => {
        const away = ["w2", "w3"];
        const ours = await scene.start(scene.away("w1", 2, away));
        await scene.clock.advance(30_000);
        assert.equal(isHeld(ours), false);
        away.pop();
        await scene.clock.advance(4000);
        assert.equal(isHeld(ours), true);
    });

    it("count an unavailable node with a turn only once, and never count the requesting node", async () => {
        const first = await scene.start(scene.away("w1", 2));
        const second = await scene.start(scene.away("w2", 2, ["w1", "w2"]));
        assert.deepEqual([first, second].map(isHeld), [true, true]);
    });

    it("time out with the names of the nodes that remain unavailable", async () => {
        const ours = await scene.start(scene.away("w1", 1, ["w2", "w3"], { timeoutSeconds: 30 }));
        await scene.clock.advance(31_000);
        assert.match(
            ours.failure?.message ?? "",
            /2 nodes of the pool already unavailable, NotReady or cordoned: w2, w3 \(gave up after 30 s\)/,
        );
        const atOnce = await scene.start(scene.away("w1", 1, ["w2"], { timeoutSeconds: 0 }));
        assert.match(atOnce.failure?.message ?? "", /: w2 \(did not wait\)/);
    });

    it("are granted immediately to an unavailable node, but still count against others", async () => {
        const others = ["w2", "w3"];
        const healthy = await scene.start(scene.away("w1", 1, others));
        const behind = await scene.start(scene.away("w4", 1, others, { timeoutSeconds: 0 }));
        const broken = [await scene.start(scene.away("w2", Infinity)), await scene.start(scene.away("w3", Infinity))];
        assert.deepEqual([healthy, behind, ...broken].map(isHeld), [false, false, true, true]);
        others.length = 0;
        await broken[0]?.finish();
        // Longer than another process would be waited for.
        await scene.clock.advance(900_000);
        assert.deepEqual([isHeld(healthy), healthy.failure], [false, undefined]);
        await broken[1]?.finish();
        await scene.clock.advance(4000);
        assert.deepEqual([healthy, behind].map(isHeld), [true, false]);
        await healthy.finish();
    });

    it("do not block other pools, locks or drains", async () => {
        const all = [
            await scene.start(scene.away("w1", 1), anotherProcess()),
            await scene.start({ ...scene.away("w2", 1), kind: { unavailable: { ...AWAY, pool: "db" } } }),
            await scene.start(scene.drain(1)),
            await scene.start(scene.node("w1")),
            await scene.start(scene.controlPlane(), anotherProcess()),
        ];
        assert.deepEqual(all.map(isHeld), [true, true, true, true, false]);
        await all[3]?.finish();
        await scene.clock.advance(4000);
        assert.equal(isHeld(all[4] ?? assert.fail()), true);
    });

    it("are freed on expiry after a killed run of the same stack, also for the same node", async () => {
        for (const node of ["w1", "w2"]) {
            scene.leases.put({
                name: "pulumi-mke-away-w1",
                holder: "org/project/stack/w1/0a0a",
                annotations: { "pulumi-mke/pool": "web" },
            });
            const ours = await scene.start(scene.away(node, 1));
            await scene.clock.advance(50_000);
            assert.equal(isHeld(ours), false);
            await scene.clock.advance(16_000);
            assert.equal(isHeld(ours), true);
            await ours.finish();
        }
    });

    it("are deleted by a later operation once they are abandoned and freed", async () => {
        const killed = "org/project/stack/w1/0a0a";
        scene.leases.put({ name: "pulumi-mke-node-w1", holder: killed });
        const holders = { w1: killed, w2: "", w3: "org/project/other/w3/0b0b" };
        for (const [node, holder] of Object.entries(holders))
            scene.leases.put({ name: `pulumi-mke-away-${node}`, holder });
        await scene.start(scene.away("w4", 1), anotherProcess());
        const ours = await scene.start(scene.node("w1"));
        await scene.clock.advance(66_000);
        assert.equal(isHeld(ours), true);
        await ours.finish();
        await (await scene.start(scene.node("w2"))).finish();
        const names = (await scene.leases.kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR)).map(({ name }) => name);
        assert.deepEqual(names.sort(), ["pulumi-mke-away-w3", "pulumi-mke-away-w4"]);
    });

    it("go to only one of two processes that request them simultaneously", async () => {
        const pair = await Promise.all([
            scene.start(scene.away("w1", 1)),
            scene.start(scene.away("w2", 1), anotherProcess()),
        ]);
        for (let step = 0; step < 60 && !pair.some(isHeld); step += 1) await scene.clock.advance(500);
        assert.equal(pair.filter(isHeld).length, 1);
    });
});

const AWAY = { node: "w2", limit: 1, listUnavailableNodes: async () => [] };
