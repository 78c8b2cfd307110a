import assert from "node:assert/strict";
import type { CustomResourceOptions } from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeWorkerNode } from "pulumi-mke";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

describeEngine("docs/changing-nodes.md#resource-options", (start) => {
    it("is right about ignoreChanges, replaceOnChanges, and replacements that only Pulumi wants @long", async () => {
        const scene = await start(["w1"]);
        const { sim, engine } = scene;
        sim.addJoinedNode("w1", "worker");
        await engine.up(worker(scene, "a"));
        const { daemon } = sim.getHost("w1").units;

        const ignored = await engine.up(worker(scene, "b", { ignoreChanges: ["labels"] }));
        assert.deepEqual(ignored.changes, { same: 2 });
        const changed = await engine.up(worker(scene, "b", { replaceOnChanges: ["labels"] }));
        assert.deepEqual(changed.changes, { same: 1, update: 1 });

        const replace = [await engine.urnOf("w1")];
        await engine.up(worker(scene, "b"), { replace });
        assert.equal(sim.getHost("w1").units.daemon, daemon);
        await engine.up(worker(scene, "b", { deleteBeforeReplace: true }), { replace });
        assert.notEqual(sim.getHost("w1").units.daemon, daemon);
        assert.equal((await engine.outputsOf("w1"))["origin"], "joined");
    });
});

function worker({ sim }: EndToEndScene, zone: string, options: CustomResourceOptions = {}): PulumiFn {
    const { address } = sim.getHost("w1");
    const connection = sim.connectionArgs("w1");
    const cluster = { controllers: [{ host: sim.getHost("c1").address, connection: sim.connectionArgs("c1") }] };
    const preflight = { os: false, minDiskMiB: false } as const;
    return () => {
        new MkeWorkerNode("w1", { host: address, connection, cluster, preflight, labels: { zone } }, options);
        return Promise.resolve();
    };
}
