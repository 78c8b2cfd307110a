// @sampled
/** Every way in which a node can leave, against a local volume: each moves the data, refuses, or has the user's permission. */
import assert from "node:assert/strict";
import { MkeControllerNode, MkeWorkerNode, MkeWorkerPool } from "pulumi-mke";
import { Cluster, type ClusterComponentArgs } from "../../../sdk/plugin/cluster";
import type { Scene, SceneStart } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { type AppOptions, RESOURCES } from "../../world/sim";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

/** `kept`: the host serves the volume again. `given up`: the node leaves, and a warning names the volume. */
type Outcome = "moved" | "refused" | "kept" | "given up";

interface Way {
    readonly start?: Partial<SceneStart>;
    readonly app?: Partial<AppOptions>;
    /** Removes w1, and returns the errors. */
    readonly leave: (scene: Scene) => Promise<string>;
    /** With the rule, and without it. Default: moved, refused. */
    readonly outcomes?: readonly [Outcome, Outcome];
}

type Declare = NonNullable<SceneProgram["declare"]>;

const plainResources: Declare = (shared, hosts) => {
    const [host = ""] = Object.values(hosts("cp"));
    const inputs = { ...shared, cluster: { controllers: [host], connection: shared.connection ?? {} } };
    const first = new MkeControllerNode("c1", { ...inputs, host, role: "controller", onLastController: "reset" });
    const workers = Object.entries(hosts("pool")).map(
        ([key, address]) => new MkeWorkerNode(`pool-${key}`, { ...inputs, host: address }, { dependsOn: first }),
    );
    return [first, ...workers];
};

const workersOnly: Declare = (shared, hosts) => {
    const cluster = { controllers: Object.values(hosts("cp")), connection: shared.connection ?? {} };
    return Object.values(new MkeWorkerPool("pool", { ...shared, cluster, hosts: hosts("pool") }).nodes);
};

const clusterComponent: Declare = ({ connection, ...shared }, hosts) => {
    const entriesOf = (name: string) =>
        Object.fromEntries(Object.entries(hosts(name)).map(([key, host]) => [key, { host }]));
    const controlPlane = { role: "controller", onDestroy: "reset", hosts: entriesOf("cp") };
    const args = { connection, controlPlane, pools: { pool: { ...shared, hosts: entriesOf("pool") } } };
    return new Cluster("prod", args as ClusterComponentArgs, {}).nodes;
};

const SHRUNK = { pools: { pool: "- w2" } };
const REPLACED = { pools: { pool: "w3 w2" } };
const TARGET = { targets: ["pool-n1"] };
const REFUSED = ["refused", "refused"] as const;
const GIVEN_UP = ["given up", "given up"] as const;
const KEPT = ["kept", "kept"] as const;
const shrink = (scene: Scene) => scene.tryUp(SHRUNK);

async function stopK0s(scene: Scene): Promise<void> {
    scene.sim.getHost("w1").stopService();
    await scene.wait(90);
}

async function rebuild(scene: Scene): Promise<string> {
    await stopK0s(scene);
    scene.sim.getHost("w1").units.remove("k0sworker");
    await scene.refresh();
    return scene.tryUp();
}

