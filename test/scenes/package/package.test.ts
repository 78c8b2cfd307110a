import assert from "node:assert/strict";
import { readFileSync, realpathSync } from "node:fs";
import { cp, mkdtemp, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { commandsOf } from "../../docs/blocks";
import { findPulumi } from "../../world/support/find-pulumi";
import { publishWorkingTree } from "../../world/support/git-repository";
import { root } from "../../world/support/root";
import { inShard } from "../../world/support/shards";
import { type Dimension, DIMENSIONS, type Form, FORMS, titleOf } from "./forms";
import { makeProject, sdkVersion, writePrograms } from "./project";
import { type FormRun, runForm } from "./run";
import { command, Toolbox } from "./toolbox";

/** Each install would compile ssh2's optional native modules twice. The checkout's own `npm ci` has built them once. */
const WITHOUT_COMPILER = { CC: "false", CXX: "false" };
const TEXTS = { c2: textOf("controller"), w1: textOf("worker") };

describe("the package, as it is installed, loaded and run", function () {
    this.timeout("10m");
    const pulumi = findPulumi();
    const projects = new Map<string, Promise<string>>();
    const runs = new Map<Form, Promise<FormRun>>();
    let opened: Toolbox | undefined;

    before(async () => {
        assert.ok(pulumi, "there is no Pulumi CLI on PATH or in ~/.pulumi");
        opened = await Toolbox.open();
    });

    after(async () => {
        await Promise.allSettled(runs.values());
        await opened?.close();
    });

    const toolboxOf = (): Toolbox => opened ?? assert.fail("the tools were not installed");

    /** Forms that differ in language share a directory, made by the first of them. */
    const projectOf = ({ installer, sdk }: Form): Promise<string> => {
        const key = `${installer} ${sdk}`;
        const made = projects.get(key) ?? makeProject(toolboxOf(), installer, sdk);
        projects.set(key, made);
        return made;
    };

    const begin = (form: Form): Promise<FormRun> => {
        const run =
            runs.get(form) ?? projectOf(form).then((project) => runForm(pulumi ?? "", toolboxOf(), project, form));
        // Its own test hears of a failure, which may be later.
        run.catch(() => undefined);
        runs.set(form, run);
        return run;
    };

    /** One form uses one core: the next ones run meanwhile. */
    const runOf = (form: Form): Promise<FormRun> => {
        const forms = inShard(FORMS);
        const first = forms.indexOf(form);
        const [run] = forms.slice(first, first + availableParallelism()).map(begin);
        return run ?? assert.fail("no such form");
    };

    it("is tried so that any two values of different dimensions meet", () => {
        const dimensions = Object.keys(DIMENSIONS) as Dimension[];
        for (const first of dimensions) {
            for (const second of dimensions.filter((other) => other > first)) {
                const seen = new Set(FORMS.map((form) => `${form[first]} + ${form[second]}`));
                assert.equal(seen.size, DIMENSIONS[first].length * DIMENSIONS[second].length, `${first} + ${second}`);
            }
        }
    });

    it("is packed with programs, documents and licence, and nothing of its tests", async () => {
        const listed = await command("tar", ["-tzf", toolboxOf().tarball], root, process.env);
        const files = listed.trim().split("\n");
        for (const file of [
            "dist/cli/main.js",
            "dist/sdk/index.js",
            "dist/sdk/index.d.ts",
            "dist/provider/index.js",
            "dist/hosts.schema.json",
            "docs/runbook.md",
            "examples/README.md",
            ".github/SECURITY.md",
            "LICENSE",
        ]) {
            assert.ok(files.includes(`package/${file}`), file);
        }
        assert.ok(files.some((file) => file.endsWith("/scripts/probe.sh")));
        assert.deepEqual(
            files.filter((file) => /\/test\/|\/node_modules\/|\.tsbuildinfo/.test(file)),
            [],
        );
    });

    // These are the first long tests, so that `inShard(FORMS)` selects the same forms as the shard.
    for (const form of FORMS) {
        it(`joins, refreshes and removes nodes: ${titleOf(form)} @long`, async () => {
            const run = await runOf(form);
            const project = await projectOf(form);

            assert.deepEqual(run.up, { create: 3 });
            assert.deepEqual(run.refresh, { same: 3 });
            assert.deepEqual(run.destroy, { delete: 3 });
            assert.deepEqual([run.joined, run.left, run.unclean], [["c1", "c2"], ["c1"], ["c1"]]);
            assert.equal(run.outputs["worker"], "w1");
            assert.match(String(run.outputs["memberId"]), /^[0-9a-f]+$/);

            assert.equal(run.texts.length, 4);
            for (const { name, text } of run.texts) assert.equal(text, TEXTS[name as keyof typeof TEXTS]);

            assert.equal(run.sdk, await sdkVersion(toolboxOf(), form.sdk));
            assert.ok(run.providers.length > 0, "no dynamic provider was seen");
            const home = form.installer === "npm link" ? root : project;
            for (const { script, provider } of run.providers) {
                assert.ok(script.startsWith(realpathSync(project)), `SDK of another project: ${script}`);
                assert.ok(provider.startsWith(realpathSync(home)), `package of another project: ${provider}`);
            }
        });
    }

    it("is installed without a warning beside @pulumi/kubernetes, whose types take its kubeconfig and its nodes @long", async () => {
        const tools = toolboxOf();
        const project = join(tools.folder, "projects", "from-nothing");
        await cp(join(root, "examples", "from-nothing"), project, { recursive: true });
        // Without scripts: that of @pulumi/kubernetes downloads its plugin, which no Deployment is made without.
        const said = await tools.npm(project, "install", "--ignore-scripts", "--no-audit", "--no-fund", tools.tarball);
        assert.match(said.trim(), /^added \d+ packages in \S+$/);
        const tsc = join(project, "node_modules", "typescript", "bin", "tsc");
        const flags = ["--strict", "--noEmit", "--skipLibCheck", "--target", "es2020", "--module", "commonjs"];
        await command(process.execPath, [tsc, ...flags, "index.ts"], project, process.env);
    });

    for (const [source, page, pattern, tag] of [
        ["a git URL", "README.md", /^npm install "git/, ""],
        ["a tarball", "docs/getting-started.md#adopting-a-cluster", /^npm pack |\.tgz/, " @long"],
    ] as const) {
        it(`is installed from ${source} with the documented commands, and runs an up${tag}`, async () => {
            const folder = await mkdtemp(join(toolboxOf().folder, "readme-"));
            const project = join(folder, "project");
            await writePrograms(project);
            await writeFile(join(project, "package.json"), "{}");
            const commands = commandsOf(page).filter((line) => pattern.test(line));
            const env = { ...process.env, ...WITHOUT_COMPILER, REPO: await publishWorkingTree(folder) };
            await command("sh", ["-ec", [...commands, "npx --no-install pulumi-mke --help"].join("\n")], project, env);
            const form: Form = { installer: "npm", language: "JavaScript, CommonJS", sdk: "oldest" };
            const run = await runForm(pulumi ?? "", toolboxOf(), project, form);
            assert.deepEqual([run.up, run.joined], [{ create: 3 }, ["c1", "c2"]]);
            assert.ok(run.providers[0]?.provider.startsWith(realpathSync(project)));
        });
    }
});

function textOf(kind: string): string {
    return readFileSync(join(root, `test/sdk/stub.${kind}.txt`), "utf8");
}
