/** What users read in the main scenes. docs/development/reliability.md explains how to record the files again. */
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode, type MkeWorkerNodeArgs } from "pulumi-mke";
import { failFast } from "../../world/sim/fail-fast";
import { installK0sBinary } from "../../world/sim/model/k0s-binary";
import { withEnvironment } from "../../world/support/ssh-agent";
import { newSshKey } from "../../world/support/ssh-key";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";
import { Recorder } from "./recorder";

/** A resource: its machine in the simulation, and further inputs. */
type Node = string | readonly [string, Partial<MkeWorkerNodeArgs & MkeControllerNodeArgs>];

const MACHINES = ["c2", "c3", "c4", "c5", "c6", "w1", "w2", "w3", "w4", "w5", "w6"];
const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
const OPTIONS = { flapNewNodes: false, speed: 60, config: CONFIG };
const CONTROLLERS = { "controller-1": "c1", "controller-2": "c2", "controller-3": "c3" };
const NODES = { ...CONTROLLERS, "worker-1": "w1", "worker-2": "w2" };

/** The commands of a stack of plain resources, on a running cluster that has the machines of `nodes`. */
function stackOn({ sim, engine }: EndToEndScene, nodes: Readonly<Record<string, Node>>) {
    failFast(sim);
    const split = (node: Node) => (typeof node === "string" ? ([node, {}] as const) : node);
    const isController = (name: string): boolean => name.startsWith("controller");
    for (const [name, node] of Object.entries(nodes)) {
        const [machine, { role = "controller+worker" }] = split(node);
        if (machine !== "c1")
            sim.addJoinedNode(machine, isController(name) ? (role as "controller") : "worker", CONFIG);
    }
    const program =
        (declared: Readonly<Record<string, Node>>): PulumiFn =>
        () => {
            const entries = Object.entries(declared).map(([name, node]) => {
                const [machine, inputs] = split(node);
                return { name, host: sim.getHost(machine).address, inputs };
            });
            const shared = {
                connection: { ...sim.connectionArgs("c1"), dialErrorLimit: 1 },
                cluster: { controllers: entries.filter(({ name }) => isController(name)).map(({ host }) => host) },
            } as const;
            for (const { name, host, inputs } of entries)
                new (isController(name) ? MkeControllerNode : MkeWorkerNode)(name, { ...shared, host, ...inputs });
            return Promise.resolve();
        };
    return {
        up:
            (declared = nodes) =>
            () =>
                engine.up(program(declared)),
        preview:
            (declared = nodes) =>
            () =>
                engine.preview(program(declared)),
        previewOffline:
            (declared = nodes) =>
            () =>
                withEnvironment({ PULUMI_MKE_PREVIEW: "offline" }, () => engine.preview(program(declared))),
        refresh: () => engine.refresh(),
    };
}

/** The Automation API runs no preview first. */
const UP = "pulumi up --skip-preview";
const OFFLINE = "PULUMI_MKE_PREVIEW=offline pulumi preview";

