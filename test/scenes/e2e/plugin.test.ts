import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { it } from "mocha";
import { NODE_FIELDS } from "../../../provider/inputs/schema";
import { urnOf } from "../../../provider/model/owner";
import { root } from "../../world/support/root";
import { assertStopsAtCtrlC, WORKERS } from "./ctrl-c";
import { BALANCED, installed, sharedInputs } from "./edits";
import { Cloud, Machine } from "./machines";
import { describeEngine, type Scene, writesIn } from "./scene";

const PLUGIN = join(root, "dist/sdk/plugin");
const schema = JSON.parse(readFileSync(join(PLUGIN, "schema.json"), "utf8")) as {
    version: string;
    types: Record<string, { properties: Record<string, { description: string }> }>;
};

/** What a generated SDK declares. */
class Cluster extends pulumi.ComponentResource {
    declare readonly kubeconfig: pulumi.Output<string | undefined>;

    constructor(args: object, opts: pulumi.ComponentResourceOptions = {}, name = "prod") {
        super(
            "mke:index:Cluster",
            name,
            { ...args, kubeconfig: undefined },
            { ...opts, version: schema.version },
            true,
        );
    }
}

async function withPlugin(starting: Promise<Scene>): Promise<Scene> {
    const scene = await starting;
    const folder = join(
        (await scene.engine.shell("echo $PULUMI_HOME")).stdout.trim(),
        "plugins",
        `resource-mke-v${schema.version}`,
    );
    mkdirSync(folder, { recursive: true });
    symlinkSync(join(PLUGIN, "main.js"), join(folder, "pulumi-resource-mke"));
    return scene;
}

function argsOf(
    scene: Scene,
    workers: readonly string[],
    controller: pulumi.Input<string> = scene.sim.find("c1").address,
): object {
    const { connection, ...shared } = sharedInputs(scene);
    const hosts = Object.fromEntries(workers.map((name) => [name, { host: scene.sim.find(name).address }]));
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
                kubeconfig: new Cluster({ ...argsOf(scene, workers), exportKubeconfig }, { parent, protect: true })
                    .kubeconfig,
            };
        };
        await engine.up(program(["w1"], false));
        assert.deepEqual(await engine.outputs(), {});
        const { owner } = await engine.outputsOf("prod-pool-w1");
        assert.equal(urnOf(String(owner), "worker"), await engine.urnOf("prod-pool-w1"));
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
        const up = (...args: ConstructorParameters<typeof Cluster>) =>
            engine.up(async () => {
                new Cluster(...args);
            });
        const renamed = (aliases: string[]): object => ({
            ...argsOf(scene, []),
            pools: {
                web: { ...sharedInputs(scene), hosts: { w1: { host: sim.find("w1").address, opts: { aliases } } } },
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
        assert.deepEqual(await engine.names("Node"), ["live-controller-a", "live-web-w1"]);
        assert.doesNotMatch(writesIn(sim, since).join(), /reset|service/);
    });

    it("stops removing workers at Ctrl-C @long", async () => {
        const scene = await withPlugin(start(WORKERS));
        for (const name of WORKERS) scene.sim.addSettled(name, "worker");
        const up = (workers: string[]) =>
            scene.engine.up(async () => {
                new Cluster(argsOf(scene, workers));
            });
        await up(WORKERS);
        await assertStopsAtCtrlC(scene, () => up([]).then(() => "", String));
    });

    it("erases no node for a machine that fails under --continue-on-error @long", async () => {
        const scene = await withPlugin(start(["w1", "w2"], BALANCED));
        const cloud = await Cloud.start(scene.sim, "c1");
        const program = (image: string, worker: string) => async () => {
            const machine = new Machine("machine", { cloud: cloud.url, image });
            new Cluster(argsOf(scene, [worker], machine.address), { dependsOn: [machine] });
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
