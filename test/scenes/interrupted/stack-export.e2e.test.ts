import assert from "node:assert/strict";
import { it } from "mocha";
import { SHORT_LOCKS } from "../../world/support/short-locks";
import { describeEngine } from "../e2e/scene";

describeEngine("the provider's `pulumi stack export`", (start) => {
    it("finds a renamed stack, in a backend whose path is relative to the CLI's directory", async () => {
        // With `preload`, the provider is a child of the CLI.
        const { engine, program } = await start(["w1"], { engine: { preload: [SHORT_LOCKS] } });
        await engine.up(program([], ["w1"]));
        await engine.shell("pulumi stack rename renamed && ln -s .. backend");
        for (const command of ["PULUMI_STACK=renamed pulumi refresh", "pulumi refresh --stack renamed"]) {
            const { status, stdout } = await engine.shell(
                `PULUMI_BACKEND_URL=file://./backend ${command} --preview-only 2>&1`,
            );
            assert.equal(status, 0, stdout);
            assert.doesNotMatch(stdout, /cannot be read/);
        }
    });
});
