import assert from "node:assert/strict";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";
import { isScript } from "../../world/engine/events";
import { isCordon, type Scene, type SceneStart } from "../../world/engine/scene";

const START: SceneStart = {
    plain: true,
    cp: "c1",
    role: "controller",
    pools: { pool: "w1 w2" },
    all: { timeouts: { ready: 120 } },
};
const WITH_KUBELETS: SceneStart = { ...START, cp: "c1 c2 c3", role: "controller+worker" };
const IN_DMZ: SceneStart = { ...START, pools: { pool: "w1 w2 w3 w4" } };
const ADD_W3 = { pools: { pool: "w1 w2 w3" } };
const CUT_OFF = /its pods are cut off, although those of the existing nodes are not/;
const WARNING = /its pods appear to be cut off/;

function cutOff({ sim }: Scene, names: string): void {
    for (const name of names.split(" ")) sim.getHost(name).dropsPodTraffic = "inbound";
}

function reconnect({ sim }: Scene, name: string): void {
    sim.getHost(name).dropsPodTraffic = undefined;
}

describeScenes("a new worker whose pods no other node reaches", __filename, [
    {
        title: "is cordoned and fails every run, until its network is fixed",
        start: START,
        async play(scene) {
            cutOff(scene, "w3");
            for (const run of ["first", "second"]) {
                assert.match(await scene.tryUp(ADD_W3), CUT_OFF, run);
                assert.deepEqual(scene.usable, ["w1", "w2"], run);
            }
            reconnect(scene, "w3");
            await scene.up(ADD_W3);
            assert.deepEqual(scene.usable, ["w1", "w2", "w3"]);
        },
    },
    {
        title: "fails as a `controller+worker` too, erases no predecessor, and joins once its network is fixed",
        start: WITH_KUBELETS,
        async play(scene) {
            cutOff(scene, "c4");
            assert.match(await scene.tryUp({ cp: "c1 c2 c4" }), CUT_OFF);
            assert.deepEqual([scene.usable, scene.erased], [["c1", "c2", "c3", "w1", "w2"], []]);
            reconnect(scene, "c4");
            await scene.up({ cp: "c1 c2 c4" });
            assert.deepEqual(scene.usable, ["c1", "c2", "c4", "w1", "w2"]);
        },
    },
    {
        title: "is removed by a revert if it is one of two joining controllers @long",
        start: { ...WITH_KUBELETS, cp: "c1" },
        async play(scene) {
            cutOff(scene, "c2");
            assert.match(await scene.tryUp({ cp: "c1 c2 c3" }), CUT_OFF);
            assert.doesNotMatch(scene.warnings, WARNING);
            await scene.up({ cp: "c1" });
            assert.deepEqual(scene.sim.memberNames(), ["c1"]);
        },
    },
    {
        title: "joins with a warning if it is a controller, and so are all others that are cut off @long",
        start: { ...WITH_KUBELETS, cp: "c1" },
        async play(scene) {
            cutOff(scene, "c1 c2");
            await scene.up({ cp: "c1 c2" });
            assert.match(scene.warnings, WARNING);
        },
    },
    {
        title: "stops waiting at Ctrl-C, stays cordoned, and is tested by the next run",
        start: START,
        async play(scene) {
            cutOff(scene, "w3");
            scene.once(isCordon, scene.cancel);
            assert.match(await scene.tryUp(ADD_W3), /the run was cancelled/);
            assert.deepEqual(scene.usable, ["w1", "w2"]);
            reconnect(scene, "w3");
            await scene.up(ADD_W3);
            assert.deepEqual(scene.usable, ["w1", "w2", "w3"]);
        },
    },
    {
        title: "stays cordoned in a targeted run that cannot test it, and joins with the advised command @long",
        start: START,
        async play(scene) {
            cutOff(scene, "w3");
            const errors = await scene.tryUp(ADD_W3);
            assert.match(await scene.tryUp(ADD_W3, { targets: ["w3"] }), CUT_OFF);
            await scene.up(ADD_W3, advisedOverride(errors));
            assert.deepEqual(scene.usable, ["w1", "w2", "w3"]);
        },
    },
    {
        title: "fails beside a single worker and others with its fault, and is removed by a revert @long",
        start: { ...START, pools: { pool: "w1" } },
        async play(scene) {
            cutOff(scene, "w3 w4 w5");
            await scene.tryUp({ pools: { pool: "w1 w3 w4 w5" } });
            assert.deepEqual(scene.usable, ["w1"]);
            await scene.up({ pools: { pool: "w1" } });
            assert.deepEqual([...scene.erased].sort(), ["w3", "w4", "w5"]);
        },
    },
    {
        title: "joins without a warning if its routes appear within timeouts.ready @long",
        start: START,
        async play(scene) {
            cutOff(scene, "w3");
            scene.sim.world.clock.after(130, () => reconnect(scene, "w3"));
            await scene.up(ADD_W3);
            assert.doesNotMatch(scene.warnings, WARNING);
            assert.deepEqual(scene.usable, ["w1", "w2", "w3"]);
        },
    },
    {
        title: "joins with a warning if the existing nodes fail the same test @long",
        start: START,
        async play(scene) {
            cutOff(scene, "w1 w2 w3");
            await scene.up(ADD_W3);
            assert.match(scene.warnings, WARNING);
        },
    },
    {
        title: "replaces a worker that is cut off too, but no other",
        start: IN_DMZ,
        async play(scene) {
            cutOff(scene, "w1 w5");
            const errors = await scene.tryUp({ pools: { pool: "w1 w2=w5 w3 w4" } });
            assert.match(errors, CUT_OFF);
            assert.match(errors, /raise `timeouts.ready`.*PULUMI_MKE_ACCEPT_DEGRADED/s);
            await scene.up({ pools: { pool: "w1 w2 w3 w4" } });
            cutOff(scene, "w6");
            await scene.up({ pools: { pool: "w1=w6 w2 w3 w4" } });
            assert.match(scene.warnings, WARNING);
            assert.deepEqual(scene.usable, ["w2", "w3", "w4", "w6"]);
        },
    },
    {
        title: "joins once the program drops a worker that is cut off too, which excuses no second one @long",
        start: IN_DMZ,
        async play(scene) {
            cutOff(scene, "w1 w5 w6");
            assert.match(await scene.tryUp({ pools: { pool: "w1 w2 w3 w4 w5" } }), CUT_OFF);
            for (const run of ["first", "second"]) {
                assert.match(await scene.tryUp({ pools: { pool: "w3 w4 w5 w6" } }), CUT_OFF, run);
                assert.equal(scene.usable.length, 5, run);
            }
        },
    },
    {
        title: "replaces a worker that was cut off too and is deleted first, also after a kill @long",
        start: { ...IN_DMZ, per: { w1: { triggers: ["1"] }, w2: { triggers: ["1"] } } },
        async play(scene) {
            const edit = (w1: string, w2: string): SceneStart => ({
                ...IN_DMZ,
                per: { w1: { triggers: [w1] }, w2: { triggers: [w2] } },
            });
            cutOff(scene, "w1");
            scene.once(isScript("install-service"), scene.kill);
            await scene.tryUp(edit("2", "1"));
            await scene.up(edit("2", "1"));
            assert.deepEqual(scene.usable, ["w1", "w2", "w3", "w4"]);
            scene.once(isScript("install-service"), () => cutOff(scene, "w2"));
            assert.match(await scene.tryUp(edit("2", "2")), CUT_OFF);
        },
    },
    {
        title: 'with waitFor: "registered" does not wait for a test of the node that is deleted first',
        start: { ...START, args: { pool: { waitFor: "registered" } }, per: { w1: { triggers: ["1"] } } },
        async play(scene) {
            cutOff(scene, "w1");
            const began = scene.sim.now;
            await scene.up({ per: { w1: { triggers: ["2"] } } });
            assert.deepEqual([scene.erased, scene.sim.now - began < 30], [["w1"], true]);
        },
    },
    {
        title: 'joins if it has waitFor: "registered" @long',
        start: START,
        async play(scene) {
            cutOff(scene, "w3");
            await scene.up({ ...ADD_W3, per: { w3: { waitFor: "registered" } } });
            await scene.wait(30);
            assert.deepEqual(scene.usable, ["w1", "w2", "w3"]);
        },
    },
]);
