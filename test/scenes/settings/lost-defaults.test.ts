import assert from "node:assert/strict";
import { MkeWorkerPool } from "pulumi-mke";
import type { Scene } from "../../world/engine/scene";
import { register } from "../../world/engine/sdk-program";
import { connectionVia } from "../../world/engine/setup";
import { Stack } from "../../world/engine/stack";
import { describeScenes } from "../../world/engine/describe-scenes";

const WARNING = /the controllers have `defaults: "v1"`, but this worker does not/g;
const start = { cp: "c1", role: "controller" } as const;

/** The `cluster` output as plain data, which is what a StackReference returns. */
function clusterOf({ sim, stack }: Scene) {
    return { controllers: [sim.getHost("c1").address], connection: connectionVia(sim, stack.bastion) };
}

describeScenes("a pool that does not inherit its controllers' defaults", __filename, [
    {
        title: "gets one warning and no update in the same stack",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            const args = { pool: { cluster: clusterOf(scene) } };
            await scene.up({ args });
            assert.equal(scene.warnings.match(WARNING), null);
            await scene.up({ args, plane: { defaults: "v1" } });
            assert.deepEqual(
                [scene.warnings.match(WARNING)?.length, scene.outcomes.map(({ node }) => node)],
                [1, ["cp-n1"]],
            );
        },
    },
    {
        title: "gets the warning and strict protection in another stack, unless it sets its own",
        start,
        async play(scene) {
            const { sim } = scene;
            await scene.up({ plane: { defaults: "v1" } });
            const stack = new Stack("workers", scene.stack.bastion, []);
            const up = async (names: string[], drain = {}): Promise<string> => {
                const cluster = clusterOf(scene);
                const args = {
                    cluster,
                    connection: cluster.connection,
                    drain,
                    hosts: names.map((name) => sim.getHost(name).address),
                };
                const { program } = await register(stack.name, () =>
                    Object.values(new MkeWorkerPool("pool", args).nodes),
                );
                let output = "";
                const outcomes = await stack.up(program, {
                    onOutput: (text) => (output += text),
                    env: { PULUMI_MKE_LOG: "normal" },
                });
                return output + outcomes.map(({ error }) => error?.message).join();
            };
            assert.equal((await up(["w1", "w2"])).match(WARNING)?.length, 1);
            scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            assert.match(await up(["w2"]), /it stays in the cluster, because data .*\s+volume/);
            await up(["w2"], { protection: "standard" });
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
]);
