/** Helpers for tests that run real servers: binaries, child processes, temporary folders and free ports. */
import { type ChildProcess, spawn } from "node:child_process";
import { accessSync, constants, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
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

/** True for a file that this user may run. */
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
    private output = "";
    private readonly child: ChildProcess;
    private readonly exited: Promise<void>;

    constructor(
        private readonly path: string,
        args: readonly string[],
    ) {
        this.child = spawn(path, args, { stdio: ["ignore", "pipe", "pipe"] });
        const keep = (chunk: Buffer): void => {
            this.output = (this.output + chunk.toString()).slice(-MAX_OUTPUT_LENGTH);
        };
        this.child.stdout?.on("data", keep);
        this.child.stderr?.on("data", keep);
        this.exited = new Promise((resolve) => this.child.once("close", () => resolve()));
    }

    get pid(): number {
        return this.child.pid ?? 0;
    }

    /** Polls `ready` until it returns true. Throws with the process's output if it exits or the timeout expires. */
    async waitUntil(ready: () => Promise<boolean>, timeoutMs: number): Promise<void> {
        const deadline = performance.now() + timeoutMs;
        while (!(await ready().catch(() => false))) {
            if (this.child.exitCode !== null || performance.now() > deadline) {
                throw new Error(`${this.path} did not become ready:\n${this.output}`);
            }
            await new Promise((resolve) => setTimeout(resolve, 100));
        }
    }

    async stop(): Promise<void> {
        if (this.child.exitCode !== null || this.child.signalCode !== null) return;
        // A suspended process does not handle SIGTERM.
        this.child.kill("SIGCONT");
        this.child.kill("SIGTERM");
        const timer = setTimeout(() => this.child.kill("SIGKILL"), STOP_TIMEOUT_MS);
        await this.exited;
        clearTimeout(timer);
    }

    suspend(): void {
        this.child.kill("SIGSTOP");
    }

    resume(): void {
        this.child.kill("SIGCONT");
    }
}

export interface TemporaryFolder {
    readonly path: string;
    remove(): void;
}

export function temporaryFolder(name: string): TemporaryFolder {
    const path = mkdtempSync(join(tmpdir(), `${name}-`));
    return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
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
        if (tries === PORTS_PER_PROCESS) throw new Error(`no ${count} ports are free`);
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
