/** Finds and kills the processes of a Pulumi run, using /proc. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";

/** `cli` is `pulumi` itself, `provider` is the dynamic-provider process, and `other` is a launcher or a subprocess. */
export interface EngineProcess {
    readonly pid: number;
    readonly kind: "cli" | "provider" | "other";
}

/** False on systems without /proc, where tests that kill processes are skipped. */
export const canListProcesses = existsSync("/proc/self/environ");

/** Returns the processes whose environment contains `variable`, given as `NAME=value`. */
export function processesWithVariable(variable: string): EngineProcess[] {
    return (canListProcesses ? processIds() : []).flatMap((pid) => {
        if (!readProcEntries(pid, "environ").includes(variable)) return [];
        const command = readProcEntries(pid, "cmdline");
        return command.length === 0 ? [] : [{ pid: Number(pid), kind: kindOf(command) }];
    });
}

/** Sends SIGKILL. A process that has already exited is ignored. */
export function killProcess({ pid }: EngineProcess): void {
    try {
        process.kill(pid, "SIGKILL");
    } catch {
        // The process has already exited.
    }
}

export function processIds(): string[] {
    return readdirSync("/proc").filter((name) => /^\d+$/.test(name));
}

/** Returns an empty string if the process has exited or belongs to another user. */
export function readProcFile(pid: string, file: "cmdline" | "environ"): string {
    try {
        return readFileSync(`/proc/${pid}/${file}`, "utf8");
    } catch {
        return "";
    }
}

function readProcEntries(pid: string, file: "cmdline" | "environ"): string[] {
    return readProcFile(pid, file).split("\0").slice(0, -1);
}

function kindOf(command: readonly string[]): EngineProcess["kind"] {
    if (basename(command[0] ?? "") === "pulumi") return "cli";
    return command.some((part) => part.includes("/cmd/dynamic-provider")) ? "provider" : "other";
}
