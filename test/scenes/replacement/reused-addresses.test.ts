// @sampled
import assert from "node:assert/strict";
import { MACHINE_ANNOTATION } from "../../../provider/model/membership/node-identity";
import type { Scene } from "../../world/engine/scene";
import { RESOURCES } from "../../world/sim";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const all = { onUnreachable: "remove-from-cluster" } as const;
const start = { cp: "c1 c2 c3", balancer: "spread", all, token: {} } as const;

/** Terminates a machine, and gives its address to a blank one. */
async function reuseAddress(scene: Scene, name: string, hostName: string): Promise<void> {
    const host = scene.sim.getHost(name);
    host.powerOff();
    await scene.wait(120);
    host.replaceWithBlankMachine();
    host.hostName = hostName;
}

async function launchAt(scene: Scene, name: string, hostName: string): Promise<void> {
    await reuseAddress(scene, name, hostName);
    scene.sim.startJoin(name, "worker", "c1");
    await scene.wait(60);
}

function assertUntouched(scene: Scene, name: string): void {
    assert.ok(scene.usable.includes(name));
    assert.doesNotMatch(JSON.stringify(scene.node(name)?.spec), /pulumi-mke/);
    assert.deepEqual(scene.erased, []);
}

const DEAD_CONTROLLERS = [
    { role: "controller+worker", hostName: "c3", cp: "c1 c2 c4", isRecorded: false },
    { role: "controller+worker", hostName: "c3", cp: "c1 c2 - c4", isRecorded: true },
    { role: "controller+worker", hostName: "i1", cp: "c1 c2 - c4", isRecorded: false },
    { role: "controller", hostName: "c3", cp: "c1 c2 - c4", isRecorded: false },
] as const;

/** The dead node's address passes to the new machine of another resource. */
const PASSED_ADDRESSES = [
    { dead: "c3", heir: "another controller", cp: "c3 c2 c4", pool: "w1" },
    { dead: "c3", heir: "a worker", cp: "c1 c2 c4", pool: "c3" },
    { dead: "w1", heir: "a controller", cp: "c1 w1 c3", pool: "w2" },
];
const withWorker = { cp: "c1 c2 c3", role: "controller", pools: { pool: "w1" } } as const;

describeScenes("reused addresses", __filename, [
    ...PASSED_ADDRESSES.map(({ dead, heir, cp, pool }) => ({
        title: `one run replaces the dead ${dead}, whose address has passed to ${heir}`,
        start: { ...withWorker, all },
        async play(scene: Scene) {
            await reuseAddress(scene, dead, dead);
            assert.equal(await scene.preview({ cp, pools: { pool } }), "");
            await scene.up({ cp, pools: { pool } });
            assert.deepEqual(scene.sim.memberNames().sort(), cp.split(" ").sort());
            assert.deepEqual(scene.usable, [pool]);
            assert.ok(!scene.erased.includes(dead));
            assert.doesNotMatch(scene.warnings, /ERASED/);
        },
    })),
    {
        title: "a dead worker whose address has passed to a controller is removed only with permission",
        start: withWorker,
        async play(scene: Scene) {
            await reuseAddress(scene, "w1", "w1");
            const edit = { cp: "c1 w1 c3", pools: { pool: "w2" } };
            const errors = await scene.tryUp(edit);
            assert.match(errors, /still belongs to the node w1, which is down/);
            assert.notEqual(scene.node("w1"), undefined);
            await scene.up(edit, advisedOverride(errors));
            assert.deepEqual(scene.sim.memberNames().sort(), ["c1", "c3", "w1"]);
        },
    },
    {
        title: "a new worker at a dead one's address joins, and its warning predicts a refusal only for the same machine",
        start: { ...withWorker, cp: "c1" },
        async play(scene: Scene) {
            await reuseAddress(scene, "w1", "i1");
            await scene.up({ pools: { pool: "- w1" } });
            assert.match(scene.warnings, /is refused if it is still the same machine/);
        },
    },
    ...DEAD_CONTROLLERS.map(({ role, hostName, cp, isRecorded }) => ({
        title: `the hosts "${cp}" replace a dead ${role} whose address the instance ${hostName} has`,
        start: { ...start, role },
        async play(scene: Scene) {
            if (!isRecorded && role !== "controller")
                scene.sim.cluster.store.update(RESOURCES.nodes, "c3", ({ metadata }) =>
                    Reflect.deleteProperty(metadata.annotations ?? {}, MACHINE_ANNOTATION),
                );
            await launchAt(scene, "c3", hostName);
            assert.equal(await scene.preview({ cp }), "");
            await scene.up({ cp });
            assert.deepEqual(scene.sim.memberNames(), ["c1", "c2", "c4"]);
            assertUntouched(scene, hostName);
        },
    })),
    ...["w1", "i1"].map((hostName) => ({
        title: `a dead worker is replaced without touching the instance ${hostName} at its address`,
        start: { ...start, cp: "c1", pools: { pool: "w1" } },
        async play(scene: Scene) {
            await launchAt(scene, "w1", hostName);
            assert.equal(await scene.preview({ pools: { pool: "w2" } }), "");
            await scene.up({ pools: { pool: "w2" } });
            assertUntouched(scene, hostName);
            assert.equal(scene.log.join().includes("another machine has inherited it"), hostName === "w1");
        },
    })),
    ...["", "-new"].map((suffix) => ({
        title: `c2${suffix} and w1${suffix} join and leave at the addresses of the terminated instances c2 and w1`,
        start: { ...start, cp: "c1", role: "controller+worker" as const },
        async play(scene: Scene) {
            for (const name of ["c2", "w1"]) {
                scene.sim.addJoinedNode(name, "worker");
                await reuseAddress(scene, name, name + suffix);
            }
            const grown = { cp: "c1 c2 c3", pools: { pool: "w1" } };
            assert.equal(await scene.preview(grown), "");
            await scene.up(grown);
            await scene.up({ cp: "c1 - c3" });
            assert.deepEqual([...scene.erased].sort(), ["c2", "w1"]);
        },
    })),
]);
