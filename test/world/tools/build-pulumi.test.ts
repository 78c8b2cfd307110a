/** Tests the script that builds the Pulumi CLI, with a stub in place of Go. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "mocha";
import { isExecutable } from "../support/server-process";
import { skipWithout } from "../support/prerequisites";
import { root } from "../support/root";

describe("build-pulumi.sh", () => {
    it("installs the dynamic provider's launcher beside the CLI", function () {
        skipWithout(this, "bash");
        const folder = mkdtempSync(join(tmpdir(), "mke-build-pulumi-"));
        try {
            for (const name of ["go", "pulumi"])
                writeFileSync(join(folder, name), "#!/bin/sh\necho v1.2.3\n", { mode: 0o755 });
            const env = { PATH: `${folder}:/usr/bin:/bin`, PULUMI_VERSION: "1.2.3" };
            execFileSync("bash", [join(root, "test/world/tools/build-pulumi.sh"), folder], { env, stdio: "pipe" });
            assert.ok(isExecutable(join(folder, "pulumi-resource-pulumi-nodejs")));
        } finally {
            rmSync(folder, { recursive: true });
        }
    });
});
