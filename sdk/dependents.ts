/**
 * Pulumi passes a node to the provider only after the node's dependencies are done. So that the provider can check all
 * hosts and copy k0s to them up front, a control plane's first node also receives the inputs of the nodes that depend
 * on it.
 */
import { posix } from "node:path";
import type * as pulumi from "@pulumi/pulumi";
import { omitUndefined } from "../provider/basics/omit-undefined";
import { type Bag, isBag } from "../provider/model/bag";
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredDependent } from "../provider/model/intent";
import type { MkeControllerNodeArgs, NodeArgs } from "./args";
import { filesWithChecksums } from "./files";
import { buildOwnerId } from "./owner";
import { sdk } from "./program-sdk";
import type { FileArgs } from "./settings-args";

/** The inputs that are needed to check a host and copy k0s to it. */
const FORWARDED_INPUTS = [
    ...(["host", "connection", "role", "dataDir", "kubeletRootDir", "k0s", "registry", "upgrade"] as const),
    ...(["installFlags", "k0sConfig", "environment", "hooks", "adopt", "preflight", "timeouts"] as const),
    ...(["nodeName", "privateAddress"] as const),
];

/**
 * How long to wait for further inputs to resolve. Without a limit, waiting for an input that depends on the control
 * plane would deadlock, and the Pulumi SDK cannot identify such inputs.
 */
const IDLE_TIMEOUT_MS = 10_000;

type DependentArgs = Omit<NodeArgs, "cluster">;

interface DependentEntry extends Omit<DeclaredDependent, "inputs"> {
    readonly args: DependentArgs;
}

/**
 * Keyed by each object through which a worker can depend on a control plane: the component, its `cluster` output, or a
 * dependent pool.
 */
const dependentsByDependency = new WeakMap<object, Dependents>();

/** A registry of the nodes that depend on one control plane's first node. */
export class Dependents {
    private readonly entries: DependentEntry[] = [];

    /**
     * `needsAllWorkers` is set for a bootstrap or an upgrade. Otherwise only workers with `onUnreachable` are included:
     * they may be replacing a dead node, which must not block a controller's join.
     */
    constructor(private readonly needsAllWorkers: boolean) {}

    /** Finds the registry of the control plane that a worker or a pool depends on, if any. */
    static findFor(cluster: object, { parent, dependsOn }: pulumi.ResourceOptions = {}): Dependents | undefined {
        return [cluster, parent, dependsOn]
            .flat()
            .flatMap((dependency) => (dependency && dependentsByDependency.get(dependency)) ?? [])[0];
    }

    /** Makes `findFor` return this registry for any worker or pool that depends on one of these objects. */
    includeWorkersOf(...dependencies: readonly object[]): void {
        for (const dependency of dependencies) dependentsByDependency.set(dependency, this);
    }

    add(kind: NodeKind, name: string, args: DependentArgs, opts: pulumi.ResourceOptions = {}): void {
        if (kind === "worker" && !this.needsAllWorkers && args.onUnreachable === undefined) return;
        // With `ignoreChanges`, Pulumi uses the stored values, so the program's values could be wrong.
        if (opts.ignoreChanges?.some((path) => /^(\*|k0s|upgrade|host)(\W|$)/.test(path)) === true) return;
        this.entries.push({ kind, owner: buildOwnerId(name, opts.parent), args });
    }

    /**
     * Resolves the dependents' inputs to plain values, which add no Pulumi dependency and are no longer marked as
     * secret. Stops waiting once no further node's inputs have resolved for `IDLE_TIMEOUT_MS`.
     */
    async resolve(controlPlane: pulumi.Resource): Promise<DeclaredDependent[]> {
        // Wait for the URN, which resolves asynchronously, so that the program has time to declare its workers.
        await new Promise((resolve) => controlPlane.urn.apply(resolve));
        const entries = [...this.entries];
        const resolvedInputs = new Map<DependentEntry, DeclaredDependent["inputs"]>();
        let timer: NodeJS.Timeout | undefined;
        const idleTimeout = new Promise((resolve) => (timer = setTimeout(resolve, IDLE_TIMEOUT_MS)));
        const resolutions = entries.map(async (entry) => {
            resolvedInputs.set(entry, await resolveForwardedInputs(entry.args));
            timer?.refresh();
        });
        await Promise.race([Promise.all(resolutions), idleTimeout]);
        clearTimeout(timer);
        return entries.map((entry) => ({ kind: entry.kind, owner: entry.owner, inputs: resolvedInputs.get(entry) }));
    }
}

function resolveForwardedInputs(args: DependentArgs): Promise<DeclaredDependent["inputs"]> {
    const allInputs: Partial<Record<keyof MkeControllerNodeArgs, unknown>> = args;
    const selectedInputs = Object.fromEntries(FORWARDED_INPUTS.map((name) => [name, allInputs[name]]));
    // Files can be large, so all of them are forwarded only for an upgrade, whose checks need them.
    const neededFiles = args.upgrade === undefined ? findPlainImageBundles(args.files) : args.files;
    const files = neededFiles === undefined ? undefined : filesWithChecksums(neededFiles);
    return new Promise((resolve) => sdk.output(omitUndefined({ ...selectedInputs, files })).apply(resolve));
}

/**
 * The entries of `files` that may be image bundles. Outputs are skipped, because they may depend on the control plane.
 */
function findPlainImageBundles(files: unknown): Record<string, FileArgs> | undefined {
    const isPlain = (value: unknown): value is Bag => isBag(value) && !sdk.Output.isInstance(value);
    const bundles = Object.entries(isPlain(files) ? files : {}).flatMap(([path, file]) => {
        const { source, sha256 } = isPlain(file) ? file : {};
        if (typeof source !== "string" || posix.basename(posix.dirname(path)) !== "images") return [];
        return [[path, { source, ...(typeof sha256 === "string" && { sha256 }) }] as const];
    });
    return bundles.length === 0 ? undefined : Object.fromEntries(bundles);
}
