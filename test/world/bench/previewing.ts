/** A process that runs one Pulumi program, so that its memory is its own. */
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { Engine } from "../support/engine";
import { serve } from "./process";
import { secondsOf } from "./table";
import type { Machine } from "./world";

export interface Stack {
    readonly cli: string;
    readonly kind: "workers" | "trivial";
    readonly controllers: readonly Machine[];
    readonly hosts: readonly Machine[];
    /** Path of the exported state. */
    readonly state: string;
}

export interface PreviewCost {
    readonly seconds: number;
    /** MiB: the sum of the peaks of the program, the CLI and the provider. */
    readonly memory: number;
}

export type Previewing = typeof services;

/** Milliseconds. */
const SAMPLE_EVERY = 250;

const TRIVIAL: pulumi.dynamic.ResourceProvider<{ host: string }> = {
    create: (inputs) => Promise.resolve({ id: inputs.host, outs: inputs }),
};

class Trivial extends pulumi.dynamic.Resource {}

function programOf({ kind, controllers, hosts }: Stack): PulumiFn {
    return async () => {
        if (kind === "trivial") {
            for (const { host } of hosts) new Trivial(TRIVIAL, host, { host });
            return;
        }
        const { MkeWorkerPool } = await import("pulumi-mke");
        const byKey = Object.fromEntries(hosts.map((machine, index) => [`w${index + 1}`, machine]));
        new MkeWorkerPool("pool", { cluster: { controllers: [...controllers] }, hosts: byKey });
    };
}

function peakMiB(pid: number): number {
    try {
        return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) / 1024;
    } catch {
        return 0;
    }
}

async function withEngine<T>({ cli }: Stack, action: (engine: Engine) => Promise<T>): Promise<T> {
    const engine = await Engine.start(cli, { name: "bench" });
    return action(engine).finally(() => engine.close());
}

const services = {
    deploy: (stack: Stack): Promise<void> =>
        withEngine(stack, async (engine) => {
            // Otherwise the engine rewrites the whole state for each resource.
            process.env["PULUMI_SKIP_CHECKPOINTS"] = "true";
            await engine.up(programOf(stack), { parallel: 64 });
            await writeFile(stack.state, JSON.stringify(await engine.state()));
        }),

    preview: (stack: Stack): Promise<PreviewCost> =>
        withEngine(stack, async (engine) => {
            await engine.command("stack", "import", "--file", stack.state);
            const peaks = new Map<number, number>();
            const timer = setInterval(() => {
                for (const { pid } of engine.processes()) peaks.set(pid, Math.max(peaks.get(pid) ?? 0, peakMiB(pid)));
            }, SAMPLE_EVERY);
            const seconds = await secondsOf(async () => {
                const { same = 0, ...changes } = await engine.preview(programOf(stack));
                if (same < stack.hosts.length || Object.keys(changes).length > 0)
                    throw new Error(`the preview is not empty: ${JSON.stringify({ same, ...changes })}`);
            }).finally(() => clearInterval(timer));
            return { seconds, memory: [...peaks.values()].reduce((sum, one) => sum + one, peakMiB(process.pid)) };
        }),
};

serve(services);
