/** Finds and kills the processes of a Pulumi run, using /proc. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";

/** Real time within which a provider whose CLI was killed has ended; no stage here takes as long on the slowest machine. */
const LIMIT = 300_000;

/** `cli` is `pulumi` itself, `provider` is the dynamic-provider process, and `other` is a launcher or a subprocess. */
export interface EngineProcess {
    readonly pid: number;
    readonly kind: "cli" | "provider" | "other";
}

/** False on systems without /proc, where tests that kill processes are skipped. */
export const canListProcesses = existsSync("/proc/self/environ");

/** Returns the processes whose environment contains `variable`, given as `NAME=value`. */
export function processesWithVariable(variable: string): EngineProcess[] {
    if (!canListProcesses) return [];
    return processIds().flatMap((pid) => {
        if (!readProcFile(pid, "environ").split("\0").includes(variable)) return [];
        const commandLine = readProcFile(pid, "cmdline");
        return commandLine === "" ? [] : [{ pid: Number(pid), kind: kindOf(commandLine) }];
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

/** Fails where a process of the engine lives on. */
export async function allEnded(engine: { processes(): EngineProcess[] }): Promise<void> {
    const end = performance.now() + LIMIT;
    while (engine.processes().length > 0) {
        assert.ok(performance.now() < end, `still running: ${JSON.stringify(engine.processes())}`);
        await new Promise((resolve) => setTimeout(resolve, 50));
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

function kindOf(commandLine: string): EngineProcess["kind"] {
    const [executable = ""] = commandLine.split("\0");
    if (basename(executable) === "pulumi") return "cli";
    return commandLine.includes("/cmd/dynamic-provider") ? "provider" : "other";
}