describeEngine("what Pulumi prints", (start) => {
    it("matches the transcripts of adoption, previews, an update and a replacement", async () => {
        const scene = await start(MACHINES, OPTIONS);
        const { up, preview, previewOffline } = stackOn(scene, NODES);
        const recorder = new Recorder(scene.engine);

        let run = recorder.scene("adoption", "A new stack declares the five nodes of a running cluster.");
        await run("pulumi preview", preview());
        await run(UP, up());

        run = recorder.scene("preview-create", "The program adds worker-3.");
        await run("pulumi preview", preview({ ...NODES, "worker-3": "w3" }));

        run = recorder.scene("preview-removal", "The program drops worker-2.");
        await run(OFFLINE, previewOffline({ ...CONTROLLERS, "worker-1": "w1" }));
        await run("pulumi preview", preview({ ...CONTROLLERS, "worker-1": "w1" }));

        run = recorder.scene("update", "worker-1 gets a label, and worker-2 an install flag.");
        const updated = {
            ...NODES,
            "worker-1": ["w1", { labels: { tier: "web" } }],
            "worker-2": ["w2", { installFlags: ["--debug"] }],
        } satisfies Record<string, Node>;
        await run("pulumi preview", preview(updated));
        await run(UP, up(updated));

        run = recorder.scene("controller-replacement", "Each of the three controllers gets a new machine.", {
            isConcurrent: true,
        });
        const replaced = { ...updated, "controller-1": "c4", "controller-2": "c5", "controller-3": "c6" };
        await run(OFFLINE, previewOffline(replaced));
        await run("pulumi preview", preview(replaced));
        await run(UP, up(replaced));
        recorder.finish();
    });

    it("matches the transcripts of refusals that concern workers", async () => {
        const scene = await start(MACHINES, OPTIONS);
        const { sim } = scene;
        const nodes = {
            "controller-1": "c1",
            "worker-1": "w1",
            "worker-2": "w2",
            "worker-3": ["w3", { drain: { timeout: 4 } }],
        } satisfies Record<string, Node>;
        const { up, preview } = stackOn(scene, nodes);
        const recorder = new Recorder(scene.engine);
        await up()();

        let run = recorder.scene("wrong-key", "The new worker-4 has a private key that its host does not accept.");
        const connection = { ...sim.connectionArgs("w4"), privateKey: newSshKey(), dialErrorLimit: 1 };
        const locked = { ...nodes, "worker-4": ["w4", { connection, timeouts: { connect: 1 } }] } satisfies Record<
            string,
            Node
        >;
        await run("pulumi preview", preview(locked));
        await run(UP, up(locked));

        run = recorder.scene("unreachable-host", "The machine of the new worker-4 is switched off.");
        sim.getHost("w4").powerOff();
        const absent = { ...nodes, "worker-4": ["w4", { timeouts: { connect: 1 } }] } satisfies Record<string, Node>;
        await run("pulumi preview", preview(absent));
        await run(UP, up(absent));

        run = recorder.scene("local-volume", "The program drops worker-1, which has a database's local volume.");
        sim.cluster.apps.add({ name: "db", namespace: "shop", kind: "StatefulSet", on: ["w1"], volume: "local" });
        await sim.runFor(30);
        const { "worker-1": __, ...withoutFirst } = nodes;
        await run("pulumi preview", preview(withoutFirst));
        await run(UP, up(withoutFirst));

        run = recorder.scene(
            "blocked-drain",
            "The program drops worker-3, but a PodDisruptionBudget permits no eviction.",
        );
        sim.cluster.apps.add({ name: "web", namespace: "shop", on: ["w3"], budget: { maxUnavailable: 0 } });
        await sim.runFor(30);
        const { "worker-3": _, ...withoutThird } = nodes;
        await run("pulumi preview", preview(withoutThird));
        await run(UP, up(withoutThird));

        run = recorder.scene(
            "waiting-nodes",
            "controller-1 and worker-3 get new machines, but the budget blocks the drain of worker-3.",
            { isConcurrent: true },
        );
        const replaced = { ...nodes, "controller-1": "c2", "worker-3": ["w5", nodes["worker-3"][1]] } satisfies Record<
            string,
            Node
        >;
        await run(UP, up(replaced));
        recorder.finish();
    });

    it("matches the transcripts of drift, a dead controller and a lack of quorum", async () => {
        const scene = await start(MACHINES, OPTIONS);
        const { sim } = scene;
        const nodes = { ...NODES, "controller-3": ["c3", { role: "controller" }] } satisfies Record<string, Node>;
        const { up, preview, refresh } = stackOn(scene, nodes);
        const recorder = new Recorder(scene.engine);
        await up()();

        let run = recorder.scene("preview-controller-removal", "The program drops controller-3, which has no kubelet.");
        const { "controller-3": _, ...withoutThird } = nodes;
        await run("pulumi preview", preview(withoutThird));

        sim.getHost("c2").powerOff();
        await sim.runFor(300);
        run = recorder.scene(
            "quorum",
            "The machine of controller-2 is dead, and the program drops the healthy controller-3.",
        );
        await run("pulumi preview", preview(withoutThird));
        await run(UP, up(withoutThird));

        run = recorder.scene(
            "dead-controller",
            "The machine of controller-2 is dead, and the program gives it a new one.",
        );
        const replaced = { ...nodes, "controller-2": "c4" };
        await run("pulumi refresh --skip-preview", refresh);
        await run("pulumi preview", preview(replaced));
        const permission = { PULUMI_MKE_REMOVE_UNREACHABLE: sim.getHost("c2").address };
        await run(`PULUMI_MKE_REMOVE_UNREACHABLE=${permission.PULUMI_MKE_REMOVE_UNREACHABLE} ${UP}`, () =>
            withEnvironment(permission, up(replaced)),
        );

        run = recorder.scene(
            "drift",
            "An administrator has replaced the k0s binary of worker-1, and stopped k0s on worker-2.",
        );
        installK0sBinary(sim.getHost("w1").files, "v1.36.4+k0s.0");
        sim.getHost("w2").stopService();
        await sim.runFor(120);
        await run("pulumi refresh --skip-preview", refresh);
        await run(UP, up(replaced));
        recorder.finish();
    });
});
