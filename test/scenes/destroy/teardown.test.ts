/** Destroys that leave the cluster running. ways-to-leave.test.ts has the other ways in which a volume's node can go. */
import assert from "node:assert/strict";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { buildNodeUrn } from "../../../provider/model/program/owner";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const workersOnly: NonNullable<SceneProgram["declare"]> = (shared, hosts) => {
    const cluster = { controllers: Object.values(hosts("cp")), connection: shared.connection ?? {} };
    return Object.values(new MkeWorkerPool("pool", { ...shared, cluster, hosts: hosts("pool") }).nodes);
};

const protectedCluster: NonNullable<SceneProgram["declare"]> = (shared, hosts) => {
    const args = { ...shared, role: "controller", onDestroy: "reset", hosts: hosts("cp") } as const;
    const plane = new MkeControlPlane("cp", args, { protect: true });
    const pool = new MkeWorkerPool("pool", { ...shared, cluster: plane.cluster, hosts: hosts("pool") });
    return [...Object.values(plane.nodes), ...Object.values(pool.nodes)];
};

const all = { drain: { timeout: 60 } } as const;
const WHOLE = { cp: "c1", role: "controller", pools: { pool: "w1 w2" }, plane: { onDestroy: "reset" }, all } as const;
const WORKERS = { ...WHOLE, declare: workersOnly };
const DB = { name: "db", kind: "StatefulSet", on: ["w2"], volume: "local" } as const;

function storeResource({ stack }: Scene, name: string, protect: boolean, dependsOnCluster: boolean): void {
    const controller = buildNodeUrn(String(stack.state.get("cp-n1")?.outs["owner"]), "controller");
    const urn = `urn:pulumi:prod::infra::acme:index:Thing::${name}`;
    stack.otherResources.push({ urn, custom: true, protect, dependencies: dependsOnCluster ? [controller] : [] });
}

function sparingTheDatabase(flag: string, reason: RegExp, more: object = {}): SceneCase {
    return {
        title: `${flag} ${JSON.stringify(more)} erases no worker of a database that it spares`,
        start: WHOLE,
        async play(scene) {
            const db = scene.apps.add(DB);
            storeResource(scene, "db", flag === "--exclude-protected", true);
            const errors = await scene.destroy({ excludes: ["cp-n1"], flags: [flag], ...more });
            assert.match(errors, /exists only on Node w2/);
            assert.match(errors, reason);
            assert.deepEqual([scene.erased.includes("w2"), db.minServing], [false, 1]);
        },
    };
}

