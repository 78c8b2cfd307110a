// @shards 2
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane, type MkeControlPlaneArgs } from "pulumi-mke";
import { THE_END } from "../e2e/ends";
import { asProgram, guideProgram } from "../../world/support/guide-program";
import { Cloud, Machine } from "../../world/support/machines";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { asAdvised } from "../e2e/outage";
import { describeEngine, watchVoters, writesIn } from "../e2e/scene";

describeEngine(
    "a control plane that makes its machines",
    (start) => {
        let cloud: Cloud;

        afterEach(() => cloud.close());

        it("grows, is replaced with the new ones first, shrinks, and ends its cluster, each only as the program says @long", async () => {
            const scene = await start([]);
            const { sim, engine } = scene;
            cloud = await Cloud.start(sim, "c1");
            const up = (image: string, hosts: readonly string[], more: Partial<MkeControlPlaneArgs> = {}) =>
                engine.up(controlPlane(scene, cloud, image, { hosts, ...more }));
            await up("old", ["a"]);
            await up("old", ["a", "b"]);
            const voters = watchVoters(scene);
            assert.deepEqual((await up("new", ["a", "b"])).changes, { same: 2, replace: 4 });
            assert.deepEqual(voters, [3, 4, 3, 2]);

            await assert.rejects(
                up("new", ["a"], { cluster: { minControllers: 2 } }),
                /fewer than cluster\.minControllers \(2\)/,
            );
            assert.equal(sim.members().length, 2);
            await up("new", ["a"], { onDestroy: "reset" });
            assert.equal(sim.members().length, 1);
            sim.assertInvariants();
            await engine.destroy();
            assert.deepEqual(
                cloud.ended.map(({ left }) => left),
                [[], [], [], []],
            );
        });

        it("replaces the dead instance of its first host in one up, as the error advises @long", async () => {
            const scene = await start([], { flapNewNodes: false });
            const { sim, engine } = scene;
            cloud = await Cloud.start(sim, "c1");
            const args = { hosts: ["a", "b", "c"] };
            await engine.up(controlPlane(scene, cloud, "old", { hosts: ["a"] }));
            const program = controlPlane(scene, cloud, "old", args);
            await engine.up(program);
            sim.getHost("c1").powerOff();
            await sim.runFor(300);
            const voters = watchVoters(scene);
            const instance = await engine.urnOf("c-a");
            const error = await engine.up(program, { refresh: true }).then(() => "", String);
            assert.match(error, /If the program creates the machine, add `--replace URN`/);
            await asAdvised(error, async () => {
                await engine.up(program, { replace: [instance] });
            });
            assert.deepEqual(voters, [2, 3]);
            assert.deepEqual(
                cloud.ended.map(({ name }) => name),
                ["c1"],
            );
            sim.assertInvariants();
        });
    },
    THE_END,
);

function controlPlane(
    { sim }: EndToEndScene,
    { url }: Cloud,
    image: string,
    args: Pick<MkeControlPlaneArgs, "hosts" | "onDestroy">,
): PulumiFn {
    return () => {
        new MkeControlPlane("c", {
            ...args,
            connection: sim.connectionArgs("c1"),
            preflight: { os: false, minDiskMiB: false },
            machine: (name, options) => ({ host: new Machine(name, { cloud: url, image }, options).address }),
        });
        return Promise.resolve();
    };
}

/** Hosts of the guide, by their names in the simulation, which are those of their resources before the move. */
const MOVED = { c1: "10.0.1.10", c2: "10.0.1.11", w1: "10.0.2.10" } as const;

describeEngine("nodes that move into components, with the program of the guide", (start) => {
    it("are updated: their marks are written anew, and nothing else is done to them @long", async () => {
        const scene = await start(["c2", "w1"]);
        const { sim, engine, program } = scene;
        sim.addJoinedNode("c2", "controller+worker");
        sim.addJoinedNode("w1", "worker");
        await engine.configure({ "mke:privateKey": sim.privateKey });
        await engine.up(program(["c1", "c2"], ["w1"]));
        const began = sim.events.length;
        const moved = guide(scene);
        assert.deepEqual(await engine.preview(moved), { create: 2, same: 1, update: 3 });
        await engine.up(moved);
        const written = Object.keys(MOVED).map((name) => `${name}: write-file`);
        assert.deepEqual([...new Set(writesIn(sim, began))].sort(), written);
        assert.deepEqual(await engine.resourceNames("Node"), ["controller-a", "controller-b", "worker-a"]);
        assert.deepEqual((await engine.up(moved)).changes, { same: 6 });
    });
});

/** Its machines can be reached only through the simulation's bastion. */
function guide({ sim }: EndToEndScene): PulumiFn {
    const source = guideProgram("docs/clusters.md#control-planes-and-worker-pools", "aliases:");
    const login = source.replace('{ user: "root",', `{ proxy: ${JSON.stringify(sim.bastion)}, user: "root",`);
    assert.notEqual(login, source);
    const here = Object.entries(MOVED).reduce(
        (text, [name, host]) => text.replace(host, sim.getHost(name).address),
        login,
    );
    return asProgram(here, {});
}
