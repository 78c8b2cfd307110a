import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane, MkeWorkerPool, type MkeWorkerPoolArgs } from "pulumi-mke";
import { differences } from "../../world/engine/convergence";
import { ABC, asAdvised, Outage, PERMITTED } from "../e2e/outage";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, writesOn } from "../e2e/scene";

function pools({ sim }: EndToEndScene, all: Readonly<Record<string, MkeWorkerPoolArgs["hosts"]>>): PulumiFn {
    const connection = sim.connectionArgs("c1");
    return () => {
        const { cluster } = new MkeControlPlane("plane", { connection, hosts: [sim.getHost("c1").address] });
        for (const [name, hosts] of Object.entries(all)) new MkeWorkerPool(name, { connection, cluster, hosts });
        return Promise.resolve();
    };
}

describeEngine("advice that depends on Pulumi's order of steps @long", (start) => {
    it("renames a key, and moves a worker to another pool, with the alias that the error prints", async () => {
        const scene = await start(["w1"], { flapNewNodes: false });
        const { sim, engine } = scene;
        sim.addJoinedNode("w1", "worker");
        const host = sim.getHost("w1").address;
        await engine.up(pools(scene, { blue: { a: host } }));

        for (const pool of ["blue", "green"]) {
            const error = await engine
                .up(pools(scene, { blue: {}, [pool]: { b: host } }))
                .then(() => "no error", String);
            const printed = /^ +aliases: (\[.*\])$/m.exec(error)?.[1] ?? assert.fail(error);
            const opts = { aliases: JSON.parse(printed) as string[] };
            await engine.up(pools(scene, { blue: {}, [pool]: { b: { host, opts } } }));
            assert.deepEqual(await engine.resourceNames("WorkerNode"), [`${pool}-b`]);
        }
        assert.deepEqual(differences(sim, ["c1", "w1"]), []);
        assert.deepEqual(new Set(writesOn(sim, "w1")), new Set(["w1: write-file"]), "only the marker is written");
    });

    it("promotes a worker in the two runs that the error describes", async () => {
        const outage = await Outage.start(start, { controllers: { a: "c1" }, workers: { a: "w1" } });
        const promoted = { controllers: { a: "c1", b: "w1" }, workers: {} };
        await outage.refuses(
            promoted,
            /First remove the host from the program in both roles.*\n *Then add it as a controller/,
        );
        await outage.reaches({ workers: {} });
        await outage.reaches(promoted);
    });

    for (const [edit, controllers] of [
        ["deleting", { a: "c1", b: "c2" }],
        ["replacing", { ...ABC, c: "c4" }],
    ] as const) {
        it(`adds a worker beside a dead controller after ${edit} the controller`, async () => {
            const outage = await Outage.start(start, { controllers: ABC, workers: {}, ...PERMITTED });
            await outage.powerOff("c3");
            const workers = { a: "w1" };
            const error = await outage.refuses({ workers }, /address of a new machine, or delete it from the program/, {
                refresh: true,
            });
            await asAdvised(error, async () => {
                await outage.reaches({ controllers, workers });
            });
        });
    }

    it("joins a worker beside a broken one that the same run deletes", async () => {
        const outage = await Outage.start(start, { controllers: { a: "c1" }, workers: { x: "w1" }, plain: true });
        outage.scene.sim.getHost("w1").stopService();
        await outage.scene.sim.runFor(300);
        await outage.refuses({ workers: { x: "w1", y: "w2" } }, /Node w1 is NotReady/);
        await outage.reaches({ workers: { y: "w2" } });
    });
});
