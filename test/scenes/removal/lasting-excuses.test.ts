/** A fault of the old node excuses the same fault elsewhere only if it lasts. */
import assert from "node:assert/strict";
import { API_SERVER_ANNOTATION } from "../../../provider/decide/host/names";
import { blockPort, makeUnready, restartK0s } from "../../world/engine/brief-faults";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCommandStart } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import { type App, RESOURCES } from "../../world/sim";

const start = { cp: "c1", role: "controller", pools: { pool: "w1" }, all: { timeouts: { ready: 180 } } } as const;
const THROUGH_C2: object = { cluster: { controllers: ["10.93.0.12"] } };
const REPLACED = { pools: { pool: "w2" } };

/** Adds a DaemonSet that works on w1, and cannot start on w2. */
async function addAgent(scene: Scene): Promise<App> {
    scene.sim.getHost("w2").missingImages.add("agent");
    const agent = scene.apps.add({ name: "agent", kind: "DaemonSet", readiness: "probe" });
    await scene.wait();
    return agent;
}

/** Replaces w1, and runs the action this many seconds after w2 has become Ready. */
function replaceWith(scene: Scene, seconds: number, action: () => void): Promise<string> {
    scene.once(
        ({ detail }) => detail === "w2 Ready",
        () => scene.sim.world.clock.after(seconds, action),
    );
    return scene.tryUp(REPLACED);
}

const UNREADY_PODS = [
    ["for 20 s when its removal begins", 0, 20],
    ["for good, after it has worked during the removal", 90, 3600],
] as const;

describeScenes("a fault of the old node", __filename, [
    ...UNREADY_PODS.map(([when, after, seconds]): SceneCase => ({
        title: `does not excuse its successor if its DaemonSet pod fails ${when}`,
        start,
        async play(scene) {
            const agent = await addAgent(scene);
            const error = await replaceWith(scene, after, () => makeUnready(scene, agent, "w1", seconds));
            assert.match(error, /w2 cannot do its work yet.*\s+.*agent/);
            assert.deepEqual(scene.erased, []);
        },
    })),
    {
        title: "excuses its successor if its DaemonSet pod stays unready",
        start,
        async play(scene) {
            const agent = await addAgent(scene);
            assert.equal(await replaceWith(scene, 0, () => makeUnready(scene, agent, "w1", 3600)), "");
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "does not excuse an unreachable kubelet if its own is unreachable for 20 s",
        start: { ...start, all: { ...start.all, waitFor: "registered" } },
        async play(scene) {
            scene.sim.getHost("w2").addFirewallRule({ port: 10250 });
            scene.once(
                ({ detail, values }) =>
                    detail.startsWith("POST") && values?.["body"]?.includes('"nodeName":"w1"') === true,
                () => blockPort(scene, "w1", 10250, 20),
            );
            assert.match(await scene.tryUp(REPLACED), /cannot reach the kubelet of w2/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "does not let a shrink strand a DaemonSet whose pod is unready for 20 s",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            makeUnready(scene, await addAgent(scene), "w1", 20);
            await scene.wait(1);
            assert.match(
                await scene.tryUp({ pools: { pool: "- w2" } }),
                /DaemonSet default\/agent works here, but not on w2/,
            );
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "does not excuse the harm of a reboot if its DaemonSet pod was unready for 20 s",
        start,
        async play(scene) {
            const agent = await addAgent(scene);
            makeUnready(scene, agent, "w1", 20);
            await scene.wait(1);
            scene.once(isCommandStart("echo patch"), () => scene.sim.getHost("w1").missingImages.add("agent"));
            const maintenance = { id: "patch", commands: ["echo patch"], reboot: "always" } as const;
            assert.match(await scene.tryUp({ per: { w1: { maintenance } } }), /agent/);
        },
    },
    // After 25 s, the worker's heartbeat is stale, but its Node is still Ready.
    ...[0, 25].map((seconds): SceneCase => ({
        title: `does not let an outdated annotation hide that a worker depends on a controller, ${seconds} s into its restart`,
        // The worker's inputs do not change, so only the controller's removal reads its host.
        start: { ...start, cp: "c1 c2 c3", balancer: "none", plain: true, per: { w1: THROUGH_C2 } },
        async play(scene) {
            const { sim } = scene;
            const annotations = { [API_SERVER_ANNOTATION]: `https://${sim.getHost("c2").address}:6443` };
            sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) =>
                Object.assign(metadata.annotations ?? {}, annotations),
            );
            restartK0s(scene, "w1", seconds + 10);
            await scene.wait(seconds);
            await scene.tryUp({ cp: "c2 c3" });
            await scene.wait();
            assert.deepEqual(scene.usable, ["w1"]);
            assert.match(scene.log.join("\n"), /the API address on w1 cannot be read/);
        },
    })),
    {
        title: "does not skip the check of the balancer if its certificate cannot be fetched once",
        start: { cp: "c1 c2 c3", balancer: "nlb", targets: "c3", role: "controller" },
        async play(scene) {
            const apiServer = `${scene.sim.getHost("c3").address}:6443`;
            let failures = 0;
            const onOutput = (text: string): void => {
                if (!text.includes("checking the external address …")) return;
                scene.sim.world.requests.intercept(({ what }) =>
                    what === apiServer && failures++ === 0 ? "dropped" : undefined,
                );
            };
            const error = await scene.tryUp({ cp: "c1 c2" }, { onOutput, env: { PULUMI_MKE_LOG: "debug" } });
            assert.match(error, /leads only to this controller/);
            assert.deepEqual([failures > 0, scene.erased], [true, []]);
        },
    },
]);
