/** Pulumi's protocol does not tell a provider about `--target`, so this reads the CLI's own command line. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { engineAddress } from "../../basics/engine";

/** A shell script starts the provider, and a version manager may wrap `node`. */
const MAX_ANCESTORS = 4;

interface ProcessInfo {
    readonly parentId: number;
    readonly argv: readonly string[];
}

/** Undefined if they cannot be read, as on Windows. They may hold secrets, such as the value of `--config`. */
export function readEngineArguments(): readonly string[] | undefined {
    if (engineAddress(process.argv) === undefined) return undefined;
    try {
        for (let id = process.ppid, depth = 0; id > 0 && depth < MAX_ANCESTORS; depth += 1) {
            const { parentId, argv } = process.platform === "linux" ? readFromProc(id) : readWithPs(id);
            if (basename(argv[0] ?? "") === "pulumi") return argv.slice(1);
            id = parentId;
        }
    } catch {
        // The process has exited, or this system hides it.
    }
    return undefined;
}

function readFromProc(id: number): ProcessInfo {
    return {
        parentId: Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${id}/status`, "utf8"))?.[1]),
        argv: readFileSync(`/proc/${id}/cmdline`, "utf8").split("\0").slice(0, -1),
    };
}

/** `ps` does not quote, so an argument that contains a space is split. */
function readWithPs(id: number): ProcessInfo {
    const line = execFileSync("ps", ["-ww", "-o", "ppid=", "-o", "args=", "-p", String(id)], {
        encoding: "utf8",
        stdio: ["ignore", "pipe", "ignore"],
    });
    const [parentId, ...argv] = line.trim().split(/\s+/);
    return { parentId: Number(parentId), argv };
}
