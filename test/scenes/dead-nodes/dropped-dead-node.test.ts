import assert from "node:assert/strict";
import { MkeControlPlane, MkeWorkerNode } from "pulumi-mke";
import type { SceneProgram } from "../../world/engine/scene-program";
import { describeScenes } from "../../world/engine/describe-scenes";

const START = { cp: "c1", pools: { pool: "w1 w2" } } as const;
const DROP = { pools: { pool: "w1" } };
const PERMIT = { onUnreachable: "remove-from-cluster" } as const;
const REFUSAL = /the removal of \S+ would be refused: the host is unreachable/;

const plainWorkers: NonNullable<SceneProgram["declare"]> = (shared, hosts) => {
    const { nodes, cluster } = new MkeControlPlane("cp", { ...shared, hosts: hosts("cp") });
    const workers = Object.entries(hosts("pool")).map(
        ([key, host]) => new MkeWorkerNode(key, { ...shared, cluster, host }),
    );
    return [...Object.values(nodes), ...workers];
};

describeScenes("the preview of a dead node's delete", __filename, [
    {
        title: "fails for a plain resource, unless the variable or its state permits the removal",
        start: { ...START, declare: plainWorkers },
        async play(scene) {
            const host = scene.sim.getHost("w2");
            host.powerOff();
            await scene.wait(600);
            assert.match(await scene.preview({ ...DROP, all: PERMIT }), REFUSAL);
            assert.equal(await scene.preview(DROP, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: host.address } }), "");
            await scene.up({ all: PERMIT });
            assert.equal(await scene.preview(DROP), "");
            assert.doesNotMatch(scene.log.join("\n"), REFUSAL);
            await scene.up(DROP);
        },
    },
    {
        title: "fails for a pool, unless the same edit permits the removal",
        start: START,
        async play(scene) {
            scene.sim.getHost("w2").powerOff();
            await scene.wait(600);
            assert.match(await scene.preview(DROP), REFUSAL);
            assert.equal(await scene.preview({ ...DROP, all: PERMIT }), "");
        },
    },
    {
        title: "warns while the Node is Ready, and then names the way out for a host with its own SSH settings",
        start: START,
        async play(scene) {
            const host = scene.sim.getHost("w2");
            host.addFirewallRule({ port: 22 });
            assert.equal(await scene.preview(DROP), "");
            assert.match(scene.warnings, REFUSAL);
            host.stopService();
            await scene.wait(600);
            assert.match(await scene.preview(DROP), /own `connection`.*PULUMI_MKE_PREVIEW=offline/);
        },
    },
]);
