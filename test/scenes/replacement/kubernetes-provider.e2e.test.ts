// @shards 6
/** While the cluster stays the same, no run replaces a Kubernetes provider, or deletes what it has deployed. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { afterEach, it } from "mocha";
import * as mke from "pulumi-mke";
import { K0S_VERSION, type K0sConfig, type Simulation, startSimulation } from "../../world/sim";
import { killProcess } from "../../world/support/engine-processes";
import { KubernetesPlugin } from "../e2e/kubernetes-plugin";
import { Cloud, Machine } from "../../world/support/machines";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, writesIn } from "../e2e/scene";

const NODE_LOCAL = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
const BALANCER = "10.77.0.1";
const [C1, C2, C3, C4] = ["10.77.0.11", "10.77.0.12", "10.77.0.13", "10.77.0.14"];
const REFUSAL = /Pulumi would replace a Kubernetes provider[^]*#kubernetes-provider/;

interface Program {
    readonly form: "plain resources" | "a component";
    /** `0.15.0` is the same line in that release, where it had the dependencies of `cluster`. */
    readonly identifier: "none" | "advised" | "0.15.0";
    /** By key. An empty address is that of a new machine. */
    readonly hosts: Readonly<Record<string, string>>;
    /** Without one, the program declares no machines. */
    readonly image?: string;
    readonly inputs?: Pick<mke.MkeControllerNodeArgs, "onUnreachable">;
}

class Provider extends pulumi.ProviderResource {}
class Claim extends pulumi.CustomResource {}

let plugin: KubernetesPlugin | undefined;
let cloud: Cloud | undefined;
let other: Simulation | undefined;

function declareControllers({ sim }: EndToEndScene, { form, hosts, image, inputs }: Program) {
    const connection = { ...sim.connectionArgs("c1"), perDialTimeout: 10, dialErrorLimit: 1 };
    const isFixed = image !== undefined && !Object.values(hosts).includes("");
    const newMachine = (name: string, address: string, options: pulumi.CustomResourceOptions): Machine =>
        new Machine(
            `${name}-vm`,
            { cloud: cloud?.url ?? "", image: image ?? "", ...(isFixed && { address }) },
            options,
        );
    if (form === "a component") {
        const machine: mke.MkeControlPlaneArgs["machine"] = (name, options, key) => {
            const { id, address } = newMachine(name, hosts[key] ?? "", options);
            return isFixed ? { triggers: [id] } : { host: address };
        };
        const { cluster, kubeconfig } = new mke.MkeControlPlane("cp", {
            ...inputs,
            connection,
            hosts: Object.fromEntries(Object.entries(hosts).map(([key, host]) => [key, host || key])),
            ...(image !== undefined && { machine }),
            ...(isFixed && { strategy: "in-place" }),
        });
        return { cluster, kubeconfig };
    }
    const addresses = Object.entries(hosts).map(([key, host]) => host || newMachine(key, "", {}).address);
    const listed = { controllers: addresses, connection };
    const nodes: mke.MkeControllerNode[] = [];
    for (const [index, key] of Object.keys(hosts).entries()) {
        const options = { deleteBeforeReplace: true, dependsOn: nodes.slice(-1) };
        const triggers = isFixed ? [newMachine(key, hosts[key] ?? "", options).id] : [];
        const host = addresses[index] ?? "";
        nodes.push(new mke.MkeControllerNode(key, { ...inputs, connection, cluster: listed, host, triggers }));
    }
    const cluster = isFixed ? (nodes[0]?.cluster ?? listed) : listed;
    return { cluster, kubeconfig: mke.getKubeconfigOutput({ cluster }) };
}

function programOf(scene: EndToEndScene, program: Program): PulumiFn {
    return () => {
        const { cluster, kubeconfig } = declareControllers(scene, program);
        const identifiers = {
            none: () => undefined,
            advised: () => mke.getClusterOutput({ cluster }).id,
            "0.15.0": () => mke.getClusterOutput({ cluster }).apply(({ id }) => id),
        };
        const clusterIdentifier = identifiers[program.identifier]();
        const provider = new Provider("kubernetes", "cluster", { kubeconfig, clusterIdentifier });
        // `protect` also fails a preview that would replace the claim.
        const options = { provider, protect: program.identifier === "advised" };
        new Claim("kubernetes:core/v1:PersistentVolumeClaim", "data", {}, options);
        return Promise.resolve({ kubeconfig });
    };
}

