import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { parse } from "yaml";
import { commandsOf } from "../../docs/blocks";
import { root } from "../../world/support/root";
import { describeEngine } from "../e2e/scene";
import { textOf } from "../../world/support/example";

interface GitHubWorkflow {
    readonly jobs: { readonly drift: { readonly steps: readonly { readonly run?: string }[] } };
}

interface GitLabPipeline {
    readonly drift: { readonly script: readonly string[] };
}

describe("the example of a drift job", () => {
    it("runs the commands of the guide, on GitHub and on GitLab", () => {
        const github = parse(textOf("drift-job", ".github/workflows/drift.yml")) as GitHubWorkflow;
        const gitlab = parse(textOf("drift-job", ".gitlab-ci.yml")) as GitLabPipeline;
        const commands = github.jobs.drift.steps.flatMap(({ run }) => run ?? []);
        assert.deepEqual(gitlab.drift.script, commands);
        assert.deepEqual(commands, commandsOf("docs/previews.md#drift-in-ci").slice(0, 2));
    });
});

describeEngine("inspecting a stack export", (start) => {
    it("fails if a node has drifted, and names the drift @long", async () => {
        const look = commandsOf("docs/cli.md").find((command) => command.endsWith("inspect -")) ?? assert.fail();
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
