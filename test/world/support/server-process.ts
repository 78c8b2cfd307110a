/** Helpers for tests that run real servers: binaries, child processes, temporary folders and free ports. */
import { spawn, type SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { accessSync, constants, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";

const MAX_OUTPUT_LENGTH = 20_000;
const STOP_TIMEOUT_MS = 5000;

/** Searches for an executable in LAB_BIN, the folder that test/world/lab/components.sh fills, and then in PATH. */
export function findBinary(name: string): string | undefined {
    const folders = [process.env["LAB_BIN"] ?? "", ...(process.env["PATH"] ?? "").split(delimiter)];
    return folders
        .filter((folder) => folder !== "")
        .map((folder) => join(folder, name))
        .find(isExecutable);
}

export function isExecutable(path: string): boolean {
    try {
        accessSync(path, constants.X_OK);
        return true;
    } catch {
        return false;
    }
}

/** A server process that a test started. */
export class ServerProcess {
    protected readonly child;
    /** Resolves when the process has exited. */
    private readonly closed: Promise<void>;
    private recentOutput = "";

    constructor(
        private readonly path: string,
        args: readonly string[],
        options: Pick<SpawnOptions, "cwd" | "env"> = {},
    ) {
        this.child = spawn(path, args, { ...options, stdio: ["ignore", "pipe", "pipe"] });
        for (const stream of [this.child.stdout, this.child.stderr])
            stream.on(
                "data",
                (chunk) => (this.recentOutput = `${this.recentOutput}${chunk}`.slice(-MAX_OUTPUT_LENGTH)),
            );
        this.closed = new Promise((resolve) => this.child.once("close", () => resolve()));
    }

    /** Polls `ready` until it returns true. Throws with the process's output if it exits or the timeout expires. */
    async waitUntil(ready: () => Promise<boolean>, timeoutMs: number): Promise<void> {
        const deadline = performance.now() + timeoutMs;
        while (!(await ready().catch(() => false))) {
            if (this.child.exitCode !== null || performance.now() > deadline) {
                throw new Error(`${this.path} did not become ready:\n${this.recentOutput}`);
            }
            await new Promise((resolve) => setTimeout(resolve, 100));
        }
    }

    exited(): Promise<void> {
        return this.closed;
    }

    /** Sends SIGTERM, followed by SIGKILL if the process does not exit in time. */
    async stop(): Promise<void> {
        if (this.child.exitCode !== null || this.child.signalCode !== null) return;
        // A suspended process does not handle SIGTERM.
        this.resume();
        this.child.kill("SIGTERM");
        const timer = setTimeout(() => this.child.kill("SIGKILL"), STOP_TIMEOUT_MS);
        await this.closed;
        clearTimeout(timer);
    }

    /** Freezes the process, as if its machine had gone to sleep. */
    suspend(): void {
        this.child.kill("SIGSTOP");
    }

    resume(): void {
        this.child.kill("SIGCONT");
    }
}

export function temporaryFolder(prefix: string) {
    const path = mkdtempSync(join(tmpdir(), `${prefix}-`));
    return {
        path,
        /** Writes a file that only its owner can read, and returns the file's path. */
        write: (name: string, content: string): string => {
            writeFileSync(join(path, name), content, { mode: 0o600 });
            return join(path, name);
        },
        remove: () => rmSync(path, { recursive: true, force: true }),
    };
}

/** Starts the server on a loopback port that the kernel chooses, and returns the port. */
export async function listenOnLoopback(server: Server): Promise<number> {
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
}

/**
 * Test ports lie below the ephemeral range (from 32768, on macOS from 49152), because the kernel could give a free
 * ephemeral port to another process at any time.
 */
const LOWEST_PORT = 10_000;
/** Each process uses its own block of ports, selected by its PID. */
const PORTS_PER_PROCESS = 100;
const PORT_BLOCKS = 200;
let portsTried = 0;

/** Returns loopback ports that are free, and that the kernel will not assign to another process. */
export async function freePorts(count: number): Promise<number[]> {
    const ports: number[] = [];
    for (let tries = 0; ports.length < count; tries += 1) {
        if (tries === PORTS_PER_PROCESS) throw new Error(`fewer than ${count} test ports are free`);
        portsTried += 1;
        const port = LOWEST_PORT + (process.pid % PORT_BLOCKS) * PORTS_PER_PROCESS + (portsTried % PORTS_PER_PROCESS);
        if (await isFree(port)) ports.push(port);
    }
    return ports;
}

export async function freePort(): Promise<number> {
    const [port = 0] = await freePorts(1);
    return port;
}

function isFree(port: number): Promise<boolean> {
    const server = createServer();
    return new Promise((resolve) => {
        server.once("error", () => resolve(false));
        server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
    });
}
