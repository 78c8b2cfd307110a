/** Runs the demo in its own process group, so that Ctrl-C stops Pulumi and its plugins cleanly. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { temporaryFolder } from "../support/server-process";

/** How long the script may take to exit after Ctrl-C, before it is killed. */
const GRACE_PERIOD_MS = 30_000;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Runs a script in its own process group and temporary folder, and returns its exit code. In the terminal's group, the
 * Pulumi CLI would receive Ctrl-C twice, from the terminal and from the script, and exit without stopping its plugins.
 * So this process receives the signal alone and closes the IPC channel, which the script notices through `stopSignal`.
 */
export async function runInProcessGroup(script: string, onStop: () => void): Promise<number> {
    const folder = temporaryFolder("pulumi-mke-demo");
    const child = spawn(process.execPath, [...process.execArgv, script], {
        detached: true,
        stdio: ["ignore", "inherit", "inherit", "ipc"],
        env: { ...process.env, TMPDIR: folder.path },
    });
    const stop = (): void => {
        if (!child.connected) return;
        onStop();
        child.disconnect();
        setTimeout(() => child.pid !== undefined && process.kill(-child.pid, "SIGKILL"), GRACE_PERIOD_MS).unref();
    };
    for (const signal of SIGNALS) process.on(signal, stop);
    try {
        await once(child, "exit");
        return child.exitCode ?? 1;
    } finally {
        for (const signal of SIGNALS) process.off(signal, stop);
        folder.remove();
    }
}

/** Returns a signal that aborts when the process that called `runInProcessGroup` receives a signal or exits. */
export function stopSignal(): AbortSignal {
    const stop = new AbortController();
    process.once("disconnect", () => stop.abort());
    process.channel?.unref();
    return stop.signal;
}
