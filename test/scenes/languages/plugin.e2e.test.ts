// @shards 3
import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { it } from "mocha";
import { NODE_FIELDS } from "../../../provider/inputs/schema";
import { buildNodeUrn } from "../../../provider/model/program/owner";
import { assertStopsAtCtrlC, WORKERS } from "../e2e/ctrl-c";
import { BALANCED, installed, outputOf, refusalOf, sharedInputs } from "../e2e/edits";
import { Cloud, Machine } from "../../world/support/machines";
import { installPlugin, RemoteCluster, schema } from "../e2e/remote-cluster";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, writesIn } from "../e2e/scene";

async function withPlugin(starting: Promise<EndToEndScene>): Promise<EndToEndScene> {
    const scene = await starting;
    await installPlugin(scene.engine);
    return scene;
}

function argsOf(
    scene: EndToEndScene,
    workers: readonly string[],
    controller: pulumi.Input<string> = scene.sim.getHost("c1").address,
): object {
    const { connection, ...shared } = sharedInputs(scene);
    const hosts = Object.fromEntries(workers.map((name) => [name, { host: scene.sim.getHost(name).address }]));
    return {
        connection,
        controlPlane: { ...shared, hosts: { a: { host: controller } } },
        pools: { pool: { ...shared, hosts } },
    };
}

it("the plugin's schema describes every input of a controller that the component does not set", () => {
    const { properties } = schema.types["mke:index:Controller"] ?? assert.fail("it has no controller");
    const missing = Object.keys(NODE_FIELDS.controller).filter((name) => !properties[name]?.description);
    assert.deepEqual(missing.sort(), ["cluster", "onLastController", "owner", "pool"]);
});