/** `pulumi up --yes`. */
async function up(scene: EndToEndScene, program: Program): Promise<void> {
    await scene.engine.preview(programOf(scene, program));
    await scene.engine.up(programOf(scene, program));
}

/** Applies an edit. Unless the advised line is stored, it must be refused before any change, and the advice must work. */
async function applyEdit(scene: EndToEndScene, edited: Program): Promise<void> {
    const { sim, engine } = scene;
    const advised: Program = { ...edited, identifier: "advised" };
    if (edited.identifier !== "advised") {
        const [since, voters] = [sim.events.length, votersOf(scene)];
        engine.output.length = 0;
        await assert.rejects(engine.preview(programOf(scene, edited)), REFUSAL);
        assert.match(engine.output.join(""), /clusterIdentifier: mke\.getClusterOutput\(\{ cluster \}\)\.id/);
        const [, urn = ""] = /pulumi up --target '?([^\s']+)/.exec(engine.output.join("")) ?? [];
        assert.deepEqual(writesIn(sim, since), []);
        // Adding the line to the same commit is too late. Without a preview, Pulumi would create new machines first.
        if (!Object.values(edited.hosts).includes(""))
            await assert.rejects(engine.up(programOf(scene, advised)), REFUSAL);
        assert.deepEqual([votersOf(scene), cloud?.ended], [voters, []]);
        await engine.up(programOf(scene, advised), { target: [urn] });
    }
    await up(scene, advised);
    assert.doesNotMatch(engine.output.join(""), /lost quorum|no cluster behind/);
}

async function serverOf({ engine }: EndToEndScene): Promise<string | undefined> {
    return /server: https:\/\/(.+):6443/.exec(String((await engine.outputs())["kubeconfig"]?.value))?.[1];
}

function votersOf({ sim }: EndToEndScene): string[] {
    return sim.cluster.etcd.voters.map(({ peerAddress }) => peerAddress).sort();
}

