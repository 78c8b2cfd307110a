/** Pulumi's protocol does not tell a provider about `--target`, so this reads the CLI's own command line. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, realpathSync } from "node:fs";
import { engineAddress } from "../../basics/engine";
import { parsePulumiCommand, parseStackFlag } from "../../model/program/pulumi-command";

/** A shell script starts the provider, and a version manager may wrap `node`. */
const MAX_ANCESTORS = 8;
const QUERY_TIMEOUT_MS = 30_000;

export interface ProcessInfo {
    readonly parentId: number;
    readonly argv: readonly string[];
}

interface EngineProcess {
    readonly id: number;
    readonly args: readonly string[];
}

let cached: { readonly engine: EngineProcess | undefined } | undefined;

/** Undefined if they cannot be read. They may hold secrets, such as the value of `--config`. */
export function readEngineArguments(): readonly string[] | undefined {
    return readEngine()?.args;
}

/** For a program that the CLI has started. `address` is the engine's. */
export function readArgumentsOfAncestor(address: string): readonly string[] | undefined {
    return findEngine(process.ppid, address, readProcess)?.args;
}

/** For an inline program, which starts a CLI for each stack. Undefined on systems other than Linux. */
export function readArgumentsOfChild(stack: string): readonly string[] | undefined {
    const children = (process.platform === "linux" ? readdirSync("/proc") : []).flatMap((name) => {
        try {
            const { parentId, argv } = readProcess(Number(name));
            return parentId === process.pid && argv.some((word) => word.startsWith("--client=")) ? [argv.slice(1)] : [];
        } catch {
            // Not a process, or one that has exited.
            return [];
        }
    });
    const matching = children.filter((args) => (parseStackFlag(args) ?? stack).split("/").at(-1) === stack);
    return matching.length === 1 ? matching[0] : undefined;
}

/** The CLI's working directory, after `--cwd`. Undefined if it cannot be read, as on Windows. */
export function readEngineDirectory(): string | undefined {
    const id = process.platform === "win32" ? undefined : readEngine()?.id;
    if (id === undefined) return undefined;
    try {
        if (process.platform === "linux") return realpathSync(`/proc/${id}/cwd`);
        return realpathSync(/^n(.+)/m.exec(query("lsof", ["-a", "-p", String(id), "-d", "cwd", "-Fn"]))?.[1] ?? ".");
    } catch {
        return undefined;
    }
}

function readEngine(): EngineProcess | undefined {
    const address = engineAddress(process.argv);
    if (address === undefined) return undefined;
    cached ??= { engine: findEngine(process.ppid, `${address.host}:${address.port}`, readProcess) };
    // Behind an unusual wrapper, that ancestor may not be the CLI.
    return parsePulumiCommand(cached.engine?.args, {}).name === undefined ? undefined : cached.engine;
}

/**
 * The CLI is the nearest ancestor that does not pass the engine's address on, whatever its name. Its `args` may
 * begin with the rest of its path, behind an emulator or after a space.
 */
export function findEngine(
    parentId: number,
    address: string,
    read: (id: number) => ProcessInfo,
): EngineProcess | undefined {
    try {
        for (let id = parentId, depth = 0; id > 0 && depth < MAX_ANCESTORS; depth += 1) {
            const { argv, parentId: next } = read(id);
            if (!argv.some((word) => word.includes(address))) return { id, args: argv.slice(1) };
            id = next;
        }
    } catch {
        // The process has exited, or this system hides it.
    }
    return undefined;
}

function readProcess(id: number): ProcessInfo {
    if (process.platform === "linux")
        return {
            parentId: Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${id}/status`, "utf8"))?.[1]),
            argv: readFileSync(`/proc/${id}/cmdline`, "utf8").split("\0").slice(0, -1),
        };
    if (process.platform === "win32") {
        const script = `$p = Get-CimInstance Win32_Process -Filter 'ProcessId = ${id}'; $p.ParentProcessId; $p.CommandLine`;
        return parseWindowsProcess(query("powershell.exe", ["-NoProfile", "-NonInteractive", "-Command", script]));
    }
    // `ps` does not quote, so an argument that contains a space is split.
    const [parentId, ...argv] = query("ps", ["-ww", "-o", "ppid=", "-o", "args=", "-p", String(id)]).split(/\s+/);
    return { parentId: Number(parentId), argv };
}

/** The parent's ID, and then the command line, in which `"` groups words and `\"` is a quote. */
export function parseWindowsProcess(text: string): ProcessInfo {
    const words = text.match(/(?:\\"|"(?:\\"|[^"])*"|[^\s"])+/g) ?? [];
    const [parentId, ...argv] = words.map((word) => word.replace(/\\(")|"/g, "$1"));
    return { parentId: Number(parentId), argv };
}

function query(binary: string, args: readonly string[]): string {
    const options = { encoding: "utf8", timeout: QUERY_TIMEOUT_MS, windowsHide: true } as const;
    return execFileSync(binary, args, { ...options, stdio: ["ignore", "pipe", "ignore"] }).trim();
}