const WAYS: Record<string, Way> = {
    "a shrink": { leave: shrink },
    "a replacement": { leave: (scene) => scene.tryUp(REPLACED) },
    "a new Node name": { leave: (scene) => scene.tryUp({ per: { w1: { nodeName: "renamed" } } }) },
    "a deleted pool": { leave: (scene) => scene.tryUp({ pools: { green: "w3" } }) },
    "a deleted plain resource": { start: { declare: plainResources }, leave: shrink },
    "a shrink of mke.Cluster": { start: { declare: clusterComponent }, leave: shrink },
    "a shrink in a stack of workers": { start: { declare: workersOnly }, leave: shrink },
    "up --target of a dropped host": { leave: (scene) => scene.tryUp(SHRUNK, TARGET) },
    "up --target of a replaced host": { leave: (scene) => scene.tryUp(REPLACED, TARGET) },
    "up --exclude of the other worker": { leave: (scene) => scene.tryUp(SHRUNK, { excludes: ["pool-n2"] }) },
    "up --exclude of all other nodes": { leave: (scene) => scene.tryUp(SHRUNK, { excludes: ["cp-n1", "pool-n2"] }) },
    "destroy --target": { leave: (scene) => scene.destroy(TARGET) },
    "destroy --exclude": { leave: (scene) => scene.destroy({ excludes: ["pool-n2"] }) },
    "destroy --target of a plain resource": {
        start: { declare: plainResources },
        leave: (scene) => scene.destroy(TARGET),
    },
    "destroy --target in mke.Cluster": {
        start: { declare: clusterComponent },
        leave: (scene) => scene.destroy({ targets: ["prod-pool-n1"] }),
    },
    "destroy --target with unknown arguments": { leave: (scene) => scene.destroy({ ...TARGET, hidesArguments: true }) },
    "destroy --target with unknown arguments, without onDestroy": {
        start: { plane: {} },
        leave: (scene) => scene.destroy({ ...TARGET, hidesArguments: true }),
    },
    "destroy --target of all workers, one at a time": {
        leave: (scene) => scene.destroy({ targets: ["pool-n1", "pool-n2"], parallel: 1 }),
        outcomes: REFUSED,
    },
    "the destroy of a stack of workers": {
        start: { declare: workersOnly },
        leave: (scene) => scene.destroy(),
        outcomes: REFUSED,
    },
    "a destroy without onDestroy, with unknown arguments": {
        start: { plane: {} },
        leave: (scene) => scene.destroy({ hidesArguments: true }),
        outcomes: REFUSED,
    },
    "a destroy without onDestroy, whose arguments and state cannot be read": {
        start: { plane: {} },
        leave: (scene) => scene.destroy({ failsExport: true, hidesArguments: true }),
        outcomes: REFUSED,
    },
    "a destroy beside a Node that no stack manages": {
        async leave(scene) {
            scene.sim.addJoinedNode("w6", "worker");
            await scene.wait(60);
            return scene.destroy();
        },
        outcomes: REFUSED,
    },
    "a destroy after onDestroy was added during an outage": {
        start: { plane: {} },
        async leave(scene) {
            scene.sim.getHost("c1").powerOff();
            await scene.up({ plane: { onDestroy: "reset" } });
            scene.sim.getHost("c1").powerOn();
            await scene.wait();
            return scene.destroy();
        },
        outcomes: GIVEN_UP,
    },
    "a destroy": { leave: (scene) => scene.destroy(), outcomes: GIVEN_UP },
    "a destroy with unknown arguments": {
        leave: (scene) => scene.destroy({ hidesArguments: true }),
        outcomes: REFUSED,
    },
    "a destroy of plain resources": {
        start: { declare: plainResources },
        leave: (scene) => scene.destroy(),
        outcomes: GIVEN_UP,
    },
    "destroy --parallel 1, after onDestroy was added": {
        start: { plane: {}, cp: "c1 c2 c3" },
        leave: (scene) => scene.up({ plane: { onDestroy: "reset" } }).then(() => scene.destroy({ parallel: 1 })),
        outcomes: GIVEN_UP,
    },
    "the destroy of a stack of workers, with the override": {
        start: { declare: workersOnly },
        leave: (scene) => scene.destroy({ env: { PULUMI_MKE_ACCEPT_DEGRADED: "w1,w2" } }),
        outcomes: GIVEN_UP,
    },
    "the replacement of its machine, which is deleted first": {
        leave: async ({ stack }) => (await stack.deleteForMachineReplacement("pool-n1"))[0]?.error?.message ?? "",
    },
    "up --replace": { leave: (scene) => scene.tryUp({}, { replaces: ["pool-n1"] }), outcomes: KEPT },
    "new triggers": {
        start: { per: { w1: { triggers: [0] } } },
        leave: (scene) => scene.tryUp({ per: { w1: { triggers: [1] } } }),
        outcomes: KEPT,
    },
    "a rebuild": { leave: rebuild, outcomes: KEPT },
    "a rebuild under TopoLVM": { app: { volume: "topolvm" }, leave: rebuild, outcomes: KEPT },
    "the replacement of a NotReady node": {
        leave: (scene) => stopK0s(scene).then(() => scene.tryUp(REPLACED)),
    },
    "destroy --target of a NotReady node": {
        leave: (scene) => stopK0s(scene).then(() => scene.destroy(TARGET)),
    },
    "the permitted removal of a dead machine": {
        async leave(scene) {
            const host = scene.sim.getHost("w1");
            host.powerOff();
            await scene.wait(100);
            return scene.tryUp(SHRUNK, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: host.address } });
        },
        outcomes: GIVEN_UP,
    },
};

function toScene(title: string, way: Way, hasRule: boolean): SceneCase {
    const outcome = (way.outcomes ?? (["moved", "refused"] as const))[hasRule ? 0 : 1];
    const all = { drain: { timeout: 60, rules: hasRule ? [{ volumes: "move" } as const] : [] } };
    return {
        title: `${title}, ${hasRule ? "with" : "without"} a rule: ${outcome}`,
        start: {
            cp: "c1",
            role: "controller",
            pools: { pool: "w1 w2" },
            plane: { onDestroy: "reset" },
            all,
            ...way.start,
        },
        async play(scene) {
            const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local", ...way.app });
            const claimUid = () => scene.sim.cluster.store.get(RESOURCES.claims, "data-db-0", "default")?.metadata.uid;
            const uid = claimUid();
            const errors = await way.leave(scene);
            assert.match(errors, outcome === "refused" ? /data-db-0.* exists only on Node w1/ : /^$/);
            if (outcome === "given up") {
                assert.match(scene.warnings, /strands data.*\s+.*data-db-0/);
                return;
            }
            await scene.wait(90);
            assert.deepEqual([db.serving, db.claims.contents.staleReads, claimUid()], [1, [], uid]);
            assert.equal(db.nodes.includes("w1"), outcome !== "moved");
            if (outcome === "refused") assert.deepEqual([db.minServing, scene.erased.includes("w1")], [1, false]);
        },
    };
}

describeScenes(
    "a node with a local volume leaves",
    __filename,
    Object.entries(WAYS).flatMap(([title, way]) => [true, false].map((hasRule) => toScene(title, way, hasRule))),
);
