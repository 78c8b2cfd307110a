/** Pulumi's protocol does not tell a provider about `--target`, so this reads the CLI's own command line. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { engineAddress } from "../../basics/engine";

/** A shell script starts the provider, and a version manager may wrap `node`. */
const MAX_ANCESTORS = 8;
const QUERY_TIMEOUT_MS = 30_000;

export interface ProcessInfo {
    readonly parentId: number;
    readonly argv: readonly string[];
}

let cached: { readonly args: readonly string[] | undefined } | undefined;

/** Undefined if they cannot be read. They may hold secrets, such as the value of `--config`. */
export function readEngineArguments(): readonly string[] | undefined {
    const address = engineAddress(process.argv);
    if (address === undefined) return undefined;
    cached ??= { args: findEngineArguments(process.ppid, `${address.host}:${address.port}`, readProcess) };
    return cached.args;
}

/**
 * The CLI is the nearest ancestor that does not pass the engine's address on, whatever its name. The result may
 * begin with the rest of its path, behind an emulator or after a space.
 */
export function findEngineArguments(
    parentId: number,
    address: string,
    read: (id: number) => ProcessInfo,
): readonly string[] | undefined {
    try {
        for (let id = parentId, depth = 0; id > 0 && depth < MAX_ANCESTORS; depth += 1) {
            const { argv, parentId: next } = read(id);
            if (!argv.some((word) => word.includes(address))) return argv.slice(1);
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