describeScenes("a destroy", __filename, [
    sparingTheDatabase("--exclude-protected", /db has `protect`/),
    sparingTheDatabase("--exclude-protected", /db has `protect`/, { hidesArguments: true }),
    sparingTheDatabase("--exclude-protected", /does not show what `--exclude-protected`/, { failsExport: true }),
    sparingTheDatabase("--exclude=**::db", /`--exclude` spares db/),
    sparingTheDatabase("--exclude=**::cp-n1", /`--exclude` spares cp-n1/),
    {
        title: "ends the cluster if it spares only what does not depend on it",
        start: WHOLE,
        async play(scene) {
            scene.apps.add(DB);
            storeResource(scene, "bucket", true, false);
            assert.equal(await scene.destroy({ flags: ["--exclude-protected", "-r=true"] }), "");
            assert.deepEqual(scene.erased.toSorted(), ["c1", "w1", "w2"]);
        },
    },
    {
        title: "erases no volume if only the state shows that the controller is retained",
        start: WHOLE,
        async play(scene) {
            scene.apps.add(DB);
            scene.stack.storedOptions.set("cp-n1", { retainOnDelete: true });
            assert.match(
                await scene.destroy({ excludes: ["cp-n1"], flags: [] }),
                /c1 has `protect` or `retainOnDelete`/,
            );
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "erases no volume if a controller without a Node is not in the state",
        start: { ...WHOLE, cp: "c1 c2" },
        async play(scene) {
            scene.apps.add(DB);
            scene.stack.state.delete("cp-n2");
            assert.match(await scene.destroy(), /the controller 10\.93\.0\.12 is not in the state/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "ends the cluster after `pulumi state unprotect`",
        start: { ...WHOLE, declare: protectedCluster },
        async play(scene) {
            scene.apps.add(DB);
            scene.stack.storedOptions.set("cp-n1", { protect: false });
            assert.equal(await scene.destroy(), "");
            assert.deepEqual(scene.erased.toSorted(), ["c1", "w1", "w2"]);
        },
    },
    {
        title: "of a stack's workers is not stopped by the volume of a retained worker",
        start: WORKERS,
        async play(scene) {
            scene.apps.add(DB);
            scene.stack.storedOptions.set("pool-n2", { retainOnDelete: true });
            assert.equal(await scene.destroy({ excludes: ["pool-n2"], flags: [] }), "");
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "whose arguments cannot be read keeps a volume until the advised permission gives it up",
        start: WHOLE,
        async play(scene) {
            scene.apps.add(DB);
            const errors = await scene.destroy({ hidesArguments: true });
            assert.match(errors, /exists only on Node w2[^]*arguments of the Pulumi CLI cannot be read/);
            assert.ok(!scene.erased.includes("w2"));
            const accepted = /PULUMI_MKE_ACCEPT_DEGRADED=(\S+)/.exec(errors)?.[1] ?? "";
            const env = { PULUMI_MKE_ACCEPT_DEGRADED: accepted };
            assert.equal(await scene.destroy({ hidesArguments: true, env }), "");
            assert.deepEqual(scene.erased.toSorted(), ["c1", "w1", "w2"]);
        },
    },
    {
        title: "whose arguments cannot be read ends a cluster without local volumes",
        start: { ...WHOLE, cp: "c1 c2 c3", role: "controller+worker" },
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1", "w2"], readiness: "probe", budget: { minAvailable: 1 } });
            for (const name of ["c1", "c2"]) scene.apps.label(name, { "topology.kubernetes.io/zone": "a" });
            scene.apps.add({ name: "queue", kind: "StatefulSet", on: ["c1"], volume: "zonal" });
            assert.equal(await scene.destroy({ hidesArguments: true }), "");
            assert.deepEqual(scene.erased.toSorted(), ["c1", "c2", "c3", "w1", "w2"]);
        },
    },
    {
        title: "of a stack's workers is not stopped by lack of room",
        start: WORKERS,
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1", "w2"], readiness: "probe", budget: { minAvailable: 1 } });
            for (const name of ["w1", "w2"]) scene.apps.label(name, { "topology.kubernetes.io/zone": "a" });
            scene.apps.add({ name: "queue", kind: "StatefulSet", on: ["w1", "w2"], volume: "zonal" });
            assert.equal(await scene.destroy({ flags: ["--exclude-protected"], parallel: 1 }), "");
            assert.deepEqual(scene.erased.toSorted(), ["w1", "w2"]);
        },
    },
    {
        title: "of one worker is stopped by lack of room",
        start: WORKERS,
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1", "w2"], cpu: 1.5 });
            assert.match(await scene.destroy({ targets: ["pool-n1"] }), /too little free cpu/);
        },
    },
    {
        title: "of a stack's workers does not recreate a volume on a worker that leaves too",
        start: { ...WORKERS, all: { drain: { ...all.drain, rules: [{ volumes: "recreate", synced: "ready" }] } } },
        async play(scene) {
            scene.apps.add({ ...DB, on: ["w1", "w2"], readiness: "probe" });
            const errors = await scene.destroy({ parallel: 1, env: { PULUMI_MKE_ACCEPT_DEGRADED: "w2" } });
            assert.match(errors, /only on Node w1, and cannot be recreated: no suitable Node[^]*DEGRADED=w2,w1 </);
            assert.doesNotMatch(errors, /volumes: "(move|recreate)"/);
            assert.deepEqual(scene.erased, []);
            assert.equal(await scene.destroy({ env: { PULUMI_MKE_ACCEPT_DEGRADED: "w2,w1" } }), "");
        },
    },
    ...[[], [{ volumes: "move" } as const]].map((rules): SceneCase => ({
        title: `of a stack's workers stops before the first erasure for a volume with ${rules.length} rules`,
        start: { ...WORKERS, all: { drain: { ...all.drain, rules } } },
        async play(scene) {
            scene.apps.add(DB);
            const errors = await scene.destroy({ parallel: 1 });
            assert.match(errors, /stops before it erases w1, because .*\s+.*data-db-0[^]*ACCEPT_DEGRADED=w2 </);
            assert.match(errors, /a node that (stays|this run does not remove)/);
            assert.deepEqual([scene.erased, scene.usable], [[], ["w1", "w2"]]);
            assert.equal(await scene.destroy({ env: { PULUMI_MKE_ACCEPT_DEGRADED: "w2" } }), "");
        },
    })),
]);
