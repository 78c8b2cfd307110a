/** Runs a real ssh-agent for tests, and sets environment variables such as SSH_AUTH_SOCK temporarily. */
import { execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { setEnvironment } from "./environment";
import { temporaryFolder } from "./server-process";

/** An ssh-agent process with a private socket. */
export class TestAgent {
    private readonly folder = temporaryFolder("mke-agent");
    readonly socket = join(this.folder.path, "agent");
    private readonly daemon = spawn("ssh-agent", ["-D", "-a", this.socket], { stdio: ["ignore", "pipe", "ignore"] });

    static async start(...keys: readonly string[]): Promise<TestAgent> {
        const agent = new TestAgent();
        const { daemon } = agent;
        // The agent prints its socket path as soon as it is listening.
        await new Promise((resolve, reject) => {
            daemon.stdout.once("data", resolve);
            daemon.once("error", reject).once("exit", (code) => reject(new Error(`ssh-agent exited with ${code}`)));
        });
        keys.forEach((key) => agent.add(key));
        return agent;
    }

    /** Adds a private key, given as text. The agent offers keys in the order in which they were added. */
    add(key: string): void {
        const env = { ...process.env, SSH_AUTH_SOCK: this.socket };
        execFileSync("ssh-add", ["-q", "-"], { input: key, env, stdio: ["pipe", "ignore", "pipe"] });
    }

    stop(): void {
        this.daemon.removeAllListeners("exit");
        this.daemon.kill("SIGTERM");
        this.folder.remove();
    }
}

/** Runs the action with these environment variables set, then restores their previous values. */
export async function withEnvironment<T>(values: Record<string, string>, action: () => Promise<T>): Promise<T> {
    const restore = setEnvironment(values);
    try {
        return await action();
    } finally {
        restore();
    }
}
