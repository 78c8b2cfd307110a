import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { temporaryFolder } from "../../world/support/server-process";

describe("the script that asks whether a reboot is required", () => {
    let folder: ReturnType<typeof temporaryFolder>;
    beforeEach(() => void (folder = temporaryFolder("reboot")));
    afterEach(() => folder.remove());

    /** Runs it with only these tools, each of which exits with the given code. With 2, it does not know its subcommand. */
    function answerWith(
        tools: Readonly<Record<string, number>>,
        output = "Reboot is required to fully utilize these updates.",
    ): string {
        for (const [name, code] of Object.entries(tools))
            writeFileSync(
                join(folder.path, name),
                `#!/bin/sh\ncase $* in *--help) exit ${code === 2 ? 2 : 0} ;; esac\n${code === 1 ? `echo ${output}` : ""}\nexit ${code}\n`,
                { mode: 0o755 },
            );
        const env = { PATH: folder.path, FLAG_FILE: join(folder.path, "flag") };
        const input = buildScriptBody("reboot-required");
        const { stdout, stderr } = spawnSync("/bin/sh", ["-eu"], { input, env, encoding: "utf8" });
        return stdout + stderr.trim();
    }

    for (const tool of ["dnf5", "needs-restarting"]) {
        it(`fails if ${tool} exits with 1 because of an error`, () =>
            assert.match(
                answerWith({ [tool]: 1 }, "Failed to download metadata"),
                /exited with code 1: Failed to download/,
            ));
    }

    for (const [tools, expected] of [
        [{ dpkg: 0, flag: 0 }, "yes"],
        [{ dpkg: 0 }, "no"],
        [{ update_engine_client: 0, flag: 0 }, "yes"],
        [{ update_engine_client: 0 }, "no"],
        [{ "needs-restarting": 1 }, "yes"],
        [{ "needs-restarting": 0 }, "no"],
        [{ dnf5: 1 }, "yes"],
        [{ dnf5: 0 }, "no"],
        [{ dnf5: 2 }, "unknown"],
        [{ zypper: 102 }, "yes"],
        [{ zypper: 0 }, "no"],
        [{ zypper: 7 }, "zypper needs-rebooting exited with code 7:"],
        [{}, "unknown"],
    ] as const) {
        it(`prints "${expected}" with ${JSON.stringify(tools)}`, () => assert.equal(answerWith(tools), expected));
    }
});
