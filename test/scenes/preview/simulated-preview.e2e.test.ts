import assert from "node:assert/strict";
import type { CustomResource } from "@pulumi/pulumi";
import { it } from "mocha";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { addDatabase } from "../../preview/live-scene";
import { register } from "../../world/engine/sdk-program";
import { addStack } from "../../world/engine/setup";
import { PROJECT } from "../../world/support/engine-backend";
import { describeEngine } from "../e2e/scene";

/** The provider's lines, without the CLI's prefixes and repetitions. */
function linesIn(output: readonly string[]): string[] {
    const lines = output.join("").match(/\b(cp|pool)-\w: .*/g) ?? [];
    return [...new Set(lines.map((line) => line.replace("warning: ", "").trim()))].sort();
}

describeEngine("the simulated engine's preview", (start) => {
    it("plans, prints and refuses the same as the real CLI", async () => {
        const { sim, engine } = await start(["w1", "w2", "w3"], { flapNewNodes: false });
        for (const name of ["w1", "w2"]) sim.addJoinedNode(name, "worker");
        const address = (name: string): string => sim.getHost(name).address;
        const declare = (hosts: Record<string, string>, labels = {}): CustomResource[] => {
            const shared = { connection: sim.connectionArgs("c1") } as const;
            const plane = new MkeControlPlane("cp", { ...shared, hosts: { a: address("c1") }, labels });
            const pool = new MkeWorkerPool("pool", { ...shared, cluster: plane.cluster, hosts });
            return [plane, pool].flatMap(({ nodes }) => Object.values<CustomResource>(nodes));
        };
        const first = (): CustomResource[] => declare({ a: address("w1"), b: address("w2") });
        const edited = (): CustomResource[] => declare({ a: address("w3") }, { tier: "gold" });
        const previewWithCli = () => engine.preview(() => Promise.resolve(void edited()));

        const stack = await addStack(sim, "test");
        const adoption = await register(stack.name, first, PROJECT);
        await stack.up(adoption.program, adoption);
        await engine.up(() => Promise.resolve(void first()));
        // With the same name and the same ownership tokens, both stacks own the nodes.
        for (const [name, stored] of stack.state) {
            const { token } = await engine.outputsOf(name);
            stack.state.set(name, { ...stored, outs: { ...stored.outs, token } });
        }
        const { program, dependencies } = await register(stack.name, edited, PROJECT, "preview");
        const output: string[] = [];
        const options = {
            dependencies,
            env: { PULUMI_MKE_LOG: "normal" },
            onOutput: (text: string) => output.push(text),
        };

        const since = engine.output.length;
        const counts = await previewWithCli();
        const steps = (await stack.preview(program, options)).map(({ method, node }) => `${method} ${node}`);
        assert.deepEqual([counts.update, counts.replace, counts.delete], [1, 1, 1]);
        assert.deepEqual(steps, ["update cp-a", "create pool-a", "delete pool-a", "delete pool-b"]);
        assert.match(output.join(""), /pool-b: live: /);
        assert.deepEqual(linesIn(output), linesIn(engine.output.slice(since)));

        addDatabase(sim, "w2", 0);
        const [summary = "", evidence = ""] = (await stack.preview(program, options)).flatMap(
            ({ error }) => error?.message.split("\n") ?? [],
        );
        assert.match(summary, /would be refused/);
        assert.match(evidence, /exists only on Node w2/);
        await assert.rejects(previewWithCli(), ({ message }: Error) =>
            [summary, evidence].every((line) => message.includes(line)),
        );
    });
});
