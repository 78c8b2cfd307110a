// @shards 2
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, it } from "mocha";
import { parse } from "yaml";
import { withEnvironment } from "../../../world/support/ssh-agent";
import { KUBERNETES } from "../../e2e/kubernetes";
import type { EndToEndScene } from "../../../world/support/engine-scene";
import { describeEngine, writesIn } from "../../e2e/scene";
import { addMachines, exampleProgram, nameOf, textOf } from "../../../world/support/example";

describeEngine("the examples with machines that are there", (start) => {
    let home: string | undefined;

    afterEach(() => {
        if (home !== undefined) rmSync(home, { recursive: true });
        home = undefined;
    });

    /** Files of hosts name the key in the home of the person who runs them. */
    const withKeyAtHome = <T>({ sim }: EndToEndScene, action: () => Promise<T>): Promise<T> => {
        home = mkdtempSync(join(tmpdir(), "pulumi-mke-home-"));
        mkdirSync(join(home, ".ssh"));
        writeFileSync(join(home, ".ssh", "id_ed25519"), sim.privateKey);
        return withEnvironment({ HOME: home }, action);
    };

    it("on-premises joins the hosts of its file @long", async () => {
        const scene = await start([]);
        const { sim, engine } = scene;
        addMachines(sim, textOf("on-premises", "hosts.yaml"));
        await withKeyAtHome(scene, async () => {
            await engine.up(exampleProgram(sim, "on-premises"));
            assert.equal(sim.members().length, 3);
            assert.equal((await engine.resourceNames("mke:WorkerNode")).length, 2);
            const summary = (await engine.outputs())["summary"]?.value as { status: string; drift: string[] }[];
            assert.ok(summary.length === 5 && summary.every(({ status }) => status === "ready"));
        });
    });

    it("adopting-k0sctl changes nothing but our marks, and refuses a host that is no node @long", async () => {
        const scene = await start([]);
        const { sim, engine } = scene;
        addMachines(sim, textOf("adopting-k0sctl", "k0sctl.yaml"));
        const program = exampleProgram(sim, "adopting-k0sctl");
        await withKeyAtHome(scene, async () => {
            for (const last of [12, 13]) sim.addJoinedNode(`host-${last}`, "controller+worker");
            await assert.rejects(engine.up(program), /host-21|10\.77\.0\.21/);
            sim.addJoinedNode("host-21", "worker");
            await engine.up(program);
        });
        // The seal of c1 reloads its service.
        const marked = ["c1", "host-12", "host-13", "host-21"].map((name) => `${name}: write-file`);
        assert.deepEqual([...new Set(writesIn(sim))].sort(), ["c1: service", ...marked]);
    });

    it("from-nothing goes from blank machines to a Deployment @long", async () => {
        const { sim, engine } = await start([], { isBlank: true });
        addMachines(sim, textOf("from-nothing"));
        await engine.configure({ "mke:privateKey": sim.privateKey });
        const program = exampleProgram(sim, "from-nothing", { "@pulumi/kubernetes": KUBERNETES });
        await engine.up(program);
        assert.equal(sim.members().length, 3);
        assert.equal((await engine.outputsOf("cluster"))["clusterIdentifier"], sim.cluster.id);
        assert.deepEqual(await engine.resourceNames("test:Deployment"), ["hello"]);
        assert.deepEqual(Object.keys((await engine.up(program)).changes), ["same"]);
    });

    it("esc-keys has the key from the environment of the stack alone @long", async () => {
        const { sim, engine } = await start([]);
        const { environmentVariables, pulumiConfig } = (parse(textOf("esc-keys", "environment.yaml")) as Esc).values;
        for (const address of pulumiConfig.workers) sim.addHost(nameOf(address), { address });
        // Another one than the bastion's, which is in the program here.
        sim.rotateKey();
        const config = Object.entries(pulumiConfig).map(([name, value]) => [`mke:${name}`, JSON.stringify(value)]);
        await engine.configure(Object.fromEntries(config) as Record<string, string>);
        const names = Object.keys(environmentVariables);
        await withEnvironment(Object.fromEntries(names.map((name) => [name, sim.privateKey])), async () => {
            await engine.up(exampleProgram(sim, "esc-keys"));
        });
        assert.equal((await engine.resourceNames("mke:WorkerNode")).length, 2);
        assert.ok(!JSON.stringify(await engine.state()).includes(sim.privateKey.split("\n")[2] ?? ""));
    });
});

/** What Pulumi ESC hands to a run. */
interface Esc {
    readonly values: {
        readonly environmentVariables: Readonly<Record<string, object>>;
        readonly pulumiConfig: { readonly controllers: readonly string[]; readonly workers: readonly string[] };
    };
}
