/** Tests that missing prerequisites skip tests locally, but fail the run in CI. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { temporaryFolder } from "./server-process";
import { missingInCi } from "./prerequisites";
import { root } from "./root";

const SKIP_CALL = /\bthis\.skip\(|\b(?:describe|it)\.skip\(|\bxit\(|\bxdescribe\(/;

describe("test prerequisites", () => {
    it("skips tests only through skipWithout", () => {
        const files = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" });
        const skipping = files
            .filter((file) => file.endsWith(".ts") && !/^world\/(lab|support\/(prerequisites|root-hooks))/.test(file))
            .filter((file) => SKIP_CALL.test(readFileSync(join(root, "test", file), "utf8")));
        assert.deepEqual(skipping, []);
    });

    it("lists the missing prerequisites in one line, and ignores optional ones", () => {
        const withNothingMissing = missingInCi(() => true);
        assert.equal(withNothingMissing, undefined);
        const line = missingInCi((name) => name !== "etcd" && name !== "jq");
        assert.match(line ?? "", /^CI is set, and tests cannot run without: jq \(apt-get install jq\), etcd \(.*\)$/);
        const withOptionalMissing = missingInCi((name) => name !== "registry" && name !== "pulumi-language-nodejs");
        assert.equal(withOptionalMissing, undefined);
    });

    it("aborts a CI run before the first test if a prerequisite is missing", () => {
        const empty = temporaryFolder("mke-empty-path");
        try {
            const mocha = join(root, "node_modules", "mocha", "bin", "mocha.js");
            const run = spawnSync(process.execPath, [mocha, "dist/test/basics/text.test.js"], {
                cwd: root,
                env: { PATH: empty.path, HOME: empty.path, CI: "true" },
                encoding: "utf8",
            });
            assert.notEqual(run.status, 0);
            assert.match(run.stderr, /^CI is set, and tests cannot run without: .*\betcd\b.*\n$/);
            assert.equal(run.stdout, "");
        } finally {
            empty.remove();
        }
    });
});
