import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { root } from "../world/support/root";
import { temporaryFolder } from "../world/support/server-process";

const MESSAGE = `pulumi-mke requires Node.js 26 or newer, but ${process.execPath} is 24.11.0`;

describe("on an older Node.js", () => {
    const folder = temporaryFolder("node-version");
    const preload = join(folder.path, "older.cjs");
    before(() => writeFileSync(preload, 'Object.defineProperty(process.versions, "node", { value: "24.11.0" });'));
    after(() => folder.remove());

    const node = (...args: string[]) =>
        spawnSync(process.execPath, ["--require", preload, ...args], { cwd: root, encoding: "utf8", timeout: 60_000 });

    for (const executable of ["dist/cli/main.js", "dist/sdk/plugin/main.js"])
        it(`${executable} exits with one line`, () => {
            const { status, stdout, stderr } = node(executable, "--help");
            assert.deepEqual({ status, stdout, stderr }, { status: 1, stdout: "", stderr: `${MESSAGE}\n` });
        });

    for (const name of ["pulumi-mke", "pulumi-mke/provider"])
        it(`${name} throws one line before it loads any other module`, () => {
            const report = "console.log(JSON.stringify([error.stack, Object.keys(require.cache)]))";
            const { stdout } = node("-e", `try { require("${name}") } catch (error) { ${report} }`);
            assert.deepEqual(JSON.parse(stdout), [MESSAGE, [preload]]);
        });
});
