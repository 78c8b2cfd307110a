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

function failCloudInit({ sim }: Scene, names: string): void {
    for (const name of names.split(" ")) sim.getHost(name).hasCloudInitFailed = true;
}

const SMALL: SceneStart = { ...START, cp: "c1", pools: { pool: "w1" } };
const FAILED = /cloud-init has failed on \S+, so the healthy node \w+ is not replaced/;

describeScenes("a machine whose cloud-init has failed", __filename, [
    {
        title: "does not join in place of a healthy node, until the advised command accepts it",
        start: SMALL,
        async play(scene) {
            const edit = { pools: { pool: "w1=w3" } };
            failCloudInit(scene, "w3");
            assert.match(await scene.preview(edit), FAILED);
            const errors = await scene.tryUp(edit);
            assert.match(errors, FAILED);
            assert.deepEqual([scene.erased, scene.node("w3")], [[], undefined]);
            await scene.up(edit, advisedOverride(errors));
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "does not join in place of a healthy controller, and a sound machine then does @long",
        start: START,
        async play(scene) {
            failCloudInit(scene, "c4");
            assert.match(await scene.tryUp({ cp: "c1 c2 c4" }), FAILED);
            assert.deepEqual(scene.sim.memberNames().sort(), ["c1", "c2", "c3"]);
            await scene.up({ cp: "c1 c2 c5" });
            assert.deepEqual(scene.erased, ["c3"]);
        },
    },
    {
        title: "keeps a dropped worker although the rest of its pool is sound, and can be reverted @long",
        start: { ...START, cp: "c1", plain: false },
        async play(scene) {
            failCloudInit(scene, "w3");
            assert.match(await scene.tryUp({ pools: { pool: "- w2 w3" } }), FAILED);
            assert.deepEqual(scene.erased, []);
            await scene.up({ pools: { pool: "w1 w2" } });
            assert.deepEqual(
                scene.usable.filter((name) => name.startsWith("w")),
                ["w1", "w2"],
            );
        },
    },
    ...(["controller", "controller+worker"] as const).map((role) => ({
        title: `keeps the old nodes also if it joined in an earlier run, with the role ${role} @long`,
        start: { ...SMALL, role },
        async play(scene: Scene) {
            failCloudInit(scene, "c4 w3");
            await scene.up({ cp: "c1 c4", pools: { pool: "w1 w3" } });
            const workerErrors = await scene.tryUp({ cp: "c1 c4", pools: { pool: "w3" } });
            assert.match(workerErrors, FAILED);
            await scene.up({ cp: "c1 c4", pools: { pool: "w3" } }, advisedOverride(workerErrors));
            const edit = { cp: "c4", pools: { pool: "w3" } };
            const errors = await scene.tryUp(edit);
            assert.match(errors, FAILED);
            assert.deepEqual(scene.erased, ["w1"]);
            await scene.up(edit, advisedOverride(errors));
        },
    })),
    {
        title: "keeps a worker that would be deleted first @long",
        start: { ...START, cp: "c1", per: { w1: { nodeName: "w1" } } },
        async play(scene) {
            failCloudInit(scene, "w3");
            const edit = { pools: { pool: "w1=w3 w2" } };
            const errors = await scene.tryUp(edit);
            assert.match(errors, FAILED);
            assert.deepEqual(scene.erased, []);
            await scene.up(edit, advisedOverride(errors));
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "replaces a node whose own has failed too, and stays when a later node is dropped @long",
        start: SMALL,
        async play(scene) {
            failCloudInit(scene, "w1 w3");
            await scene.up({ pools: { pool: "w1=w3" } });
            await scene.up({ pools: { pool: "w1=w3 w4" } });
            await scene.up({ pools: { pool: "w1=w3" } });
            assert.deepEqual(scene.erased, ["w1", "w4"]);
        },
    },
    {
        title: "only causes a warning if its errors are recoverable @long",
        start: SMALL,
        async play(scene) {
            const status = { v1: { init: { recoverable_errors: { WARNING: ["invalid cloud-config"] } } } };
            scene.sim.getHost("w3").files.write("/run/cloud-init/status.json", JSON.stringify(status));
            await scene.up({ pools: { pool: "w1=w3" } });
            assert.match(scene.warnings, /cloud-init has reported errors/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "is looked for with as many probes of a new host, however many workers it may succeed",
        start: { ...SMALL, pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            const probed: string[] = [];
            scene.sim.world.requests.intercept(({ type, what, host }) => {
                if (type === "ssh" && what === "probe") probed.push(host);
            });
            await scene.up({ pools: { pool: "w4 w5 w6" } });
            const besideThree = probed.splice(0).filter((name) => name === "w4").length;
            await scene.up({ pools: { pool: "w1 w5 w6" } });
            assert.equal(besideThree, probed.filter((name) => name === "w1").length);
        },
    },
    {
        title: "replaces a dead node @long",
        start: START,
        async play(scene) {
            const dead = scene.sim.getHost("c3");
            dead.powerOff();
            await scene.wait();
            failCloudInit(scene, "c4");
            await scene.up({ cp: "c1 c2 c3=c4" }, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: dead.address } });
        },
    },
]);
