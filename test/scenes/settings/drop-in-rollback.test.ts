import assert from "node:assert/strict";
import { posix } from "node:path";
import { UNUSABLE_SOCKET } from "../../world/sim/k0s/containerd";
import { DROP_IN, isRestart } from "../../world/support/upgrade";
import {
    BAD,
    contentOn,
    describeWithContainerd,
    GOOD,
    MIRRORS,
    onPool,
    OTHER_DROP_IN,
    RESTORED,
    start,
    withDropIn,
} from "./drop-in-scenes";

describeWithContainerd("a containerd drop-in that stops the CRI plugin", __filename, [
    {
        title: "is replaced by the old one on the first worker, also in a retry, without a restart of k0s",
        start,
        async play(scene) {
            await scene.up(onPool(GOOD));
            for (const _attempt of [1, 2]) {
                const errors = await scene.tryUp(onPool(BAD));
                assert.match(errors, RESTORED);
                assert.doesNotMatch(errors, /hunter2/);
                assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
                assert.equal(scene.sim.getHost("w1").files.owner(DROP_IN).mode, 0o640);
            }
            const restored = scene.log.flatMap(
                (line) => /([\d.]+): restoring containerd drop-ins/.exec(line)?.[1] ?? [],
            );
            assert.equal(new Set(restored).size, 1);
            await scene.up(onPool(GOOD));
            assert.deepEqual(scene.sim.events.filter(isRestart), []);
        },
    },
    {
        title: "is deleted if it is new, and the drop-in that it succeeds returns as a managed file",
        start,
        async play(scene) {
            await scene.up(onPool(GOOD));
            assert.match(await scene.tryUp(onPool(BAD, OTHER_DROP_IN)), RESTORED);
            assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
            assert.deepEqual(contentOn(scene, "w1 w2", OTHER_DROP_IN), [undefined, undefined]);
            await scene.up();
            assert.deepEqual(contentOn(scene, "w1 w2"), [undefined, undefined]);
        },
    },
    {
        title: "leaves a file that it took over to its administrator",
        start,
        async play(scene) {
            scene.sim.getHost("w1").files.write(DROP_IN, GOOD);
            await scene.up({ per: { w1: withDropIn(GOOD) } });
            assert.match(await scene.tryUp({ per: { w1: withDropIn(BAD) } }), RESTORED);
            await scene.up();
            assert.deepEqual(contentOn(scene, "w1"), [GOOD]);
        },
    },
    {
        title: "on the second controller only lets one run revert the first",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            const { files } = scene.sim.getHost("c2");
            files.write(OTHER_DROP_IN, MIRRORS);
            assert.match(await scene.tryUp({ plane: withDropIn(GOOD) }), RESTORED);
            assert.deepEqual(contentOn(scene, "c1 c2 c3"), [GOOD, undefined, undefined]);
            await scene.up();
            assert.deepEqual(contentOn(scene, "c1 c2 c3"), [undefined, undefined, undefined]);
        },
    },
    {
        title: "is rolled back before new settings restart k0s",
        start,
        async play(scene) {
            const pool = { ...withDropIn(BAD), installFlags: ["--debug"] };
            assert.match(await scene.tryUp({ args: { pool } }), RESTORED);
            assert.deepEqual(scene.sim.events.filter(isRestart), []);
            await scene.up();
        },
    },
    {
        title: "is rolled back if containerd does not start at all",
        start,
        async play(scene) {
            const errors = await scene.tryUp(onPool(UNUSABLE_SOCKET));
            assert.match(errors, /containerd does not respond after the change to [^]*old drop-ins were restored/);
            assert.deepEqual(contentOn(scene, "w1 w2"), [undefined, undefined]);
            await scene.up();
        },
    },
    {
        title: "is told from a slow containerd by a higher `timeouts.connect`, as advised",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const { containerd } = scene.sim.getHost("w1");
            Object.assign(containerd ?? assert.fail("no containerd"), { downtime: 90 });
            assert.match(await scene.tryUp(onPool(GOOD)), /does not respond[^]*only slow, raise `timeouts.connect`/);
            await scene.wait();
            await scene.up({ ...onPool(GOOD), all: { timeouts: { connect: 600 } } });
            assert.deepEqual(contentOn(scene, "w1"), [GOOD]);
        },
    },
    {
        title: "is noticed after the last drop-in was deleted, because the directory that k0s watches stays",
        start,
        async play(scene) {
            await scene.up(onPool(GOOD));
            await scene.up();
            assert.ok(scene.sim.getHost("w1").files.isDirectory(posix.dirname(DROP_IN)));
        },
    },
]);
