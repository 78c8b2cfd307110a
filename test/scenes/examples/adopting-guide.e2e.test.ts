import assert from "node:assert/strict";
import { after, it } from "mocha";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { parse } from "yaml";
import { HostsFolder, pulumiMke } from "../../cli/command";
import { blocksOf, commandsOf } from "../../docs/blocks";
import { RESOURCES } from "../../world/sim";
import { installed, nodeNames } from "../e2e/edits";
import { applyDiff, asProgram, guideProgram } from "../../world/support/guide-program";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, writesIn } from "../e2e/scene";

const ADOPTING = "docs/getting-started.md#adopting-a-cluster";
const REPLACING = "docs/changing-nodes.md";
const CONTROLLERS = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
const WORKERS = ["10.0.2.10", "10.0.2.11"];
const LAST = "worker-10.0.2.11";

describeEngine(ADOPTING, (start) => {
    const folder = new HostsFolder();
    after(() => folder.remove());

    it("adopts with its program, and gives a node back without touching it @long", async () => {
        const scene = await start([]);
        const { sim, engine } = scene;
        await settle(scene);
        await engine.up(programOf(scene));
        const outputs = await engine.outputs();
        assert.deepEqual(
            writesIn(sim).sort(),
            [...CONTROLLERS, ...WORKERS].map((address) => `${nameOf(address)}: write-file`),
        );
        const summary = outputs["summary"]?.value as { readonly status: string }[];
        assert.deepEqual(
            summary.map(({ status }) => status),
            Array.from(summary, () => "ready"),
        );
        const began = sim.events.length;
        assert.deepEqual((await engine.up(programOf(scene))).changes, { same: 6 });
        assert.deepEqual(await engine.refresh(), { same: 6 });
        const urn = await engine.urnOf(LAST);
        await engine.command("state", "unprotect", urn, "--yes");
        await engine.command("state", "delete", urn, "--yes");
        const shorter = programOf(scene, (text) => text.replace(', "10.0.2.11"', ""));
        assert.deepEqual((await engine.up(shorter)).changes, { same: 5 });
        assert.deepEqual(writesIn(sim, began), []);
        assert.equal(sim.getHost(nameOf("10.0.2.11")).units.installed?.active, "active");
    });

    it("leads into the next guide, whose edits each take one up @long", async () => {
        const scene = await start([], { flapNewNodes: false });
        const { sim, engine } = scene;
        await settle(scene);
        for (const address of ["10.0.1.13", "10.0.2.12"]) sim.addHost(nameOf(address), { address });
        await engine.up(programOf(scene));
        const edits = [ADOPTING, REPLACING].flatMap((page) => blocksOf(page, /^diff$/));
        const upWithEdits = (count: number): Promise<unknown> =>
            engine.up(programOf(scene, (text) => edits.slice(0, count).reduce(applyDiff, text)));
        const began = sim.events.length;
        await upWithEdits(1);
        // A controller's marker records `protect`.
        for (const write of writesIn(sim, began)) assert.match(write, /: write-file$/);
        for (let count = 2; count <= edits.length; count++) await upWithEdits(count);
        const nodes = ["c1", ...["10.0.1.10", "10.0.1.11", "10.0.1.13", "10.0.2.11", "10.0.2.12"].map(nameOf)];
        assert.deepEqual([nodeNames(scene), installed(scene).sort()], [nodes, nodes]);
    });

    it("leads from the generated program to a replaced node @long", async () => {
        const scene = await start(["w2"], { flapNewNodes: false });
        const { sim, engine } = scene;
        const { address } = sim.addHost("w1", { address: "10.77.0.21" });
        sim.addJoinedNode("w1", "worker");
        // The guide's hosts, with a connection that reaches the simulation.
        const { connection: _, ...hosts } = parse(blocksOf(ADOPTING, /^yaml$/).join("")) as Record<string, unknown>;
        const file = folder.write(sim, hosts);
        const command = commandsOf(ADOPTING).join("\n");
        const [, flags = ""] = /convert hosts\.yaml (.*)> index\.ts/.exec(command) ?? assert.fail(command);
        const { stdout: generated, stderr } = await pulumiMke(["convert", file, ...(flags.match(/\S+/g) ?? [])]);
        assert.equal(stderr, "");
        await engine.up(asProgram(generated, {}));
        const unlocked = generated.replaceAll('adopt: "required",', "");
        await engine.up(asProgram(unlocked, {}));
        await engine.up(asProgram(unlocked.replace(`host: "${address}"`, `host: "${sim.getHost("w2").address}"`), {}));
        const nodes = ["c1", "w2"];
        assert.deepEqual([nodeNames(scene), installed(scene)], [nodes, nodes]);
    });
});

async function settle({ sim, engine }: EndToEndScene): Promise<void> {
    for (const address of CONTROLLERS) {
        sim.addHost(nameOf(address), { address });
        sim.addJoinedNode(nameOf(address), "controller+worker");
    }
    for (const address of WORKERS) {
        sim.addHost(nameOf(address), { address });
        sim.addJoinedNode(nameOf(address), "worker");
    }
    const clusterId = sim.cluster.store.get(RESOURCES.namespaces, "kube-system")?.metadata.uid ?? "";
    await engine.configure({ "mke:clusterId": clusterId, "mke:privateKey": sim.privateKey });
}

function nameOf(address: string): string {
    return `host-${address.split(".").slice(2).join("-")}`;
}

/** The program of the page; its machines can be reached only through the simulation's bastion. */
function programOf({ sim }: EndToEndScene, change: (text: string) => string = (text) => text): PulumiFn {
    const text = guideProgram(ADOPTING, "");
    const changed = change(text.replace('{ user: "root",', `{ proxy: ${JSON.stringify(sim.bastion)}, user: "root",`));
    assert.notEqual(changed, text);
    return asProgram(changed, {});
}