describeEngine("the component for other languages", (start) => {
    it("names its nodes' owners after their URNs, keeps secrets and respects protect @long", async () => {
        const scene = await withPlugin(start(["w1"], BALANCED));
        const { engine, sim } = scene;
        const program = (workers: string[], exportKubeconfig: boolean) => async () => {
            const parent = new pulumi.ComponentResource("acme:index:Site", "site");
            return {
                kubeconfig: new RemoteCluster(
                    { ...argsOf(scene, workers), exportKubeconfig },
                    { parent, protect: true },
                ).kubeconfig,
            };
        };
        await engine.up(program(["w1"], false));
        assert.deepEqual(await engine.outputs(), {});
        const { owner } = await engine.outputsOf("prod-pool-w1");
        assert.equal(buildNodeUrn(String(owner), "worker"), await engine.urnOf("prod-pool-w1"));
        await engine.up(program(["w1"], true));
        assert.equal((await engine.outputs())["kubeconfig"]?.secret, true);
        for (const secret of [sim.privateKey.split("\n")[1] ?? "", "client-key-data"])
            assert.ok(!(await engine.stateFiles()).includes(secret));
        await assert.rejects(engine.up(program([], false)), /protected/);
        assert.deepEqual(installed(scene), ["c1", "w1"]);
    });

    it("keeps its nodes if an alias is added after a refused rename of a pool or of the cluster @long", async () => {
        const scene = await withPlugin(start(["w1"], BALANCED));
        const { engine, sim } = scene;
        const up = (...args: ConstructorParameters<typeof RemoteCluster>) =>
            engine.up(async () => {
                new RemoteCluster(...args);
            });
        const renamed = (aliases: string[]): object => ({
            ...argsOf(scene, []),
            pools: {
                web: { ...sharedInputs(scene), hosts: { w1: { host: sim.getHost("w1").address, opts: { aliases } } } },
            },
        });
        await up(argsOf(scene, ["w1"]));
        const since = sim.events.length;

        const [, alias = ""] = /aliases: \["(.+?)"\]/.exec(await up(renamed([])).then(() => "", String)) ?? [];
        assert.equal(alias, await engine.urnOf("prod-pool-w1"));
        assert.ok(schema.types["mke:index:Worker"]?.properties["opts"], "the advice names an input that SDKs lack");
        await up(renamed([alias]));

        await assert.rejects(up(renamed([]), {}, "live"), /aliases/);
        await up(renamed([]), { aliases: [{ name: "prod" }] }, "live");
        assert.deepEqual(await engine.resourceNames("Node"), ["live-controller-a", "live-web-w1"]);
        assert.doesNotMatch(writesIn(sim, since).join(), /reset|service/);
    });

    it("refuses to replace the machine of a node that stays, but not its other dependencies @long", async () => {
        const scene = await withPlugin(start([], BALANCED));
        const cloud = await Cloud.start(scene.sim, "c1");
        const { address } = scene.sim.getHost("c1");
        const program = (image: string, otherImage: string) => async () => {
            const machine = new Machine("c1", { cloud: cloud.url, image, address }, { deleteBeforeReplace: true });
            const other = new Machine("other", { cloud: cloud.url, image: otherImage }, { dependsOn: machine });
            new RemoteCluster(argsOf(scene, []), { dependsOn: [machine, other] });
        };
        try {
            await scene.engine.up(program("old", "old"));
            await scene.engine.preview(program("old", "new"));
            await assert.rejects(scene.engine.preview(program("new", "old")), /its machine "c1" would be replaced/);
        } finally {
            cloud.close();
        }
    });

    it("honours each resource option or warns about it, and reports an invalid input without its value @long", async () => {
        const scene = await withPlugin(start([], BALANCED));
        const { engine, sim } = scene;
        const up = (inputs: object) =>
            engine.up(async () => {
                const site = new pulumi.ComponentResource("acme:index:Site", "site");
                const hosts = { a: { host: sim.getHost("c1").address, ...inputs } };
                const ignored = { replaceWith: [site], replaceOnChanges: ["k0s"], customTimeouts: { create: "1m" } };
                new RemoteCluster(
                    { controlPlane: { ...sharedInputs(scene), allowSkippedRemoval: true, hosts } },
                    { ...ignored, deletedWith: site, ignoreChanges: ["pools", "controlPlane.triggers"] },
                );
            });
        const output = await outputOf(scene, () => up({ triggers: [1] }));
        const named = new Set(output.match(/(?<=the option )\w+(?= has no effect)/g));
        assert.deepEqual([...named].sort(), ["customTimeouts", "ignoreChanges", "replaceOnChanges", "replaceWith"]);
        assert.deepEqual(Object.keys((await up({ triggers: [2] })).changes), ["same"]);

        const refusal = await refusalOf(scene, () => up({ opts: { dependsOn: ["hunter2"] } }));
        assert.match(refusal, /Refusal resource .*controlPlane.hosts\["a"\].opts.dependsOn` must list outputs/);
        assert.doesNotMatch(refusal, /hunter2/);
    });

    it("stops removing workers at Ctrl-C @long", async () => {
        const scene = await withPlugin(start(WORKERS));
        for (const name of WORKERS) scene.sim.addJoinedNode(name, "worker");
        const up = (workers: string[]) =>
            scene.engine.up(async () => {
                new RemoteCluster(argsOf(scene, workers));
            });
        await up(WORKERS);
        await assertStopsAtCtrlC(scene, () => up([]).then(() => "", String));
    });

    it("erases no node for a machine that fails under --continue-on-error @long", async () => {
        const scene = await withPlugin(start(["w1", "w2"], BALANCED));
        const cloud = await Cloud.start(scene.sim, "c1");
        const program = (image: string, worker: string) => async () => {
            const machine = new Machine("machine", { cloud: cloud.url, image });
            new RemoteCluster(argsOf(scene, [worker], machine.address), { dependsOn: [machine] });
        };
        try {
            await scene.engine.up(program("old", "w1"));
            cloud.isFull = true;
            await assert.rejects(scene.engine.up(program("new", "w2"), { continueOnError: true }), /no capacity/);
            assert.deepEqual([installed(scene), cloud.ended], [["c1", "w1"], []]);
        } finally {
            cloud.close();
        }
    });
});
