import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane } from "pulumi-mke";
import { K0S_VERSION } from "../../world/sim";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

function program({ sim }: EndToEndScene, name: string, bootstrap = true, plane = "cp", alias?: string): PulumiFn {
    return () => {
        const hosts = { a: sim.getHost(name).address };
        new MkeControlPlane(
            plane,
            {
                hosts,
                bootstrap,
                connection: sim.connectionArgs(name),
                k0s: { version: K0S_VERSION },
            },
            { aliases: alias === undefined ? [] : [{ name: alias }] },
        );
        return Promise.resolve();
    };
}

describeEngine("a bootstrap through the engine", (start) => {
    it("creates one cluster whatever is targeted or replaced @long", async () => {
        const scene = await start(["c2", "c3"], { isBlank: true });
        const { sim, engine } = scene;
        const [component, ticket, node] = ["**ControlPlane::cp", "**::cp-bootstrap", "**::cp-a"];
        assert.equal((await engine.preview(program(scene, "c1")))["create"], 4);
        await assert.rejects(engine.up(program(scene, "c1"), { target: [component, node] }), /cp-bootstrap/);
        await engine.up(program(scene, "c1"), { target: [component, ticket] });

        // The first host changes before the ticket is used.
        const refusal = await engine.up(program(scene, "c2")).then(() => "", String);
        const [, urn = assert.fail(refusal)] = /pulumi up --replace '([^']+)'/.exec(refusal) ?? [];
        assert.equal(sim.world.clusters.length, 0);
        await engine.up(program(scene, "c2"), { replace: [urn] });
        assert.deepEqual(sim.memberNames(), ["c2"]);
        assert.ok(!sim.getHost("c1").files.exists("/etc/pulumi-mke"));
        assert.deepEqual((await engine.up(program(scene, "c2"), { refresh: true })).changes, { same: 4 });
        assert.ok(!(await engine.stateFiles()).includes(sim.privateKey.split("\n")[2] ?? ""));

        // --target-replace skips `diff`, so the run finds the cluster in the exported state.
        await engine.up(program(scene, "c3"), { target: [node], replace: [await engine.urnOf("cp-a")] });
        assert.deepEqual((await engine.up(program(scene, "c3", false))).changes, { same: 3, delete: 1 });
        assert.deepEqual([sim.memberNames(), sim.world.clusters.length], [["c3"], 1]);
    });

    it("is refused after a rename onto a new host, until the advised alias is added @long", async () => {
        const scene = await start(["c2"], { isBlank: true });
        const { sim, engine } = scene;
        await engine.up(program(scene, "c1"));
        await assert.rejects(
            engine.up(program(scene, "c2", true, "plane")),
            /drops every controller[^]*give it an alias/,
        );
        await engine.up(program(scene, "c2", true, "plane", "cp"));
        assert.deepEqual([sim.memberNames(), sim.world.clusters.length], [["c2"], 1]);
    });
});
