import assert from "node:assert/strict";
import { dynamic } from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { type DrainRule, MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import type { Simulation } from "../../world/sim";
import { describeEngine } from "../e2e/scene";
import { THE_END } from "../e2e/ends";

/** The database's pod could not start during a flap. removal/brief-outages.test.ts has the flaps during a removal. */
const STEADY = { flapNewNodes: false };

class Database extends dynamic.Resource {}

function program(sim: Simulation, workers: readonly string[], rules: DrainRule[] = [], hasDatabase = false): PulumiFn {
    return () => {
        const inputs = (names: readonly string[]) => ({
            hosts: Object.fromEntries(names.map((name) => [name, sim.getHost(name).address])),
            connection: sim.connectionArgs("c1"),
            preflight: { os: false, minDiskMiB: false } as const,
        });
        const { cluster, kubeconfig } = new MkeControlPlane("cp", {
            ...inputs(["c1"]),
            onDestroy: "reset",
        });
        new MkeWorkerPool("pool", { ...inputs(workers), cluster, drain: { rules } });
        if (hasDatabase)
            new Database({ create: () => Promise.resolve({ id: "db" }) }, "db", { kubeconfig }, { protect: true });
        return Promise.resolve();
    };
}

describeEngine(
    "a worker with a local volume, under the Pulumi CLI",
    (start) => {
        it("is protected from targeted runs, and does not hold up a destroy with --parallel 1", async () => {
            const { sim, engine } = await start(["w1", "w2"], STEADY);
            await engine.up(program(sim, ["w1", "w2"]));
            const db = sim.cluster.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            const target = [await engine.urnOf("pool-w1")];
            const refusal = /exists only on Node w1[^]*the cluster may stay: `--target`/;
            await assert.rejects(engine.destroy({ target }), refusal);
            await assert.rejects(engine.up(program(sim, ["w2"]), { target }), /exists only on Node w1/);

            await engine.up(program(sim, ["w1", "w2"], [{ volumes: "move" }]));
            await engine.destroy({ target });
            assert.deepEqual([db.nodes, db.serving, db.claims.contents.staleReads], [["w2"], 1, []]);
            assert.match(engine.output.join(""), /Diagnostics:[^]*moved claim default\/data-db-0 .* to w2/);

            sim.assertInvariants();
            await engine.destroy({ parallel: 1 });
            assert.deepEqual(
                sim.hosts.filter(({ units }) => units.installed).map(({ name }) => name),
                [],
            );
        });
    },
    THE_END,
);

describeEngine("a database that depends on the control plane, under the Pulumi CLI", (start) => {
    it("keeps its worker in a destroy that excludes it", async () => {
        const { sim, engine } = await start(["w1"], STEADY);
        await engine.up(program(sim, ["w1"], [], true));
        const db = sim.cluster.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
        await assert.rejects(engine.destroy({ excludeProtected: true }), /only on Node w1[^]*db has `protect`/);
        await assert.rejects(
            engine.destroy({ exclude: [await engine.urnOf("db")] }),
            /only on Node w1[^]*`--exclude` spares db/,
        );
        assert.equal(db.minServing, 1);
    });
});

describeEngine("a NotReady worker with a local volume", (start) => {
    it("gets the rule that would save its volume from the preview", async () => {
        const { sim, engine } = await start(["w1", "w2"], STEADY);
        await engine.up(program(sim, ["w1", "w2"]));
        sim.cluster.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
        sim.getHost("w1").stopService();
        sim.advance(90);
        await assert.rejects(
            engine.preview(program(sim, ["w2"])),
            /exists only on Node w1[^]*selector: "app=db", volumes: "move"/,
        );
        await engine.preview(program(sim, ["w2"], [{ volumes: "move" }]));
        assert.match(engine.output.join(""), /data-db-0 would be moved/);
    });
});

describeEngine("a cluster that nothing permits to end, under the Pulumi CLI", (start) => {
    it("loses no node to a destroy or an empty program, even with --parallel 1", async () => {
        const { sim, engine, program: plainNodes } = await start(["c2", "w1", "w2"], STEADY);
        await engine.up(plainNodes(["c1", "c2"], ["w1", "w2"]));
        await assert.rejects(engine.destroy({ parallel: 1 }), /nothing permits that/);
        await assert.rejects(engine.up(plainNodes([]), { parallel: 1 }), /nothing permits that[^]*Put the nodes back/);
        assert.deepEqual(
            [sim.memberNames(), await engine.resourceNames("WorkerNode")],
            [
                ["c1", "c2"],
                ["w1", "w2"],
            ],
        );
    });
});
