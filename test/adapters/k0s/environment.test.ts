import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "mocha";
import { ENVIRONMENT_PATH, renderEnvLoader, envLoaderPath } from "../../../provider/adapters/k0s/environment";
import { environmentHash, renderEnvironmentFile } from "../../../provider/model/options/environment";

describe("a service's environment file", () => {
    it("gives a shell the exact values, whatever they contain", () => {
        const variables = {
            HTTP_PROXY: "http://user:p4ss@10.0.0.1:3128",
            ODD: "a \"b\" 'c' \\ $HOME `id` %h # ; & é",
            EMPTY: "",
        };
        const folder = mkdtempSync(join(tmpdir(), "environment-"));
        try {
            const file = join(folder, "k0s.env");
            writeFileSync(file, renderEnvironmentFile(variables) ?? "");
            const show = Object.keys(variables).map((name) => `printf '%s\\n' "$${name}"`);
            // As OpenRC comes to it.
            const line = (renderEnvLoader("openrc", undefined, true) ?? "").replaceAll(ENVIRONMENT_PATH, file);
            const said = execFileSync("sh", ["-c", `${line}\nsh -c '${show.join("; ").replaceAll("'", "'\\''")}'`]);
            assert.deepEqual(said.toString().split("\n").slice(0, -1), Object.values(variables));
        } finally {
            rmSync(folder, { recursive: true });
        }
    });

    it("is independent of the variables' order, and absent without variables", () => {
        const [one, other] = [
            { A: "1", B: "2" },
            { B: "2", A: "1" },
        ];
        assert.equal(renderEnvironmentFile(one), renderEnvironmentFile(other));
        assert.equal(environmentHash(one), environmentHash(other));
        assert.notEqual(environmentHash(one), environmentHash({ A: "1", B: "3" }));
        assert.deepEqual([renderEnvironmentFile({}), environmentHash({})], [undefined, undefined]);
    });
});

describe("a service's reference to its environment file", () => {
    it("is a dedicated systemd drop-in that contains no values", () => {
        assert.match(envLoaderPath("systemd", "worker"), /k0sworker\.service\.d\/pulumi-mke\.conf$/);
        const dropIn = "[Service]\nEnvironmentFile=-/etc/pulumi-mke/k0s.env\n";
        assert.equal(renderEnvLoader("systemd", undefined, true), dropIn);
        assert.equal(renderEnvLoader("systemd", dropIn, false), undefined);
    });

    it("is one line in OpenRC's settings, whose other lines are kept", () => {
        const theirs = 'export NO_PROXY="10.0.0.0/8"';
        for (const found of [theirs, `${theirs}\n`]) {
            const given = renderEnvLoader("openrc", found, true);
            assert.match(given ?? "", /^export NO_PROXY=.*\nset -a; .*k0s\.env; set \+a\n$/);
            assert.equal(renderEnvLoader("openrc", `${theirs}\n`, true), given);
            assert.equal(renderEnvLoader("openrc", given, false), `${theirs}\n`);
        }
        assert.equal(renderEnvLoader("openrc", renderEnvLoader("openrc", undefined, true), false), undefined);
    });

    it("is not duplicated by repeated writes", () => {
        const once = renderEnvLoader("openrc", "A=1\n", true);
        assert.equal(renderEnvLoader("openrc", once, true), once);
    });
});
