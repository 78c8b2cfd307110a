import assert from "node:assert/strict";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { complaintsAbout } from "../../docs/compiler";
import { skipWithout } from "../../world/support/prerequisites";
import { root } from "../../world/support/root";
import { assertStopsAtCtrlC, WORKERS } from "./ctrl-c";
import { hostsOf, outputOf, sharedInputs } from "./edits";
import { asProgram } from "../../world/support/guide-program";
import { describeEngine } from "./scene";

const PROJECT = `name: mke
runtime: nodejs
`;

/** As `pulumi new typescript` writes it. */
const TYPESCRIPT = {
    compilerOptions: { strict: true, target: "es2020", module: "node16", types: ["node"] },
    files: ["index.ts"],
};

/** The program of README.md, by way of the simulation's bastion. `args`: further ones of the worker. */
const program = (args: string): string => `
import * as pulumi from "@pulumi/pulumi";
import * as mke from "pulumi-mke";

const config = new pulumi.Config();
const privateKey = config.requireSecret("privateKey");
const proxy = { host: "127.0.0.1", port: config.requireNumber("port"), user: "jump", privateKey };
const connection = { user: "root", privateKey, proxy };
const cluster = { controllers: [{ host: "10.77.0.11", connection }] };
const w1 = new mke.MkeWorkerNode("w1", { cluster, host: "10.77.0.12", connection, ${args} });

export const worker = w1.nodeName;
`;

// Shared by all tests below, so that the test that needs the language host cannot go stale while it is skipped.
const UNKNOWN_INPUT = /'drains' does not exist in type 'MkeWorkerNodeArgs'/;
const JOINED = /w1 .*waiting for the Node … w1 is Ready after [\d.]+ s/;
const RELABELLED = /w1: will be updated: labels\.zone changed/;
const REPAIRED = /w1: will be updated: k0sworker is not running; labels\.zone changed/;

describe("a program with a misspelled input", () => {
    it("is rejected by the compiler", () => {
        assert.match(complaintsAbout(new Map([["index.ts", program("drains: {}")]])).join(""), UNKNOWN_INPUT);
    });
});

describeEngine("a program without the language host", (start) => {
    it("logs its progress and the reasons for an update", async () => {
        const { sim, engine } = await start(["w1"]);
        const inZone = (zone: string) => asProgram(program(`labels: { zone: "${zone}" }`), {});
        await engine.configure({ "mke:privateKey": sim.privateKey, "mke:port": String(sim.bastion.port) });
        await engine.up(inZone("a"));
        await engine.preview(inZone("b"));
        sim.getHost("w1").stopService();
        await engine.up(inZone("b"), { refresh: true });
        for (const line of [JOINED, RELABELLED, REPAIRED]) assert.match(engine.output.join(""), line);
    });
});

describeEngine("a project on disk (where pulumi-language-nodejs is beside the CLI)", (start) => {
    it("is checked by the compiler, previewed with reasons, carried out and destroyed, and shows no key @long", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const { sim, engine } = await start(["w1"]);
        const said: string[] = [];
        const pulumi = async (commands: string): Promise<number> => {
            const { status, stdout } = await engine.shell(`pulumi ${commands} 2>&1`);
            said.push(stdout);
            return status;
        };
        const folder = (await engine.shell("pwd")).stdout.trim();
        const write = (name: string, text: string): void => writeFileSync(join(folder, name), text, { mode: 0o600 });
        symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
        write("Pulumi.yaml", PROJECT);
        write("package.json", JSON.stringify({ main: "index.ts", devDependencies: { typescript: "6" } }));
        write("tsconfig.json", JSON.stringify(TYPESCRIPT));
        write("key", sim.privateKey);
        assert.equal(await pulumi("config set --secret privateKey < key"), 0, said.at(-1));
        assert.equal(await pulumi(`config set port ${sim.bastion.port}`), 0, said.at(-1));

        write("index.ts", program("drains: {}"));
        assert.notEqual(await pulumi("preview --non-interactive"), 0);
        assert.match(said.at(-1) ?? "", UNKNOWN_INPUT);

        write("index.ts", program('labels: { zone: "a" }'));
        assert.equal(await pulumi("up --yes --non-interactive"), 0, said.at(-1));
        assert.match(said.at(-1) ?? "", JOINED);
        assert.equal((await engine.shell("pulumi stack output worker")).stdout.trim(), "w1");

        write("index.ts", program('labels: { zone: "b" }'));
        assert.equal(await pulumi("preview --non-interactive --diff"), 0, said.at(-1));
        assert.match(said.at(-1) ?? "", RELABELLED);
        sim.getHost("w1").stopService();
        assert.equal(await pulumi("up --refresh --yes --non-interactive"), 0, said.at(-1));
        assert.match(said.at(-1) ?? "", REPAIRED);

        const key = sim.privateKey.split("\n")[1] ?? "";
        assert.ok(key.length > 20);
        assert.equal((await engine.stateFiles()).includes(key), false);
        assert.equal(await pulumi("destroy --yes --non-interactive"), 0, said.at(-1));
        assert.equal(sim.getHost("w1").units.installed, undefined);
        assert.equal(said.join("").includes(key), false);
    });

    it("stops removing workers at Ctrl-C @long", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const scene = await start(WORKERS);
        const { sim, engine } = scene;
        for (const name of WORKERS) sim.addJoinedNode(name, "worker");
        const folder = (await engine.shell("pwd")).stdout.trim();
        symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
        writeFileSync(join(folder, "Pulumi.yaml"), PROJECT);
        writeFileSync(join(folder, "package.json"), "{}");
        const shared = sharedInputs(scene);
        const cluster = { controllers: hostsOf(scene, ["c1"]), connection: shared.connection };
        const up = async (workers: string[]): Promise<string> => {
            const args = JSON.stringify({ ...shared, cluster, hosts: hostsOf(scene, workers) });
            writeFileSync(join(folder, "index.js"), `new (require("pulumi-mke").MkeWorkerPool)("worker", ${args});`);
            return outputOf(scene, () => engine.shell("pulumi up --yes --skip-preview --non-interactive >&2"));
        };
        assert.match(await up(WORKERS), /5 created/);
        await assertStopsAtCtrlC(scene, () => up([]));
    });
});
