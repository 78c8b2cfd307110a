import assert from "node:assert/strict";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";

const START: SceneStart = {
    plain: true,
    cp: "c1 c2 c3",
    pools: { pool: "w1 w2" },
    balancer: "nlb",
    all: { timeouts: {} },
};

/** Without `seconds`, cloud-init never finishes. */
function runCloudInit({ sim }: Scene, name: string, seconds?: number): void {
    const host = sim.getHost(name);
    host.runsCloudInit = true;
    if (seconds === undefined) return;
    sim.world.clock.after(seconds, () => {
        host.runsCloudInit = false;
        host.powerOff();
        sim.world.clock.after(host.bootSeconds, () => host.powerOn());
    });
}

describeScenes("a machine whose cloud-init outlasts timeouts.connect", __filename, [
    {
        title: "does not replace a healthy node, and does once the timeout is raised",
        start: START,
        async play(scene) {
            const edit = { cp: "c1=c4 c2 c5", pools: { pool: "w1=w3 w4" } };
            for (const name of ["c4", "c5", "w3", "w4"]) runCloudInit(scene, name, 800);
            const errors = await scene.tryUp(edit);
            for (const name of ["c1", "c3", "w1", "w2"])
                assert.match(errors, new RegExp(`cloud-init is still running .* cannot replace ${name} yet`));
            assert.match(errors, /raise `timeouts.connect` \(300 s\)/);
            assert.deepEqual([scene.erased, scene.sim.memberNames().sort()], [[], ["c1", "c2", "c3"]]);
            await scene.up({ ...edit, all: { timeouts: { connect: 900 } } });
            assert.deepEqual([...scene.erased].sort(), ["c1", "c3", "w1", "w2"]);
        },
    },
    {
        title: "joins with the advised command, which gives up no volume",
        start: START,
        async play(scene) {
            const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            const edit = { pools: { pool: "w1=w3 w2" } };
            runCloudInit(scene, "w3");
            const override = advisedOverride(await scene.tryUp(edit));
            assert.match(await scene.tryUp(edit, override), /data-db-0/);
            assert.deepEqual([scene.erased, db.nodes], [[], ["w1"]]);
            assert.ok(scene.usable.includes("w3"));
            await scene.up({ ...edit, all: { drain: { rules: [{ volumes: "move" }] } } }, override);
            assert.deepEqual([scene.erased, db.serving], [["w1"], 1]);
        },
    },
    {
        title: "keeps the old controllers also if the new ones joined in an earlier run",
        start: { ...START, cp: "c1" },
        async play(scene) {
            runCloudInit(scene, "c4");
            await scene.up({ cp: "c1 c4" });
            const errors = await scene.tryUp({ cp: "c4" });
            assert.match(errors, /cloud-init is still running on c4 and may reboot it/);
            assert.deepEqual(scene.erased, []);
            await scene.up({ cp: "c4" }, advisedOverride(errors));
            assert.deepEqual(scene.erased, ["c1"]);
        },
    },
    {
        title: "joins with a warning if it replaces no node",
        start: START,
        async play(scene) {
            runCloudInit(scene, "w3");
            await scene.up({ pools: { pool: "w1 w2 w3" } });
            assert.match(scene.warnings, /still running at `timeouts.connect`/);
        },
    },
    {
        title: "replaces a dead node",
        start: START,
        async play(scene) {
            const dead = scene.sim.getHost("c3");
            dead.powerOff();
            await scene.wait();
            runCloudInit(scene, "c4");
            await scene.up({ cp: "c1 c2 c3=c4" }, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: dead.address } });
            assert.deepEqual(scene.sim.memberNames().sort(), ["c1", "c2", "c4"]);
        },
    },
]);
