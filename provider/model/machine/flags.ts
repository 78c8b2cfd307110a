import { isDeepStrictEqual } from "node:util";
import { parseRawArgs } from "../settings/raw-args";

/** k0s's default data directory (k0s 1.36.3, pkg/constant). */
export const DATA_DIR = "/var/lib/k0s";
export const DEFAULT_K0S_PATH = "/usr/local/bin/k0s";
export const KUBELET_EXTRA_ARGS = "--kubelet-extra-args";

/** `k0s install` expands short flags when it writes the service (k0s 1.36.3). */
const LONG_NAMES: Readonly<Record<string, string>> = { "-d": "--debug", "-v": "--verbose", "-l": "--logging" };

/**
 * Rewrites each flag as `--name=value`, so `--debug` becomes `--debug=true`. Keeps the order, because flags may repeat.
 */
export function normalizeFlags(flags: readonly string[]): string[] {
    return flags.map((flag) => {
        const { name, value } = splitFlag(flag);
        return `${name}=${value}`;
    });
}

/** Rewrites `--name value` as `--name=value`, and drops the other words, so that no value can pass for a name. */
export function joinFlagValues(args: readonly string[]): string[] {
    const joined = parseRawArgs(args).map(({ tokens }) => tokens.join("="));
    return joined.filter((arg) => arg.startsWith("-"));
}

/** Whether both lists are equivalent. Order matters only among repetitions of the same flag. */
export function areFlagsEquivalent(before: readonly string[], after: readonly string[]): boolean {
    return changedFlagNames(before, after).length === 0;
}

/** Splits `--name=value`. A bare `--name` has the value "true". */
export function splitFlag(flag: string): { readonly name: string; readonly value: string } {
    const [, rawName = flag, value = "true"] = /^(-[^=]*)(?:=([\s\S]*))?$/.exec(flag) ?? [];
    return { name: LONG_NAMES[rawName] ?? rawName, value };
}

export function flagNames(flags: readonly string[]): string[] {
    return flags.map((flag) => splitFlag(flag).name);
}

export function allFlagValues(flags: readonly string[], name: string): string[] {
    return flags
        .map(splitFlag)
        .filter((flag) => flag.name === name)
        .map(({ value }) => value);
}

/** The last value of a flag with one of these names, written as `--flag=value` or `--flag value`. */
export function lastFlagValue(args: readonly string[], ...names: string[]): string | undefined {
    const values = args.flatMap((arg, index) => {
        if (names.includes(arg)) return args.slice(index + 1, index + 2);
        return names.filter((name) => arg.startsWith(`${name}=`)).map((name) => arg.slice(name.length + 1));
    });
    return values.at(-1);
}

/**
 * The node's configured IP addresses: `privateAddress`, or else the kubelet's `--node-ip` in `installFlags`. A
 * dual-stack node has two, with the primary address first.
 */
export function nodeIps(inputs: {
    readonly privateAddress?: string;
    readonly installFlags?: readonly string[];
}): string[] {
    const { privateAddress, installFlags = [] } = inputs;
    const addressList =
        privateAddress ?? /--node-ip[=\s]+(?<ips>[^\s"']+)/.exec(installFlags.join(" "))?.groups?.["ips"];
    return addressList?.split(",") ?? [];
}

/** Finds the kubelet's `--hostname-override` in k0s flags such as `--kubelet-extra-args=--hostname-override=w1`. */
export function hostnameOverride(flags: readonly string[]): string | undefined {
    return /--hostname-override[=\s]+["']?(?<name>[^\s"']+)/.exec(flags.join(" "))?.groups?.["name"];
}

/** Whether a boolean flag is set. Accepts the spellings of Go's `strconv.ParseBool`. */
export function isFlagEnabled(flags: readonly string[], name: string): boolean {
    return /^(1|t|true)$/i.test(allFlagValues(flags, name).at(-1) ?? "");
}

/** With dynamic configuration, k0s reads cluster-wide settings from the ClusterConfig object instead of k0s.yaml. */
export function usesDynamicConfig(flags: readonly string[]): boolean {
    return isFlagEnabled(flags, "--enable-dynamic-config");
}

export function listDisabledComponents(flags: readonly string[]): string[] {
    return parseRawArgs(flags).flatMap(({ name, value = "" }) =>
        name === "disable-components" ? value.split(",") : [],
    );
}

/** The kubelet refuses to start with most labels in these domains, so they are set through the API after the join. */
const RESERVED_LABEL = /(^|[./])(kubernetes|k8s)\.io\//;

/** The exceptions (k8s.io/kubelet, `IsKubeletLabel`), apart from deprecated labels and those that the kubelet overwrites. */
const SELF_ASSIGNABLE_LABEL = /(^|\.)(node|kubelet)\.kubernetes\.io\/|^topology\.kubernetes\.io\/(zone|region)$/;

export function mayKubeletSetLabel(key: string): boolean {
    return !RESERVED_LABEL.test(key) || SELF_ASSIGNABLE_LABEL.test(key);
}

/** The entries of k0s's `--labels` for the `labels` input. */
export function kubeletLabels(labels: Readonly<Record<string, string>>): string[] {
    return Object.entries(labels)
        .filter(([key]) => !RESERVED_LABEL.test(key))
        .map(([key, value]) => `${key}=${value}`);
}

export function changedFlagNames(before: readonly string[], after: readonly string[]): string[] {
    const names = [...new Set([...flagNames(before), ...flagNames(after)])];
    return names.filter((name) => !isDeepStrictEqual(allFlagValues(before, name), allFlagValues(after, name)));
}
