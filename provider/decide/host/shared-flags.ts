import { splitFlag } from "../../model/machine/flags";
import type { Role } from "../../model/inputs";

/**
 * Flags that all controllers must share, each with its source in the k0s documentation (v1.36.3). All other flags are
 * per node, except those in cloud-provider.ts.
 */
const SHARED_FLAGS: Readonly<Record<string, { readonly takesValue: boolean }>> = {
    // dynamic-configuration.md: "on every controller in the cluster"
    "--enable-dynamic-config": { takesValue: false },
    // feature-gates.md: "must be consistent across all controllers in the cluster"
    "--feature-gates": { takesValue: true },
    // configuration.md, "Disabling controller components": a component is deployed unless every controller disables it
    "--disable-components": { takesValue: true },
    // system-monitoring.md: the metrics collector is cluster-wide, and every controller must feed it
    "--enable-metrics-scraper": { takesValue: false },
    // k0s-multi-node.md: "identical for all controller nodes"; the current leader's value applies to the whole cluster
    "--kube-controller-manager-extra-args": { takesValue: true },
};

export interface SharedFlagFacts {
    /** The k0s command line of the helper, the existing controller through which the cluster is accessed. */
    readonly helperArgs: readonly string[];
    /** The user's flags, which take precedence. */
    readonly installFlags: readonly string[];
}

/** The shared flags that a joining controller inherits from the helper. */
export function inheritedSharedFlags({
    helperArgs,
    installFlags,
    role,
}: SharedFlagFacts & { readonly role: Role }): string[] {
    if (role === "worker") return [];
    const userFlags = parseSharedFlags(installFlags);
    const inheritedFlags = [...parseSharedFlags(helperArgs)].filter(([name]) => !userFlags.has(name));
    return inheritedFlags.flatMap(([name, values]) =>
        values.map((value) => (value === "true" ? name : `${name}=${value}`)),
    );
}

/**
 * The names of shared flags that differ between a running controller and the helper, except those in `installFlags`.
 */
export function differingSharedFlags(
    controllerArgs: readonly string[],
    { helperArgs, installFlags }: SharedFlagFacts,
): string[] {
    const controllerFlags = parseSharedFlags(controllerArgs);
    const helperFlags = parseSharedFlags(helperArgs);
    const userFlags = parseSharedFlags(installFlags);
    return Object.keys(SHARED_FLAGS).filter(
        (name) => !userFlags.has(name) && normalizedValue(controllerFlags, name) !== normalizedValue(helperFlags, name),
    );
}

/** Ignores order and duplicates, and treats `false` as absent. */
function normalizedValue(flags: ReadonlyMap<string, readonly string[]>, name: string): string {
    const parts = (flags.get(name) ?? []).flatMap((value) => value.split(","));
    const isOff = parts.length === 1 && parts[0] === "false";
    return isOff ? "" : [...new Set(parts)].sort().join(",");
}

/** The values of the shared flags, by name. A hand-written unit may use `--flag value`. */
function parseSharedFlags(args: readonly string[]): ReadonlyMap<string, readonly string[]> {
    const valuesByName = new Map<string, string[]>();
    args.forEach((arg, index) => {
        const { name, value } = splitFlag(arg);
        const flag = SHARED_FLAGS[name];
        if (flag === undefined) return;
        const isValueInNextArg = flag.takesValue && !arg.includes("=");
        const effectiveValue = isValueInNextArg ? args[index + 1] : value;
        if (effectiveValue !== undefined) valuesByName.getOrInsert(name, []).push(effectiveValue);
    });
    return valuesByName;
}
