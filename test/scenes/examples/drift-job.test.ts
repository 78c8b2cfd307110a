import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { parse } from "yaml";
import { root } from "../../world/support/root";
import { describeEngine } from "../e2e/scene";
import { textOf } from "./example";

interface GitHubWorkflow {
    readonly jobs: { readonly drift: { readonly steps: readonly { readonly run?: string }[] } };
}

interface GitLabPipeline {
    readonly drift: { readonly script: readonly string[] };
}

describeEngine("the example of a drift job", (start) => {
    it("fails on GitHub and on GitLab where a node is not as described, and says what an up would do @long", async () => {
        const github = parse(textOf("drift-job", ".github/workflows/drift.yml")) as GitHubWorkflow;
        const gitlab = parse(textOf("drift-job", ".gitlab-ci.yml")) as GitLabPipeline;
        const commands = github.jobs.drift.steps.flatMap(({ run }) => run ?? []);
        assert.deepEqual(gitlab.drift.script, commands);
        const [install, look = "", ...others] = commands;
        assert.deepEqual([install, others], ["npm ci", []]);

        const { sim, engine, program } = await start(["w1"]);
        sim.addJoinedNode("w1", "worker");
        await engine.up(program([], ["w1"]));
        const folder = (await engine.shell("pwd")).stdout.trim();
        symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
        assert.equal((await engine.shell(look)).status, 0);
        sim.getHost("w1").stopService();
        const { status, stdout } = await engine.shell(look);
        assert.equal(status, 2);
        assert.match(stdout, /k0sworker is not running/);
    });
});
