import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { it } from "mocha";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { temporaryFolder } from "../../world/support/server-process";
import { skipWithout } from "../../world/support/prerequisites";

it("a command never runs beside another one, but does beside a daemon that one has started", async function () {
    skipWithout(this, "flock");
    const folder = temporaryFolder("command");
    const run = async (command: string) => {
        const env = { ...process.env, COMMAND: `cd ${folder.path}; ${command}`, LOCK_FILE: join(folder.path, "lock") };
        return (await promisify(execFile)("/bin/sh", ["-euc", buildScriptBody("run-command")], { env })).stdout;
    };
    try {
        const daemon = "sh -c 'while [ -e started ]; do sleep 0.1; done' >/dev/null 2>&1 &";
        const first = run(`touch started; ${daemon} while [ -e started ] && [ ! -e stop ]; do sleep 0.1; done`);
        while (!existsSync(join(folder.path, "started"))) await sleep(20);
        assert.equal(await run("echo second"), "busy");
        writeFileSync(join(folder.path, "stop"), "");
        await first;
        assert.equal(await run("echo second"), "0\nsecond\n");
    } finally {
        folder.remove();
    }
});
