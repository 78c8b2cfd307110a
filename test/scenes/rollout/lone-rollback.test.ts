import assert from "node:assert/strict";
import { mock } from "node:test";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { describeScenes } from "../../world/engine/describe-scenes";
import { deleteEtcdData } from "../../world/engine/manual-changes";
import type { Scene } from "../../world/engine/scene";
import { K0S_VERSION } from "../../world/sim";
import { K0sDaemon } from "../../world/sim/k0s/daemon";
import { isRestart, NEXT_PATCH, runningVersion, upgradeTo } from "../../world/support/upgrade";

const ONE = { cp: "c1", pools: { pool: "w1" } };
const PLAIN = { ...ONE, plain: true };
const MINOR = "v1.37.0+k0s.0";
const LABELLED = { all: { labels: { a: "b" } } };
const LOCK_EXPIRY = 960;

const at = ({ sim }: Scene, version: string) => ({ all: upgradeTo(sim, version) });
const versionsOf = ({ sim }: Scene) => ["c1", "w1"].map((name) => runningVersion(sim.getHost(name)));

/** Kills an upgrade to a version that exits at its start. */
async function leaveDown(scene: Scene, version = NEXT_PATCH): Promise<void> {
    mock.restoreAll();
    const start = Reflect.get(K0sDaemon.prototype, "start");
    mock.method(K0sDaemon.prototype, "start", function (this: K0sDaemon) {
        if (this.world === scene.sim.world && this.config.version === version) this.crashSoon("Error: bad release");
        else start.call(this);
    });
    scene.once(isRestart, () => scene.once(({ kind }) => kind === "program", scene.kill));
    await scene.tryUp(at(scene, version));
    await scene.wait(LOCK_EXPIRY);
}

describeScenes("the only controller is down", __filename, [
    {
        title: "after a bad patch, and one run fixes forward",
        start: PLAIN,
        async play(scene) {
            await leaveDown(scene);
            await scene.up(at(scene, "v1.36.5+k0s.0"));
            assert.deepEqual(versionsOf(scene), ["v1.36.5+k0s.0", "v1.36.5+k0s.0"]);
        },
    },
    {
        title: "after a minor upgrade, and a revert that is killed in the rollback is finished by the next run",
        start: { ...ONE, role: "controller" },
        async play(scene) {
            await leaveDown(scene, MINOR);
            const onOutput = (text: string): void => {
                if (text.includes("is rolled back")) scene.kill();
            };
            await scene.tryUp(at(scene, K0S_VERSION), { onOutput });
            assert.notEqual(versionsOf(scene)[0], K0S_VERSION);
            await scene.wait(LOCK_EXPIRY);
            await scene.up(at(scene, K0S_VERSION));
            assert.deepEqual(versionsOf(scene), [K0S_VERSION, K0S_VERSION]);
        },
    },
    {
        title: "without its etcd database, and is not rolled back",
        start: PLAIN,
        async play(scene) {
            await leaveDown(scene);
            deleteEtcdData(scene.sim.getHost("c1"));
            assert.match(await scene.tryUp(at(scene, K0S_VERSION)), /its etcd database is gone/);
            assert.doesNotMatch(scene.warnings, /is rolled back/);
        },
    },
    {
        title: "after a bad patch, and the preview and a destroy advise the revert",
        start: { ...ONE, plane: { onDestroy: "reset" } },
        async play(scene) {
            const advice = /revert `k0s.version` and run `pulumi up`, which rolls it back/;
            await leaveDown(scene);
            await scene.preview(at(scene, K0S_VERSION));
            assert.match(scene.log.filter((line) => line.startsWith("cp-n1")).join("\n"), advice);
            assert.match(await scene.destroy(), advice);
            await scene.up(at(scene, K0S_VERSION));
            assert.equal(await scene.destroy(), "");
        },
    },
    {
        title: "because k0s was stopped, and a worker's update waits for its start",
        start: PLAIN,
        async play(scene) {
            scene.sim.getHost("c1").stopService();
            await scene.wait(60);
            await scene.up(LABELLED);
            assert.match(scene.log.join("\n"), /w1: updated/);
        },
    },
    {
        title: "and a worker does not wait long for an update that needs its slot",
        start: {
            ...PLAIN,
            declare(shared, hosts) {
                const cluster = { controllers: Object.values(hosts("cp")) };
                const [host = ""] = Object.values(hosts("pool"));
                return [
                    new MkeWorkerNode("w1", { ...shared, cluster, host }),
                    new MkeControllerNode("c1", { ...shared, cluster, host: cluster.controllers[0] ?? "" }),
                ];
            },
        },
        async play(scene) {
            scene.sim.getHost("c1").stopService();
            await scene.wait(60);
            const start = scene.sim.now;
            assert.match(await scene.tryUp(LABELLED, { parallel: 1 }), /k0s is stopped on/);
            assert.ok(scene.sim.now - start < 40);
        },
    },
]);