describeEngine("a Kubernetes provider with a volume claim", (startScene) => {
    /** Starts a cluster of c1, or of c1 to c3, and deploys the claim. */
    async function start(program: Program, config: K0sConfig = NODE_LOCAL): Promise<EndToEndScene> {
        plugin = await KubernetesPlugin.start();
        const scene = await startScene(["c2", "c3", "c4"], {
            config,
            flapNewNodes: false,
            engine: { env: plugin.env },
        });
        const { sim, engine } = scene;
        if (config !== NODE_LOCAL) {
            const targets = sim.addNetworkLoadBalancer(BALANCER);
            cloud = await Cloud.start(sim, "c1", () => {
                targets.register(...sim.hosts.filter((host) => !targets.targets.includes(host)));
            });
        } else cloud = await Cloud.start(sim, "c1");
        if ("c" in program.hosts) for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker", config);
        await engine.up(programOf(scene, program));
        assert.deepEqual(plugin.calls, ["create data"]);
        return scene;
    }

    /** Each test ends by asserting that the claim was created once, and never deleted. */
    function scenario(title: string, isShort: boolean, play: () => Promise<void>): void {
        it(`${title}${isShort ? "" : " @long"}`, async () => {
            await play();
            assert.deepEqual(plugin?.calls, ["create data"]);
        });
    }

    afterEach(async () => {
        cloud?.close();
        await plugin?.close();
        await other?.close();
        [cloud, plugin, other] = [undefined, undefined, undefined];
    });

    for (const form of ["plain resources", "a component"] as const) {
        const isPlain = form === "plain resources";
        for (const identifier of ["advised", "none"] as const) {
            const wiring = `with ${form} and ${identifier === "none" ? "no identifier" : "the advised identifier"}`;
            const onMachine: Program = { form, identifier, hosts: { a: "" }, image: "old" };
            const listed: Program = { form, identifier, hosts: { a: C1, b: C2, c: C3 } };

            scenario(`survives a new image, ${wiring}`, isPlain && identifier === "none", async () => {
                const scene = await start(onMachine);
                await applyEdit(scene, { ...onMachine, image: "new" });
                assert.deepEqual([votersOf(scene), await serverOf(scene)], [["10.77.1.2"], "10.77.1.2"]);
                assert.equal((await scene.engine.outputsOf("cluster"))["clusterIdentifier"], scene.sim.cluster.id);
            });

            scenario(`survives a new image at fixed addresses, ${wiring}`, false, async () => {
                const scene = await start({ ...listed, image: "old" });
                await applyEdit(scene, { ...listed, image: "new" });
                assert.deepEqual([votersOf(scene), cloud?.ended.length], [[C1, C2, C3], 3]);
            });

            scenario(`survives a first controller that loses SSH, dies and is replaced, ${wiring}`, false, async () => {
                const program: Program = { ...listed, inputs: { onUnreachable: "remove-from-cluster" } };
                const scene = await start(program);
                const c1 = scene.sim.getHost("c1");
                c1.refusesSsh = true;
                scene.sim.world.disconnect(c1);
                await up(scene, program);
                assert.equal(await serverOf(scene), C1);
                c1.powerOff();
                await applyEdit(scene, { ...program, hosts: { ...listed.hosts, a: C4 } });
                assert.deepEqual([votersOf(scene), await serverOf(scene)], [[C2, C3, C4], C4]);
            });

            scenario(`survives a reordered list, ${wiring}`, false, async () => {
                const scene = await start(listed);
                const reordered: Program = { ...listed, hosts: { b: C2, a: C1, c: C3 } };
                await up(scene, reordered);
                if (identifier === "none") {
                    assert.equal(await serverOf(scene), C1);
                    assert.match(scene.engine.output.join(""), /the kubeconfig keeps the server/);
                    // The first run stores the identifier, and the second changes the server.
                    for (let run = 0; run < 2; run++)
                        await scene.engine.up(programOf(scene, { ...reordered, identifier: "advised" }));
                }
                assert.equal(await serverOf(scene), C2);
            });

            // Behind an external address, the replacement needs no identifier.
            scenario(`survives a new image that is cancelled, and its revert, ${wiring}`, false, async () => {
                const config = identifier === "none" ? { spec: { api: { externalAddress: BALANCER } } } : NODE_LOCAL;
                const scene = await start(onMachine, config);
                const { sim, engine } = scene;
                const run = engine.up(programOf(scene, { ...onMachine, image: "new" }));
                while (sim.members().length < 2) await Promise.race([run, sleep(10)]);
                engine.processes().forEach(killProcess);
                await assert.rejects(run);
                await engine.cancel();
                await up(scene, onMachine);
                assert.deepEqual(votersOf(scene), ["10.77.1.3"]);
                assert.doesNotMatch(engine.output.join(""), /lost quorum|no cluster behind/);
            });
        }

        const stored: Program = { form, identifier: "0.15.0", hosts: { a: C1, b: C2, c: C3 }, image: "old" };

        scenario(`survives an upgrade from 0.15.0 in the commit of a new image, with ${form}`, false, async () => {
            const scene = await start(stored);
            await applyEdit(scene, { ...stored, image: "new" });
            assert.equal(cloud?.ended.length, 3);
        });

        scenario(`shows no change after an upgrade from 0.15.0, with ${form}`, false, async () => {
            const scene = await start(stored);
            const { changes } = await scene.engine.up(programOf(scene, { ...stored, identifier: "advised" }));
            assert.deepEqual(Object.keys(changes), ["same"]);
            await up(scene, { ...stored, identifier: "advised", image: "new" });
        });

        scenario(`survives a new image without a preview or an identifier, with ${form}`, false, async () => {
            const program: Program = { form, identifier: "none", hosts: { a: "" }, image: "new" };
            const scene = await start({ ...program, image: "old" });
            await scene.engine.up(programOf(scene, program));
            assert.match(scene.engine.output.join(""), /the kubeconfig keeps the server/);
            for (let run = 0; run < 2; run++) await up(scene, { ...program, identifier: "advised" });
            assert.deepEqual([votersOf(scene), await serverOf(scene)], [["10.77.1.2"], "10.77.1.2"]);
        });

        scenario(`survives a controller with a new name and machine, with ${form}`, false, async () => {
            const program: Program = { form, identifier: "advised", hosts: { a: "" }, image: "old" };
            const scene = await start(program);
            await up(scene, { ...program, hosts: { b: "" } });
            assert.deepEqual(votersOf(scene), ["10.77.1.2"]);
        });

        scenario(`needs an identifier only to drop the first controller, with ${form}`, false, async () => {
            const program: Program = { form, identifier: "none", hosts: { a: C1, b: C2, c: C3 } };
            const scene = await start(program);
            await up(scene, { ...program, hosts: { a: C1, b: C2, c: C4 } });
            await applyEdit(scene, { ...program, hosts: { b: C2, c: C4 } });
            assert.deepEqual(votersOf(scene), [C2, C4]);
        });
    }

    const component: Program = { form: "a component", identifier: "none", hosts: { a: C1 } };

    scenario("survives the revert of a commit that added the identifier and replaced a controller", false, async () => {
        const scene = await start({ ...component, identifier: "advised", hosts: { a: C1, b: C2, c: C3 } });
        // The provider is declared in a component that is older than the request for the kubeconfig.
        const reverted: PulumiFn = () => {
            const parent = new pulumi.ComponentResource("test:index:Platform", "platform");
            const { kubeconfig } = declareControllers(scene, { ...component, hosts: { a: C4, b: C2, c: C3 } });
            const aliases = [{ parent: pulumi.rootStackResource }];
            new Provider("kubernetes", "cluster", { kubeconfig }, { parent, aliases });
            return Promise.resolve();
        };
        await assert.rejects(scene.engine.preview(reverted), REFUSAL);
        await up(scene, { ...component, identifier: "advised", hosts: { a: C4, b: C2, c: C3 } });
        assert.deepEqual(votersOf(scene), [C2, C3, C4]);
    });

    scenario("keeps its server if the stack's outputs are older, and the identifier is removed", false, async () => {
        const listed: Program = { ...component, hosts: { a: C1, b: C2, c: C3 } };
        const scene = await start({ ...listed, identifier: "advised" });
        const reordered = programOf(scene, { ...listed, identifier: "advised", hosts: { b: C2, a: C1, c: C3 } });
        const failing: PulumiFn = async () => {
            await reordered();
            while (!/kubernetes cluster updated/.test(scene.engine.output.join(""))) await sleep(10);
            throw new Error("cancelled");
        };
        await assert.rejects(scene.engine.up(failing), /cancelled/);
        await scene.engine.up(programOf(scene, listed));
        assert.equal(await serverOf(scene), C2);
    });

    scenario("survives `--replace` of a node that is deleted first", false, async () => {
        plugin = await KubernetesPlugin.start();
        const { sim, engine } = await startScene(["w1"], { config: NODE_LOCAL, engine: { env: plugin.env } });
        const connection = sim.connectionArgs("c1");
        const program = (hasIdentifier: boolean): PulumiFn => {
            return () => {
                const args = { host: C2, connection, cluster: { controllers: [C1], connection } };
                const { cluster } = new mke.MkeWorkerNode("w1", args, { deleteBeforeReplace: true });
                const provider = new Provider("kubernetes", "cluster", {
                    kubeconfig: mke.getKubeconfigOutput({ cluster }),
                    clusterIdentifier: hasIdentifier ? mke.getClusterOutput({ cluster }).id : undefined,
                });
                new Claim("kubernetes:core/v1:PersistentVolumeClaim", "data", {}, { provider });
                return Promise.resolve();
            };
        };
        const replace = ["**WorkerNode::w1"];
        await engine.up(program(false));
        await assert.rejects(engine.up(program(false), { replace }), REFUSAL);
        await engine.up(program(true), { target: ["**pulumi:providers:kubernetes::*"] });
        assert.equal((await engine.up(program(true), { replace })).changes["replace"], 1);
    });

    it("does not block dropping a second cluster with its provider, or a default provider's controller @long", async () => {
        plugin = await KubernetesPlugin.start();
        const { sim, engine } = await startScene(["c2"], { config: NODE_LOCAL, engine: { env: plugin.env } });
        other = await startSimulation({ speed: 30 });
        other.addHost("other", { address: C4 });
        other.bootstrapController("other", NODE_LOCAL);
        const secondArgs = { connection: other.connectionArgs("other"), hosts: [C4], onDestroy: "reset" as const };
        const connection = sim.connectionArgs("c1");
        const program = (host: string, hasSecond: boolean): PulumiFn => {
            return () => {
                const { kubeconfig } = new mke.MkeControlPlane("first", { connection, hosts: { a: host } });
                new Claim("kubernetes:core/v1:PersistentVolumeClaim", "data", {}, { version: "4.32.0" });
                if (hasSecond) {
                    const second = new mke.MkeControlPlane("second", secondArgs);
                    new Provider("kubernetes", "second", { kubeconfig: second.kubeconfig });
                }
                return Promise.resolve({ kubeconfig });
            };
        };
        await engine.up(program(C1, true));
        await engine.configure({ "kubernetes:kubeconfig": String((await engine.outputs())["kubeconfig"]?.value) });
        await engine.up(program(C1, true));
        await engine.preview(program(C1, false));
        await engine.preview(program(C2, true));
    });

    it("retries a query that the adoption of its controller depends on @long", async () => {
        const { sim, engine } = await startScene([]);
        const connection = { ...sim.connectionArgs("c1"), dialErrorLimit: 1 };
        const cluster = { controllers: [C1], connection };
        sim.getHost("c1").refusesSsh = true;
        const run = engine.up(() => {
            const labels = { cluster: mke.getClusterOutput({ cluster }).id };
            new mke.MkeControllerNode("c1", { host: C1, connection, cluster, labels });
            return Promise.resolve();
        });
        while (!engine.output.join("").includes("skipping controller")) await Promise.race([run, sleep(10)]);
        sim.getHost("c1").refusesSsh = false;
        await run;
        assert.doesNotMatch(engine.output.join(""), /waiting for a controller to join/);
    });

    it("has an identifier without dependencies, which a second cluster never gets", async () => {
        const scene = await startScene(["c2"], { isBlank: true, flapNewNodes: false });
        const { sim, engine } = scene;
        const connection = sim.connectionArgs("c1");
        const ids: Record<string, unknown> = {};
        const program = (isFirstRun: boolean): PulumiFn => {
            return () => {
                const watch = (name: string, cluster: mke.LookArgs["cluster"]): pulumi.Output<unknown> =>
                    mke.getClusterOutput({ cluster }).id.apply((id) => (ids[name] = id));
                const inputs = { bootstrap: true, k0s: { version: K0S_VERSION } };
                const first = new mke.MkeControlPlane("first", { ...inputs, connection, hosts: [C1] });
                // This list does not wait for the bootstrap.
                const id = watch("listed", { controllers: [C1], connection });
                new pulumi.ComponentResource("test:index:User", "user", { id, other: watch("first", first.cluster) });
                if (isFirstRun) return Promise.resolve({ id });
                // Its connection comes from the first cluster, and its address is unknown.
                const second = new mke.MkeControlPlane("second", {
                    ...inputs,
                    connection: first.nodes[C1]?.connection ?? connection,
                    hosts: { a: pulumi.output(pulumi.unknown as never) },
                });
                return Promise.resolve({ id, second: watch("second", second.cluster) });
            };
        };
        await engine.up(program(true));
        const expected = { listed: sim.cluster.id, first: sim.cluster.id };
        assert.deepEqual(ids, expected);
        const { resources } = (await engine.state()).deployment as { resources: { urn: string; dependencies?: [] }[] };
        assert.deepEqual(resources.find(({ urn }) => urn.endsWith("::user"))?.dependencies ?? [], []);
        await engine.preview(program(false));
        assert.deepEqual(ids, expected);
    });
});
