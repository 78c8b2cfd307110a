import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { RootShell, type ScriptOutcome } from "../../../provider/adapters/host/root-shell";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { skipWithout } from "../../world/support/prerequisites";
import { SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { soon } from "./over-sshd";

async function runWith(channelTimeout: number, command: string): Promise<ScriptOutcome> {
    // The probes wake sshd up, so that it enforces the timeout punctually.
    const config = [`ChannelTimeout session:*=${channelTimeout}`, "ClientAliveInterval 1", "ClientAliveCountMax 60"];
    const sshd = await TestSshd.start({ config });
    const pool = new SshPool();
    try {
        const shell = new RootShell(pool.endpoint("127.0.0.1", sshd.connection()), "127.0.0.1", undefined);
        return await shell.run(
            "run-command",
            { COMMAND: command, LOCK_FILE: "/nonexistent/lock" },
            "running a hook",
            soon(),
        );
    } finally {
        pool.closeAll();
        sshd.stop();
    }
}

describe("a silent command on an sshd with ChannelTimeout @long", () => {
    it("outlasts the timeout, with its output unchanged", async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        const { stdout, stderr } = await runWith(6, "sleep 9; echo done");
        assert.deepEqual([stdout.toString(), stderr], ["0\ndone\n", ""]);
    });

    it("fails with an error that names the setting if the timeout is shorter than the heartbeat", async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        await assert.rejects(runWith(1, "sleep 5"), { name: "ConnectionError", message: /ChannelTimeout/ });
    });
});
