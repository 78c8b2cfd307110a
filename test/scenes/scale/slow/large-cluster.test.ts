/** Above 100 Nodes, the provider watches the Nodes and reads only some heartbeats. Its decisions must stay the same. */
import assert from "node:assert/strict";
import { addNeighbours } from "../../../world/bench/removal-cases";
import { isEviction, isReset, type Scene } from "../../../world/engine/scene";
import { RESOURCES } from "../../../world/sim";
import { CLOUDNATIVE_PG } from "../../../world/sim/apps/custom-resources";
import { takeNodeListings } from "../../../world/sim/servers/api-objects";
import { isRestart } from "../../../world/support/upgrade";
import { describeScenes } from "../../../world/engine/describe-scenes";

const start = { cp: "c1 c2 c3", pools: { pool: "w1 w2 w3" }, args: { pool: { maxUnavailable: 1 } } };
const RESTART = { args: { pool: { restartTriggers: [1], maxUnavailable: 1 } } };

/** Adds Ready Nodes that the stack does not own, and that take no pods. */
function addOtherNodes({ sim }: Scene): void {
    for (let index = 0; index < 120; index += 1)
        sim.cluster.store.create(RESOURCES.nodes, {
            metadata: { name: `other-${index}` },
            spec: { taints: [{ key: "dedicated", effect: "NoSchedule" }] },
            status: { conditions: [{ type: "Ready", status: "True" }] },
        });
    takeNodeListings(sim.cluster);
}

const restarted = ({ sim }: Scene): string[] => sim.events.filter(isRestart).map(({ host = "" }) => host);

describeScenes("a cluster with more than 100 Nodes", __filename, [
    {
        title: "has its Nodes listed once for a rolling restart, and its heartbeats never",
        start,
        async play(scene) {
            addOtherNodes(scene);
            const urls: string[] = [];
            scene.sim.api.onResponse = ({ url }) => urls.push(url);
            await scene.up(RESTART);
            assert.deepEqual(restarted(scene).sort(), ["w1", "w2", "w3"]);
            assert.equal(takeNodeListings(scene.sim.cluster), 1);
            assert.deepEqual(
                urls.filter((url) => url.includes("kube-node-lease/leases?")),
                [],
            );
        },
    },
    {
        title: "restarts no further worker after another has failed in the middle of the rollout",
        start,
        async play(scene) {
            addOtherNodes(scene);
            scene.once(isRestart, ({ host }) => {
                const victim = host === "w3" ? "w1" : "w3";
                scene.sim.getHost(victim).powerOff();
                scene.sim.cluster.store.update(RESOURCES.nodes, victim, (node) => {
                    node.status = { ...node.status, conditions: [{ type: "Ready", status: "Unknown" }] };
                });
            });
            assert.notEqual(await scene.tryUp(RESTART), "");
            assert.equal(restarted(scene).length, 1);
        },
    },
    {
        title: "drains an unreachable worker whose kubelet is alive before removing it, but not a dead one",
        start: { ...start, all: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            addOtherNodes(scene);
            const evictions = (): number => scene.sim.events.filter(isEviction).length;
            scene.apps.add({ name: "web", on: ["w1", "w2", "w3"] });
            scene.sim.getHost("w3").powerOff();
            await scene.wait(70);
            await scene.up({ pools: { pool: "w1 w2" } });
            assert.deepEqual([scene.node("w3"), evictions()], [undefined, 0]);
            scene.sim.getHost("w2").addFirewallRule({ port: 22 });
            await scene.up({ pools: { pool: "w1" } });
            assert.equal(scene.node("w2"), undefined);
            assert.ok(evictions() > 0);
        },
    },
    {
        title: "keeps a worker until an operator in a large namespace has replaced its pod",
        start,
        async play(scene) {
            addNeighbours(scene, 210);
            const options = { name: "db", namespace: "prod", on: ["w2", "w3"], volume: "network" } as const;
            const db = scene.apps.add({ ...CLOUDNATIVE_PG, ...options });
            db.isStuck = true;
            const change = { pools: { pool: "w1 w2" }, all: { drain: { timeout: 20 } } };
            assert.match(await scene.tryUp(change), /Cluster prod\/db has 1 of 2 Ready pods/);
            assert.deepEqual(scene.erased, []);
            db.isStuck = false;
            await scene.wait(60);
            await scene.up(change);
            assert.deepEqual([scene.erased, db.serving], [["w3"], 2]);
        },
    },
    {
        title: "has all controllers and workers replaced in one run, although the helper controller changes",
        start,
        async play(scene) {
            addOtherNodes(scene);
            const app = scene.apps.add({ name: "web", on: ["w1", "w2"] });
            await scene.up({ cp: "c4 c5 c6", pools: { pool: "w4 w5 w6" } });
            assert.equal(scene.sim.events.filter(isReset).length, 6);
            assert.deepEqual(scene.sim.memberNames().sort(), ["c4", "c5", "c6"]);
            assert.ok(app.minServing >= 1);
        },
    },
    {
        title: "replaces a worker that has just died by a machine with the same host name",
        start: { ...start, all: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            addOtherNodes(scene);
            scene.sim.addHost("twin", { address: "10.93.0.99", hostName: "w3" });
            scene.sim.getHost("w3").powerOff();
            await scene.wait(32);
            await scene.up({ pools: { pool: "w1 w2 twin" } });
            assert.ok(scene.usable.includes("w3"));
        },
    },
]);
