/** A child process that runs one Pulumi program, so that the program's peak memory can be measured. */
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { serve } from "./bench-process";
import { secondsOf } from "./measure";
import { withEngine } from "./setup";
import type { SshHost } from "./simulation-process";

/** Whether the program declares a worker pool, or a trivial dynamic resource for each host. */
type StackKind = "pool" | "trivial";

interface StackSetup {
    /** The path of the Pulumi CLI. */
    readonly cli: string;
    readonly controllers: readonly SshHost[];
    readonly hosts: readonly SshHost[];
    /** The folder to which `deploy` exports the state, and from which `preview` imports the state. */
    readonly stateFolder: string;
}

const MEMORY_SAMPLE_INTERVAL_MS = 250;
const HIDE_OUTPUT = { show: () => undefined };

const TRIVIAL_PROVIDER: pulumi.dynamic.ResourceProvider<{ host: string }> = {
    create: (inputs) => Promise.resolve({ id: inputs.host, outs: inputs }),
};

class TrivialResource extends pulumi.dynamic.Resource {}

export const methods = {
    async deploy(kind: StackKind, setup: StackSetup): Promise<void> {
        await withEngine(setup.cli, HIDE_OUTPUT, async (engine) => {
            // Without this variable, the engine rewrites the whole state for each resource.
            process.env["PULUMI_SKIP_CHECKPOINTS"] = "true";
            await engine.up(programOf(kind, setup), { parallel: 64 });
            await writeFile(join(setup.stateFolder, kind), JSON.stringify(await engine.state()));
        });
    },

    /** Returns the preview's duration, and the sum of the peak memory of the program, the CLI and the provider. */
    preview: (kind: StackKind, setup: StackSetup, mode: "offline" | "live") =>
        withEngine(setup.cli, HIDE_OUTPUT, async (engine) => {
            await engine.command("stack", "import", "--file", join(setup.stateFolder, kind));
            process.env["PULUMI_MKE_PREVIEW"] = mode;
            const peaks = new Map<number, number>();
            const timer = setInterval(() => {
                for (const { pid } of engine.processes()) peaks.set(pid, Math.max(peaks.get(pid) ?? 0, peakMiB(pid)));
            }, MEMORY_SAMPLE_INTERVAL_MS);
            const seconds = await secondsOf(async () => {
                const { same = 0, ...changes } = await engine.preview(programOf(kind, setup));
                if (same < setup.hosts.length || Object.keys(changes).length > 0)
                    throw new Error(`the preview is not empty: ${JSON.stringify({ same, ...changes })}`);
            }).finally(() => clearInterval(timer));
            return { seconds, memoryMiB: [...peaks.values()].reduce((sum, peak) => sum + peak, peakMiB(process.pid)) };
        }),
};

function programOf(kind: StackKind, { controllers, hosts }: StackSetup): PulumiFn {
    return async () => {
        if (kind === "trivial") {
            for (const { host } of hosts) new TrivialResource(TRIVIAL_PROVIDER, host, { host });
            return;
        }
        const { MkeWorkerPool } = await import("pulumi-mke");
        const hostsByName = Object.fromEntries(hosts.map((host, index) => [`w${index + 1}`, host]));
        new MkeWorkerPool("pool", { cluster: { controllers: [...controllers] }, hosts: hostsByName });
    };
}

/** Returns the peak resident memory of a process (Linux's `VmHWM`), or 0 if the process has exited. */
function peakMiB(pid: number): number {
    try {
        return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) / 1024;
    } catch {
        return 0;
    }
}

serve(methods);
