import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { temporaryFolder } from "../world/support/server-process";
import { readPage } from "./blocks";

/** Runs the guide's command while apt's lock is held for that many attempts. `DPkg::Lock::Timeout` does not cover that lock. */
function exitCodeAfter(lockedAttempts: number): number | null {
    const literal = /^ *(".*apt-get update.*"),$/m.exec(readPage("docs/upgrades.md"))?.[1] ?? assert.fail("no recipe");
    const folder = temporaryFolder("apt");
    try {
        const apt = `read n <count; echo $((n + 1)) >count; [ $n -ge ${lockedAttempts} ] || exit 100`;
        for (const [name, text] of Object.entries({
            count: "0\n",
            sleep: "#!/bin/sh\n",
            "apt-get": `#!/bin/sh\n${apt}`,
        }))
            writeFileSync(join(folder.path, name), text, { mode: 0o755 });
        const env = { PATH: `${folder.path}:${process.env["PATH"]}` };
        return spawnSync("sh", ["-ec", JSON.parse(literal) as string], { cwd: folder.path, env }).status;
    } finally {
        folder.remove();
    }
}

describe("the guide's `apt-get update`", function () {
    this.timeout("1m");
    it("outlasts another holder of apt's lock", () => assert.equal(exitCodeAfter(3), 0));
    it("fails if every attempt does", () => assert.notEqual(exitCodeAfter(1000), 0));
});
