import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { skipWithout } from "../../world/support/prerequisites";
import { root } from "../../world/support/root";
import { describeEngine } from "../e2e/scene";
import { pathIn, textOf } from "../../world/support/example";

describeEngine("the Python example, from the packed tarball", (start) => {
    it("adds, refreshes and removes a controller", async function () {
        skipWithout(this, "pulumi-language-python", "pulumi-language-nodejs");
        const { sim, engine } = await start(["c2"]);
        const run = async (commands: string, fails = false): Promise<string> => {
            const { status, stdout } = await engine.shell(`exec 2>&1; unset NODE_PATH; ${commands}`);
            assert.equal(status !== 0, fails, stdout);
            return stdout;
        };
        const folder = (await run("pwd")).trim();
        const write = (name: string, text: string): void => writeFileSync(join(folder, name), text);
        cpSync(pathIn("python", "."), folder, { recursive: true });
        const proxy = `"proxy": {"host": "127.0.0.1", "port": ${sim.bastion.port}, "user": "jump", "private_key": config.require_secret("privateKey")}, `;
        write("__main__.py", textOf("python", "__main__.py").replace("connection={", `connection={${proxy}`));
        write("Pulumi.yaml", textOf("python", "Pulumi.yaml").replace("name: python", "name: mke"));
        write("key", sim.privateKey);
        await run(
            `npm pack --ignore-scripts --silent ${root} && npm install --prefer-offline --no-audit ./pulumi-mke-*.tgz`,
        );
        await run("pulumi install");
        assert.match(await run("cat Pulumi.yaml"), /mke: \.\/plugin/);
        await run("pulumi config set --secret privateKey < key");
        const up = (...names: string[]): Promise<string> =>
            run(
                `pulumi config set controllers '${JSON.stringify(names.map((name) => sim.getHost(name).address))}' && pulumi up --yes`,
            );

        await up("c1", "c2");
        assert.equal(sim.members().length, 2);
        await run("pulumi refresh --yes --expect-no-changes");
        assert.match(await up("c1"), /warning: .* removed from etcd and ERASED/);
        assert.deepEqual([sim.members().length, sim.getHost("c2").units.installed], [1, undefined]);

        const invalid = await run("pulumi config set controllers '[]' && pulumi preview", true);
        assert.match(invalid, /`hosts` of "prod-controller" is empty/);
        assert.doesNotMatch(invalid, /Traceback/);

        const error = await run("rm -r node_modules; pulumi preview", true);
        assert.match(error, /run `npm ci`/);
        assert.doesNotMatch(error, /Traceback|exited prematurely/);
        assert.ok(error.slice(error.indexOf("Diagnostics:")).split("\n").length < 15, error);
    });
});
