/** Runs a real ssh-agent for tests. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { temporaryFolder, type TemporaryFolder } from "./server-process";

/** An ssh-agent process with a private socket. */
export class TestAgent {
    private constructor(
        private readonly folder: TemporaryFolder,
        private readonly daemon: ChildProcess,
    ) {}

    static async start(...keys: readonly string[]): Promise<TestAgent> {
        const folder = temporaryFolder("mke-agent");
        const socket = join(folder.path, "agent");
        const daemon = spawn("ssh-agent", ["-D", "-a", socket], { stdio: ["ignore", "pipe", "ignore"] });
        const agent = new TestAgent(folder, daemon);
        // The agent prints its socket path as soon as it is listening.
        await new Promise((resolve, reject) => {
            daemon.stdout.once("data", resolve);
            daemon.once("error", reject).once("exit", (code) => reject(new Error(`ssh-agent exited with ${code}`)));
        });
        keys.forEach((key) => agent.add(key));
        return agent;
    }

    get socket(): string {
        return join(this.folder.path, "agent");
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
export async function withEnvironment<T>(
    values: Readonly<Record<string, string>>,
    action: () => Promise<T>,
): Promise<T> {
    const before = Object.keys(values).map((name) => [name, process.env[name]] as const);
    Object.assign(process.env, values);
    try {
        return await action();
    } finally {
        for (const [name, value] of before) {
            if (value === undefined) Reflect.deleteProperty(process.env, name);
            else process.env[name] = value;
        }
    }
}
