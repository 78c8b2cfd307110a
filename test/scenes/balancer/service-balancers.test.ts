import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isCordon } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { editNode } from "../../world/engine/undeclared";
import { RESOURCES } from "../../world/sim";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const REPLACE = { pools: { pool: "w3 w4" } };
const IP_TARGETS = { "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type": "ip" };

function addService(
    { sim }: Scene,
    name: string,
    { annotations = {}, spec = {}, ingress = [{ ip: "192.0.2.1" }] } = {},
): void {
    sim.cluster.store.create(RESOURCES.services, {
        metadata: { name, namespace: "default", annotations },
        spec: { type: "LoadBalancer", ports: [{ port: 443, nodePort: 30443 }], ...spec },
        status: { loadBalancer: { ingress } },
    });
}

/** Runs `up`, and returns the whole minutes that had passed at each cordon. */
async function minutesAtCordons(scene: Scene, edit: Partial<SceneProgram>): Promise<number[]> {
    const startedAt = scene.sim.now;
    const minutes: number[] = [];
    const stop = scene.on((event) => isCordon(event) && minutes.push(Math.floor((scene.sim.now - startedAt) / 60)));
    await scene.up(edit);
    stop();
    assert.equal(scene.warnings, "");
    return minutes;
}

describeScenes("the load balancer of a Service", __filename, [
    ...[1, 2].map((maxUnavailable) => ({
        title: `keeps the last old worker until a new one has been Ready for three minutes, with maxUnavailable ${maxUnavailable}`,
        // The hook separates a drain's turn from its cordon.
        start: { ...start, args: { pool: { maxUnavailable, hooks: { beforeRemove: ["sleep 10"] } } } },
        async play(scene: Scene) {
            await scene.wait(200);
            addService(scene, "ingress");
            assert.deepEqual(await minutesAtCordons(scene, REPLACE), [0, 3]);
        },
    })),
    {
        title: "delays a run by three minutes at most, even if the new worker keeps flapping",
        start,
        async play(scene) {
            addService(scene, "ingress");
            const flap = (): void => {
                for (const name of ["w2", "w3", "w4"].filter((node) => scene.node(node)))
                    editNode(scene, name, ({ status }) => {
                        for (const condition of status?.["conditions"] as object[])
                            Object.assign(condition, { lastTransitionTime: scene.sim.cluster.now() });
                    });
                scene.sim.world.clock.after(3, flap);
            };
            flap();
            assert.deepEqual(await minutesAtCordons(scene, REPLACE), [3, 3]);
        },
    },
    {
        title: "delays nothing if an established worker stays, or in a shrink",
        start,
        async play(scene) {
            await scene.wait(200);
            addService(scene, "ingress");
            assert.deepEqual(await minutesAtCordons(scene, { pools: { pool: "w3 w2" } }), [0]);
            assert.deepEqual(await minutesAtCordons(scene, { pools: { pool: "w3" } }), [0]);
        },
    },
    {
        title: "delays nothing unless a cloud sends its traffic to the Nodes",
        start,
        async play(scene) {
            addService(scene, "to-pods", { annotations: IP_TARGETS });
            addService(scene, "metallb", { annotations: { "metallb.io/ip-allocated-from-pool": "default" } });
            addService(scene, "no-node-port", { spec: { ports: [{ port: 443 }] } });
            addService(scene, "node-port", { spec: { type: "NodePort" } });
            addService(scene, "pending", { ingress: [] });
            assert.deepEqual(await minutesAtCordons(scene, REPLACE), [0, 0]);
        },
    },
]);
