// @sampled
import assert from "node:assert/strict";
import { type AppOptions, CLOUDNATIVE_PG, RESOURCES, VIRTUAL_MACHINE, ZONE } from "../../world/sim";
import { BALANCER_HOOKS, isCordon, ran, type Scene } from "../../world/engine/scene";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2 w3" }, all: { drain: { timeout: 100 } } } as const;
const UNPROTECTED = { ...start, all: { drain: { timeout: 100, protection: "none" } } } as const;
const REPLACED = { pools: { pool: "w4 w5 w6" } };
const SHRUNK = { pools: { pool: "w1 w2" } };
const BOTH_POOLS = { pools: { pool: "w1 w2 w3", green: "w4 w5 w6" } };
const GREEN = { pools: { green: "w4 w5 w6" } };
const REBOOT = { args: { pool: { maintenance: { id: "1", reboot: "always" as const } } } };
const OLD = ["w1", "w2", "w3"];
const NEW = ["w4", "w5", "w6"];
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: OLD, antiAffinity: true, volume: "local" };
const STUCK: AppOptions = { ...CLOUDNATIVE_PG, name: "pg", on: OLD, volume: "network" };
const BARE_METAL = { "node.kubernetes.io/instance-type": "m5.metal" };
const NO_POD = /pg has 2 of 3 .*no new pod/;

function addStuckDatabase(scene: Scene) {
    const pg = scene.apps.add(STUCK);
    pg.isStuck = true;
    return pg;
}

function rebooted({ sim }: Scene): string[] {
    return sim.events.flatMap(({ detail, host = "" }) => (detail === "reboot" ? host : [])).sort();
}

