/** Follows docs/mke.md#starting-with-mke on virtual time, with the simulated engine and a stand-in for mkectl. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import type { Resource } from "@pulumi/pulumi";
import { after, describe, it } from "mocha";
import * as sdk from "pulumi-mke";
import { parse, stringify } from "yaml";
import { HostsFolder, pulumiMke } from "../../cli/command";
import { blocksOf, commandsOf } from "../../docs/blocks";
import { isChange, isReset, type Matcher, serviceActionOf, subscribe } from "../../world/engine/events";
import { ForkedCases, serveCases } from "../../world/engine/forked-cases";
import { type Phase, register } from "../../world/engine/sdk-program";
import { connectionVia, withSimulation } from "../../world/engine/setup";
import type { Outcome, Stack, UpOptions } from "../../world/engine/stack";
import type { Simulation } from "../../world/sim";
import { LOSS_WARNING } from "../../world/engine/undeclared";
import { mkectlApply, type SimMke } from "../../world/sim/mke";
import { ENCRYPTION_CONFIG, PROFILES } from "../../world/support/mkectl";
import { applyDiff, asProgram } from "../../world/support/guide-program";
import { writesIn } from "../e2e/scene";

const GUIDE = "docs/mke.md#starting-with-mke";
const ADDRESSES = { c1: "10.77.0.11", c2: "10.77.0.12", c3: "10.77.0.13", c4: "10.77.0.14", w1: "10.77.0.21" };
const BALANCER = "192.0.2.200";
const EXPORT = "mkectl config get";

const isStop: Matcher = (event) => /^(stop|restart|end)$/.test(serviceActionOf(event));

if (require.main === module) {
    serveCases(() =>
        withSimulation({ seed: 1 }, async (sim, stack) => {
            const folder = new HostsFolder();
            process.chdir(folder.path);
            await followGuide(sim, stack).finally(() => folder.remove());
        }),
    );
} else {
    describe(GUIDE, function () {
        this.timeout("5m");
        const cases = new ForkedCases(__filename);
        after(() => cases.close());

        it("checks and adopts mkectl's cluster, replaces a controller that has left the balancer, and exports the new hosts", () =>
            cases.run(0));
    });
}

async function followGuide(sim: Simulation, stack: Stack): Promise<void> {
    for (const [name, address] of Object.entries(ADDRESSES)) sim.addHost(name, { address });
    const balancer = sim.addNetworkLoadBalancer(BALANCER);
    balancer.register(...["c1", "c2", "c3"].map((name) => sim.getHost(name)));
    const mke = mkectlApply(sim, "v1.32.3+k0s.0", ["c1", "c2", "c3"], ["w1"], BALANCER);
    sim.advance(30);
    const terminal = new Terminal(sim, stack, mke);
    const start = sim.events.length;

    await terminal.run(EXPORT);
    const report = await terminal.run("npx --no-install pulumi-mke inspect");
    for (const words of [
        /^10\.77\S+ .* in sync /gm,
        /create: adopt/g,
        /delete: remove(?:\n +\d+\. .*)*updating MkeConfig/g,
    ])
        assert.equal(report.match(words)?.length, 4, `${String(words)} in:\n${report}`);
    assert.equal(report.match(/(voter|leader) +healthy/g)?.length, 3);
    assert.deepEqual(sim.events.slice(start).filter(isChange), []);

    await terminal.run("npx --no-install pulumi-mke convert");
    terminal.omit("pulumi stack init");
    await terminal.run("pulumi up");
    const seal = ["c1: service", "c1: write-file", "c1: write-file"];
    const markers = ["c1", "c2", "c3", "w1"].map((name) => `${name}: write-file`);
    assert.deepEqual(writesIn(sim, start).sort(), [...seal, ...markers]);

    const edit = (changes: readonly string[]): void =>
        writeFileSync("index.ts", changes.reduce(applyDiff, readFileSync("index.ts", "utf8")));
    const [hooks = "", hooksOfC3 = "", ...replacement] = blocksOf(GUIDE, /^diff$/);
    edit([hooks, ...[ADDRESSES.c1, ADDRESSES.c2, ADDRESSES.c3].map((host) => hooksOfC3.replace(ADDRESSES.c3, host))]);
    await terminal.run("pulumi up");
    assert.deepEqual(sim.events.slice(start).filter(isStop), []);

    balancer.register(sim.getHost("c4"));
    edit(replacement);
    const targetsAtStops: string[] = [];
    subscribe(sim, (event) => {
        if (isStop(event))
            targetsAtStops.push(
                `${event.host}: ${balancer
                    .inState("healthy")
                    .map(({ name }) => name)
                    .join(" ")}`,
            );
    });
    assert.match(await terminal.run("pulumi preview"), /10\.77\.0\.13 will be .*ERASED/);
    await terminal.run("pulumi up");
    const erased = sim.events.filter(isReset).map(({ host }) => host);
    assert.deepEqual([erased, [...new Set(targetsAtStops)]], [["c3"], ["c3: c1 c2 c4"]]);
    assert.deepEqual(sim.cluster.etcd.voters.map(({ name }) => name).sort(), ["c1", "c2", "c4"]);
    const [first, successor] = [sim.getHost("c1"), sim.getHost("c4")];
    assert.deepEqual(successor.files.read(ENCRYPTION_CONFIG), first.files.read(ENCRYPTION_CONFIG));
    assert.equal(successor.units.installed?.flag("profile"), PROFILES.controller);
    balancer.deregister(sim.getHost("c3"));
    sim.getHost("c3").powerOff();

    await terminal.run(EXPORT);
    const exported = parse(readFileSync("mke4.yaml", "utf8")) as { spec: { hosts: { ssh: { address: string } }[] } };
    const { c3: _, ...remaining } = ADDRESSES;
    assert.deepEqual(exported.spec.hosts.map(({ ssh }) => ssh.address).sort(), Object.values(remaining));
    // mkectl needs to reach every entry, the new one included, and to find a node with that role.
    assert.equal((await pulumiMke(["inspect", "mke4.yaml"])).code, 0);
    terminal.omit("mkectl apply");
    await terminal.run("pulumi refresh");
    assert.deepEqual(
        [...stack.state.values()].map(({ outs }) => outs["drift"]),
        [[], [], [], []],
    );
    assert.deepEqual(terminal.commands, []);
    sim.assertInvariants();
}

/** Runs the guide's commands in their order, in the current directory. */
class Terminal {
    /** The commands that are left. */
    readonly commands = [...commandsOf(GUIDE)];

