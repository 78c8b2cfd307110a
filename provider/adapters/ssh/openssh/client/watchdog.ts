/** Ends a child process if this process is killed, and so cannot clean up. */
import { type ChildProcess, spawn } from "node:child_process";

/** Nothing is ever written to the script's input, which ends when this process does. */
const SCRIPT = 'read -r line; kill -TERM "-$1"; [ -z "$2" ] || rm -rf "$2"';

/**
 * `child` must lead a process group. The end of its own input is not enough: `ssh` does not read while it waits for an
 * agent, or for a jump host that is silent. `directory` is removed too.
 */
export function endWithThisProcess(child: ChildProcess, directory = ""): void {
    if (child.pid === undefined) return;
    const args = ["-c", SCRIPT, "pulumi-mke-watchdog", String(child.pid), directory];
    const watchdog = spawn("/bin/sh", args, { detached: true, stdio: ["pipe", "ignore", "ignore"] });
    // The connection works without a watchdog.
    watchdog.on("error", () => undefined).unref();
    child.once("exit", () => watchdog.kill("SIGKILL"));
}
