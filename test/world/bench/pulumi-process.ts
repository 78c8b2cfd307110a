/** A child process that runs one Pulumi program, so that the program's peak memory can be measured. */
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import type { Engine } from "../support/engine";
import { secondsOf } from "./measure";
import { serve } from "./bench-process";
import { withEngine } from "./setup";
import type { SshHost } from "./simulation-process";

export interface BenchStack {
    /** The path of the Pulumi CLI. */
    readonly cli: string;
    /** Whether the program declares a worker or a trivial dynamic resource for each of `hosts`. */
    readonly kind: "workers" | "trivial";
    readonly controllers: readonly SshHost[];
    readonly hosts: readonly SshHost[];
    /** The file to which `deploy` exports the state, and from which `preview` imports it. */
    readonly stateFile: string;
}

export interface PreviewCost {
    readonly seconds: number;
    /** The sum of the peak memory of the program, the CLI and the provider, in MiB. */
    readonly memory: number;
}

export type PulumiMethods = typeof methods;

const MEMORY_SAMPLE_INTERVAL_MS = 250;

const TRIVIAL_PROVIDER: pulumi.dynamic.ResourceProvider<{ host: string }> = {
    create: (inputs) => Promise.resolve({ id: inputs.host, outs: inputs }),
};

class TrivialResource extends pulumi.dynamic.Resource {}

function programOf({ kind, controllers, hosts }: BenchStack): PulumiFn {
    return async () => {
        if (kind === "trivial") {
            for (const { host } of hosts) new TrivialResource(TRIVIAL_PROVIDER, host, { host });
            return;
        }
        const { MkeWorkerPool } = await import("pulumi-mke");
        const byKey = Object.fromEntries(hosts.map((machine, index) => [`w${index + 1}`, machine]));
        new MkeWorkerPool("pool", { cluster: { controllers: [...controllers] }, hosts: byKey });
    };
}

/** Returns the peak resident memory of a process, or 0 if the process has exited. */
function peakMiB(pid: number): number {
    try {
        return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) / 1024;
    } catch {
        return 0;
    }
}

function withStack<T>({ cli }: BenchStack, action: (engine: Engine) => Promise<T>): Promise<T> {
    return withEngine(cli, action, { show: () => undefined });
}

const methods = {
    deploy: (stack: BenchStack): Promise<void> =>
        withStack(stack, async (engine) => {
            // Otherwise the engine rewrites the whole state for each resource.
            process.env["PULUMI_SKIP_CHECKPOINTS"] = "true";
            await engine.up(programOf(stack), { parallel: 64 });
            await writeFile(stack.stateFile, JSON.stringify(await engine.state()));
        }),

    preview: (stack: BenchStack): Promise<PreviewCost> =>
        withStack(stack, async (engine) => {
            await engine.command("stack", "import", "--file", stack.stateFile);
            const peaks = new Map<number, number>();
            const timer = setInterval(() => {
                for (const { pid } of engine.processes()) peaks.set(pid, Math.max(peaks.get(pid) ?? 0, peakMiB(pid)));
            }, MEMORY_SAMPLE_INTERVAL_MS);
            const seconds = await secondsOf(async () => {
                const { same = 0, ...changes } = await engine.preview(programOf(stack));
                if (same < stack.hosts.length || Object.keys(changes).length > 0)
                    throw new Error(`the preview is not empty: ${JSON.stringify({ same, ...changes })}`);
            }).finally(() => clearInterval(timer));
            return { seconds, memory: [...peaks.values()].reduce((sum, peak) => sum + peak, peakMiB(process.pid)) };
        }),
};

serve(methods);
