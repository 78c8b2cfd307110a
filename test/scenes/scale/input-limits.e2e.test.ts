import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { it } from "mocha";
import { MkeWorkerNode, type MkeWorkerNodeArgs } from "pulumi-mke";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

const FILE = { content: "a", mode: "0600", owner: "root", group: "root" };
const TOO_MANY = Object.fromEntries(Array.from({ length: 1001 }, (_, i) => [`/etc/app/${i}`, FILE]));

function worker({ sim }: EndToEndScene, inputs: () => Partial<MkeWorkerNodeArgs>, ignoreChanges: string[] = []) {
    const access = (name: string) => ({ host: sim.getHost(name).address, connection: sim.connectionArgs(name) });
    return (): Promise<void> => {
        const args = { ...access("w1"), cluster: { controllers: [access("c1")] }, ...inputs() };
        new MkeWorkerNode("w1", { preflight: { os: false, minDiskMiB: false }, ...args }, { ignoreChanges });
        return Promise.resolve();
    };
}

describeEngine("a node with more inline files than the limit", (start) => {
    it("is refused in a short message if they come from an Output", async () => {
        const scene = await start(["w1"]);
        const program = worker(scene, () => ({ files: pulumi.output(TOO_MANY) }));
        await assert.rejects(scene.engine.preview(program), /files exceeds the limit of 1000 files with inline/);
        assert.doesNotMatch(scene.engine.output.join(""), /\/etc\/app|a bug/);
    });

    it("is kept under ignoreChanges, refreshed and removed if an earlier release has stored them @long", async () => {
        const scene = await start(["w1"]);
        const { engine, sim } = scene;
        const program = worker(scene, () => ({ files: {} }), ["files"]);
        await engine.up(program);
        const state = await engine.state();
        const { resources } = state.deployment as { resources: { urn: string; inputs: object; outputs: object }[] };
        const { inputs, outputs } =
            resources.find(({ urn }) => urn.endsWith("::w1")) ?? assert.fail("w1 is not stored");
        for (const properties of [inputs, outputs]) Object.assign(properties, { files: TOO_MANY });
        await engine.importState(state);

        await engine.preview(program, { expectNoChanges: true });
        await engine.refresh();
        assert.match(String((await engine.outputsOf("w1"))["drift"]), /\/etc\/app\/0/);
        await engine.destroy();
        assert.equal(sim.getHost("w1").units.installed, undefined);
    });
});