describeScenes("drain.protection", __filename, [
    {
        title: "keeps local volumes in a two-run replacement, until the advised override",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            await scene.up(BOTH_POOLS);
            const error = await scene.tryUp(GREEN);
            assert.match(error, /exists only on Node w\d[^]*add .* of every worker that remains/);
            assert.deepEqual([scene.erased, db.minServing, scene.sim.events.filter(isCordon)], [[], 3, []]);
            await scene.up(GREEN, advisedOverride(error));
            assert.deepEqual(scene.erased.sort(), OLD);
        },
    },
    {
        title: 'protects a dropped pool that has stored "none", unless the remaining pools waive protection too',
        start: UNPROTECTED,
        async play(scene) {
            scene.apps.add(DB);
            await scene.up(BOTH_POOLS);
            assert.match(await scene.tryUp({ ...GREEN, args: { green: start.all } }), /exists only on Node/);
            assert.deepEqual(scene.erased, []);
            await scene.up(GREEN);
            assert.deepEqual(scene.erased.sort(), OLD);
        },
    },
    {
        title: "stays with a dropped pool if the remaining pools waive protection",
        start,
        async play(scene) {
            scene.apps.add(DB);
            assert.match(await scene.tryUp({ ...GREEN, all: { drain: { protection: "none" } } }), /exists only on/);
        },
    },
    {
        title: 'stops a shrink whose evicted pods do not start, and "none" permits it',
        start,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w3", "w3"] });
            for (const name of ["w1", "w2"]) scene.sim.getHost(name).missingImages.add("web");
            assert.match(await scene.tryUp(SHRUNK), /Deployment default\/web has 1 of 2/);
            assert.deepEqual([scene.erased, web.minServing], [[], 1]);
            await scene.up({ ...SHRUNK, all: { drain: { timeout: 20, protection: "none" } } });
            assert.deepEqual(scene.erased, ["w3"]);
        },
    },
    {
        title: "keeps a pod that its budget holds, and a pod without an owner",
        start,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: OLD, budget: { minAvailable: 3 } });
            assert.match(await scene.tryUp(SHRUNK), /The node stays, because it still runs default\/web-/);
            web.delete();
            scene.sim.cluster.store.create(RESOURCES.pods, {
                metadata: { name: "debug", namespace: "default" },
                spec: { nodeName: "w3" },
                status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
            });
            assert.match(await scene.tryUp(SHRUNK), /pod default\/debug has no owner/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "only warns about replicas that outnumber the remaining Nodes, while their budget holds",
        start,
        async play(scene) {
            scene.apps.add({ name: "web", on: OLD, antiAffinity: true, budget: { minAvailable: 2 } });
            await scene.up(SHRUNK);
            assert.match(scene.warnings, /Deployment default\/web has 2 of 3 Ready pods\s.*anti-affinity/);
            assert.match(await scene.tryUp({ pools: { pool: "w1" } }), /disruption budget/);
        },
    },
    {
        title: "stops a replacement by fewer Nodes than the anti-affine replicas need",
        start,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: OLD, antiAffinity: true });
            assert.match(await scene.tryUp({ pools: { green: "w4 w5" } }), /web has 2 of 3/);
            await scene.wait(30);
            assert.equal(web.serving, 3);
        },
    },
    {
        title: "awaits a single replica that is restarting when its node's turn comes",
        start,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w1"], startSeconds: 60, nodeSelector: { web: "true" } });
            for (const name of ["w1", "w4"]) scene.apps.label(name, { web: "true" });
            scene.sim.getHost("w4").missingImages.add("web");
            scene.sim.world.runAtomically(() => web.pods[0]?.terminate());
            assert.match(await scene.tryUp({ pools: { pool: "w4 w2 w3" } }), /web has 0 of 1/);
        },
    },
    {
        title: "keeps the last Ready replica while its sibling fails on the node that would take over",
        start,
        async play(scene) {
            for (const name of ["w1", "w2"]) scene.sim.getHost(name).missingImages.add("web");
            const web = scene.apps.add({ name: "web", on: ["w3", "w1"] });
            assert.match(
                await scene.tryUp(SHRUNK),
                /web has its last Ready pod here, and .* is not Ready on w1: Image/,
            );
            assert.equal(web.minServing, 1);
        },
    },
    {
        title: "keeps a stuck operator's other pods after the user has accepted the loss of one node",
        start,
        async play(scene) {
            const pg = addStuckDatabase(scene);
            const error = await scene.tryUp(REPLACED, advisedOverride(await scene.tryUp(REPLACED)));
            assert.match(error, /since an earlier drain/);
            assert.deepEqual([scene.erased.length, pg.serving], [1, 2]);
        },
    },
    ...(
        [
            ["a replacement", start, REPLACED, NO_POD],
            ["a reboot", start, REBOOT, NO_POD],
            ['a reboot under "none"', UNPROTECTED, REBOOT, /since an earlier drain, and would lose pg-\d too/],
        ] as const
    ).map(([what, program, change, refusal]) => ({
        title: `stops ${what} before a stuck operator's second pod, also hours later, until the operator works`,
        start: program,
        async play(scene: Scene) {
            const pg = addStuckDatabase(scene);
            assert.match(await scene.tryUp(change), refusal);
            await scene.wait(4000);
            assert.match(await scene.tryUp(change), refusal);
            assert.deepEqual([scene.erased, pg.serving], [[], 2]);
            pg.isStuck = false;
            await scene.wait(60);
            await scene.up(change);
            const leases = scene.sim.cluster.store.list(RESOURCES.leases).map(({ metadata }) => metadata.name);
            assert.deepEqual([pg.serving, leases.filter((name) => name.startsWith("pulumi-mke.workloads"))], [3, []]);
        },
    })),
    {
        title: '"none" lets a reboot pass an operator that creates no pod, and a last replica that fits no other Node',
        start: UNPROTECTED,
        async play(scene) {
            scene.apps.add({ ...STUCK, on: ["w1"] }).isStuck = true;
            scene.apps.label("w2", BARE_METAL);
            const web = scene.apps.add({ name: "web", on: ["w2", "w2"], nodeSelector: BARE_METAL });
            await scene.up(REBOOT);
            assert.match(scene.warnings, /pg has 0 of 1 .*no new pod/);
            assert.deepEqual([rebooted(scene), scene.usable, web.minServing, web.serving], [OLD, OLD, 0, 2]);
        },
    },
    {
        title: '"none" fails a reboot whose drain times out, but lets a removal continue',
        start: UNPROTECTED,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: OLD, graceSeconds: 3600, shutdownSeconds: 3600 });
            assert.match(await scene.tryUp(REBOOT), /draining on w1: gave up waiting.*\s+.*default\/web-/);
            assert.deepEqual([rebooted(scene), scene.usable, web.minServing], [[], OLD, 2]);
            await scene.up(SHRUNK);
            assert.match(scene.warnings, /removing the node anyway/);
        },
    },
    {
        title: "awaits virtual machines, whose owner is recreated with each pod",
        start,
        async play(scene) {
            for (const name of OLD) scene.apps.label(name, BARE_METAL);
            const machines = OLD.map((node) =>
                scene.apps.add({
                    ...VIRTUAL_MACHINE,
                    name: `vm-${node}`,
                    on: [node],
                    cpu: 1.5,
                    nodeSelector: BARE_METAL,
                }),
            );
            assert.match(await scene.tryUp(REPLACED), /VirtualMachine default\/vm-w\d has 0 of 1/);
            await scene.wait(200);
            assert.deepEqual([scene.erased, machines.map(({ serving }) => serving)], [[], [1, 1, 1]]);
        },
    },
    ...(["localByName", "localCsi"] as const).map((volume) => ({
        title: `keeps an unused volume of the kind ${volume}`,
        start,
        async play(scene: Scene) {
            scene.apps.add({ ...DB, on: ["w1"], volume }).scale(0);
            await scene.wait(30);
            assert.match(await scene.tryUp(REPLACED), /\(claim default\/data-db-0\) exists only on Node w1/);
            assert.ok(!scene.erased.includes("w1"));
        },
    })),
    {
        title: "keeps the Node in a delete-first replacement if its deletion would delete volumes",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, volume: "topolvm" });
            const volumeNames = () =>
                scene.sim.cluster.store.list(RESOURCES.volumes).map(({ metadata }) => metadata.name);
            const before = volumeNames();
            const change = { args: { pool: { dataDir: "/srv/k0s" } } };
            scene.once(({ detail }) => detail === "reset", scene.kill);
            await scene.tryUp(change);
            await scene.up(change);
            assert.deepEqual([volumeNames(), db.serving, db.minServing, scene.usable], [before, 3, 2, OLD]);
        },
    },
    {
        title: "stops a shrink while a DaemonSet fails on all nodes that would take over",
        start,
        async play(scene) {
            scene.apps.add({ name: "agent", kind: "DaemonSet" });
            for (const name of NEW) scene.sim.getHost(name).missingImages.add("agent");
            await scene.up(BOTH_POOLS);
            assert.match(await scene.tryUp(GREEN), /DaemonSet default\/agent works here, but not on w4, w5, w6.*Image/);
            assert.deepEqual(scene.erased, []);
            scene.sim.getHost("w5").missingImages.clear();
            await scene.wait(30);
            await scene.up(GREEN);
        },
    },
    {
        title: "asks again after hooks.beforeStop, and keeps a node whose workload has failed meanwhile",
        start: { ...start, args: { pool: { hooks: BALANCER_HOOKS } } },
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w1"] });
            scene.once(ran("sleep 30"), () => {
                for (const host of scene.sim.hosts) host.missingImages.add("web");
                web.pods[0]?.terminate();
            });
            assert.match(await scene.tryUp({ pools: { pool: "w4 w2 w3" } }), /web has 0 of 1/);
            assert.deepEqual([scene.erased, scene.sim.getHost("w1").rejectedPorts], [[], []]);
        },
    },
    {
        title: "lets a dead node leave, and destroy finish",
        start: {
            ...start,
            all: { ...start.all, onUnreachable: "remove-from-cluster" },
            plane: { onDestroy: "reset" },
        },
        async play(scene) {
            for (const name of OLD) scene.apps.label(name, { [ZONE]: name });
            scene.apps.add({ ...DB, budget: { minAvailable: 3 } });
            scene.apps.add({ ...DB, name: "queue", volume: "zonal" });
            scene.sim.getHost("w3").powerOff();
            await scene.wait();
            await scene.up(SHRUNK);
            assert.equal(await scene.destroy(), "");
        },
    },
    {
        title: "gives the nodes behind a refusal one line each, without a runbook link",
        start,
        async play(scene) {
            scene.apps.add(DB);
            await scene.tryUp(REPLACED);
            const errors = scene.outcomes.flatMap(({ error }) => error?.message ?? []);
            assert.deepEqual(errors.map((message) => message.includes("\n")).sort(), [false, false, true]);
        },
    },
]);