    /** Gives MkeConfig's entries the keys and the bastion that reach the simulated hosts. */
    constructor(
        sim: Simulation,
        private readonly stack: Stack,
        private readonly mke: SimMke,
    ) {
        const { user, proxy } = connectionVia(sim, stack.bastion);
        const { host: address, port, user: bastionUser, privateKey } = proxy ?? assert.fail("no bastion");
        writeFileSync("id", sim.privateKey);
        writeFileSync("bastion", privateKey);
        const login = { user, keyPath: "id", bastion: { address, port, user: bastionUser, keyPath: "bastion" } };
        const entries = mke.hosts as readonly { role: string; ssh: object }[];
        mke.edit((spec) => (spec["hosts"] = entries.map(({ role, ssh }) => ({ role, ssh: { ...ssh, ...login } }))));
    }

    /** Returns the next command without running it. It must begin with these words. */
    omit(words: string): string {
        const command = this.commands.shift() ?? "";
        assert.ok(command.startsWith(words), `expected "${words}", but the guide has "${command}"`);
        return command;
    }

    /** Runs the next command, which must begin with these words and succeed. Returns its output. */
    async run(words: string): Promise<string> {
        const command = this.omit(words);
        if (isExport(command)) return this.runExport(command);
        if (command.startsWith("pulumi ")) return this.runPulumi(command);
        const [call = "", file] = command.split(" > ");
        const { code, stdout, stderr } = await pulumiMke(call.split(" ").slice(3));
        assert.equal(code, 0, stdout + stderr);
        if (file !== undefined) writeFileSync(file, stdout);
        return stdout;
    }

    private runExport(command: string): string {
        const config = { apiVersion: "mke.mirantis.com/v1alpha1", kind: "MkeConfig", spec: this.mke.config.spec };
        const input = `\u001b[32mINF\u001b[0m a log line: with a colon\n${stringify(config)}`;
        return execFileSync("sh", ["-c", `mkectl() { cat; }; ${command}`], { input, encoding: "utf8" });
    }

    private async runPulumi(command: string): Promise<string> {
        let output = "";
        const options = { onOutput: (text: string) => (output += text), env: { PULUMI_MKE_LOG: "normal" } };
        const outcomes = await this.outcomesOf(command, options);
        assert.deepEqual(
            outcomes.flatMap(({ error }) => error?.message ?? []),
            [],
        );
        assert.doesNotMatch(output, LOSS_WARNING);
        return output;
    }

    private async outcomesOf(command: string, options: UpOptions): Promise<readonly Outcome[]> {
        if (command === "pulumi refresh") return this.stack.refresh(options);
        const { program: previewed } = await this.register("preview");
        const planned = await this.stack.preview(previewed, options);
        if (command === "pulumi preview") return planned;
        assert.equal(command, "pulumi up");
        return [...planned, ...(await this.stack.up((await this.register("update")).program, options))];
    }

    private register(phase: Phase) {
        const declare = (): Resource[] => {
            const nodes: Resource[] = [];
            const recorded = (type: object): object =>
                new Proxy(type, {
                    construct: (Node: new (...args: unknown[]) => Resource, args: unknown[]) => {
                        const node = new Node(...args);
                        nodes.push(node);
                        return node;
                    },
                });
            const types = {
                MkeControllerNode: recorded(sdk.MkeControllerNode),
                MkeWorkerNode: recorded(sdk.MkeWorkerNode),
            };
            void asProgram(readFileSync("index.ts", "utf8"), { "pulumi-mke": types })();
            return nodes;
        };
        return register(this.stack.name, declare, undefined, phase);
    }
}

function isExport(command: string): boolean {
    return command.startsWith(EXPORT);
}
