/** Tests the script that builds the Pulumi CLI, with stubs in place of Go and of a CLI that already has the wanted version. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { isExecutable, temporaryFolder } from "../support/server-process";
import { skipWithout } from "../support/prerequisites";
import { root } from "../support/root";

const SCRIPT = join(root, "test/world/tools/build-pulumi.sh");

describe("build-pulumi.sh", () => {
    it("installs the dynamic provider's launcher beside the CLI", function () {
        skipWithout(this, "bash");
        const folder = temporaryFolder("mke-build-pulumi");
        try {
            for (const name of ["go", "pulumi"])
                writeFileSync(join(folder.path, name), "#!/bin/sh\necho v1.2.3\n", { mode: 0o755 });
            const env = { PATH: `${folder.path}:/usr/bin:/bin`, PULUMI_VERSION: "1.2.3" };
            execFileSync("bash", [SCRIPT, folder.path], { env, stdio: "pipe" });
            assert.ok(isExecutable(join(folder.path, "pulumi-resource-pulumi-nodejs")));
        } finally {
            folder.remove();
        }
    });
});
