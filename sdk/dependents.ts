/**
 * The engine shows a node to the provider only after its dependencies are done. So that a control plane can check and supply all hosts
 * up front, its first node carries the inputs of the nodes that wait for it.
 */
import { posix } from "node:path";
import type * as pulumi from "@pulumi/pulumi";
import { defined } from "../provider/basics/defined";
import { type Bag, isBag } from "../provider/model/bag";
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredDependent } from "../provider/model/intent";
import type { MkeControllerNodeArgs, NodeArgs } from "./args";
import { filesWithSums } from "./files";
import { ownerIn } from "./owner";
import { sdk } from "./program-sdk";
import type { FileArgs } from "./settings-args";

/** What checking a host and copying k0s to it needs. */
const CARRIED = [
    ...(["host", "connection", "role", "dataDir", "kubeletRootDir", "k0s", "registry", "upgrade"] as const),
    ...(["installFlags", "k0sConfig", "environment", "hooks", "adopt", "preflight", "timeouts"] as const),
    ...(["nodeName", "privateAddress"] as const),
];

/** Inputs that themselves wait for the control plane never resolve in time, and the SDK cannot tell which those are. */
const IDLE_MS = 10_000;

type DependentArgs = Omit<NodeArgs, "cluster">;

interface Entry extends Omit<DeclaredDependent, "inputs"> {
    readonly args: DependentArgs;
}

/** By anything that makes a worker wait for the control plane: the component, its `cluster` output, or a pool that waits for it. */
const registries = new WeakMap<object, Dependents>();

export class Dependents {
    private readonly entries: Entry[] = [];

    /** A bootstrap or an upgrade needs all workers. Otherwise only those are carried that may replace a dead node, which must not block a join. */
    constructor(private readonly needsAllWorkers: boolean) {}

    /** The list that a worker or a pool belongs in, if any. */
    static of(cluster: object, { parent, dependsOn }: pulumi.ResourceOptions = {}): Dependents | undefined {
        return [cluster, parent, dependsOn].flat().flatMap((link) => (link && registries.get(link)) ?? [])[0];
    }

    includeWorkersOf(...links: readonly object[]): void {
        for (const link of links) registries.set(link, this);
    }

    add(kind: NodeKind, name: string, args: DependentArgs, opts: pulumi.ResourceOptions = {}): void {
        if (kind === "worker" && !this.needsAllWorkers && args.onUnreachable === undefined) return;
        // The engine would not use these inputs.
        if (opts.ignoreChanges?.some((path) => /^(\*|k0s|upgrade|host)(\W|$)/.test(path)) === true) return;
        this.entries.push({ kind, owner: ownerIn(name, opts.parent), args });
    }

    /** Plain values, which add no dependency and have lost their secret marks. Gives up once no further node resolves for `IDLE_MS`. */
    async resolve(controlPlane: pulumi.Resource): Promise<DeclaredDependent[]> {
        // By then the program has declared the workers that follow the control plane.
        await new Promise((resolve) => controlPlane.urn.apply(resolve));
        const entries = [...this.entries];
        const resolved = new Map<Entry, DeclaredDependent["inputs"]>();
        let timer: NodeJS.Timeout | undefined;
        const idle = new Promise((resolve) => (timer = setTimeout(resolve, IDLE_MS)));
        const all = entries.map(async (entry) => {
            resolved.set(entry, await carriedInputs(entry.args));
            timer?.refresh();
        });
        await Promise.race([Promise.all(all), idle]);
        clearTimeout(timer);
        return entries.map((entry) => ({ kind: entry.kind, owner: entry.owner, inputs: resolved.get(entry) }));
    }
}

function carriedInputs(args: DependentArgs): Promise<DeclaredDependent["inputs"]> {
    const given: Partial<Record<keyof MkeControllerNodeArgs, unknown>> = args;
    const carried = Object.fromEntries(CARRIED.map((name) => [name, given[name]]));
    // Only an upgrade checks all files, and they can be large.
    const needed = args.upgrade === undefined ? knownBundles(args.files) : args.files;
    const files = needed === undefined ? undefined : filesWithSums(needed);
    return new Promise((resolve) => sdk.output(defined({ ...carried, files })).apply(resolve));
}

/** The files that may be image bundles, as far as the program gives plain values: an output may wait for the control plane. */
function knownBundles(files: unknown): Record<string, FileArgs> | undefined {
    const isPlain = (value: unknown): value is Bag => isBag(value) && !sdk.Output.isInstance(value);
    const bundles = Object.entries(isPlain(files) ? files : {}).flatMap(([path, file]) => {
        const { source, sha256 } = isPlain(file) ? file : {};
        if (typeof source !== "string" || posix.basename(posix.dirname(path)) !== "images") return [];
        return [[path, { source, ...(typeof sha256 === "string" && { sha256 }) }] as const];
    });
    return bundles.length === 0 ? undefined : Object.fromEntries(bundles);
}
