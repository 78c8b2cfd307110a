/** Reduces a node's k0s.yaml, flags and environment to one value for each setting, however the setting is spelled. */
import { isIPv6 } from "node:net";
import { posix } from "node:path";
import { formatPath, listFields } from "./config-fields";
import { allFlagValues, flagNames, listDisabledComponents, DATA_DIR, KUBELET_EXTRA_ARGS } from "../machine/flags";
import { parseRawArgs } from "./raw-args";
import { UNKNOWN, objectOrEmpty, stringify } from "../raw-object";
import { DEFAULT_VALUES, POD_RANGE_ARGUMENT, SERVICE_RANGE_ARGUMENT } from "./table";

/** Either a node's inputs, or the content of its files. */
export interface SettingSources {
    readonly k0sConfig?: unknown;
    readonly installFlags?: unknown;
    readonly environment?: unknown;
    readonly dataDir?: unknown;
    readonly kubeletRootDir?: unknown;
}

/** By the setting's name; see table.ts. */
export type SettingValues = ReadonlyMap<string, unknown>;

/** The values as they are written, including `null` and defaults. */
export function declaredValuesOf({ k0sConfig, installFlags, environment }: SettingSources): SettingValues {
    const fields = listFields({
        spec: k0sConfig === UNKNOWN ? UNKNOWN : objectOrEmpty(k0sConfig)["spec"],
        environment,
    });
    // k0s appends `rawArgs` to `extraArgs`, and the last occurrence of an argument wins.
    const rawArgs = fields
        .filter(({ path }) => path.at(-1) === "rawArgs")
        .flatMap(({ path, value }) =>
            parseArguments(value).map(([name, argument]) => ({
                path: [...path.slice(0, -1), "extraArgs", name],
                value: argument,
            })),
        );
    const args = Array.isArray(installFlags) ? installFlags.map(stringify) : [];
    // k0s.yaml overrides this flag, in which the dashes are optional.
    const managerArgs = allFlagValues(args, "--kube-controller-manager-extra-args").join(" ");
    const podRange = /\bcluster-cidr=([^\s"']+)/.exec(managerArgs)?.[1];
    return new Map<string, unknown>([
        ...(podRange === undefined ? [] : [[POD_RANGE_ARGUMENT, podRange] as const]),
        ...[...fields, ...rawArgs].map(({ path, value }) => [formatPath(path), value] as const),
        ...flagValuesOf(args),
    ]);
}

function flagValuesOf(args: readonly string[]): (readonly [name: string, value: unknown])[] {
    const names = flagNames(args).filter((name) => name.startsWith("-") && name !== "--disable-components");
    const kubeletArgs = parseArguments(
        allFlagValues(args, KUBELET_EXTRA_ARGS).join(" ").replace(/["']/g, "").split(/\s+/),
    );
    return [
        ...names.map((name) => [name, allFlagValues(args, name).join(",")] as const),
        ...listDisabledComponents(args).map((name) => [`--disable-components[${name}]`, true] as const),
        ...kubeletArgs.map(
            ([name, value]) =>
                [name === "root-dir" ? "--kubelet-root-dir" : `${KUBELET_EXTRA_ARGS}[${name}]`, value] as const,
        ),
    ];
}

/** Kubernetes accepts underscores in the names of flags. Skips stray words, which may be parts of a secret value. */
function parseArguments(list: unknown): (readonly [name: string, value: string])[] {
    return parseRawArgs(list)
        .filter(({ name, tokens }) => tokens[0]?.startsWith("-") === true && /^[\w-]+$/.test(name))
        .map(({ name, value = "true" }) => [name.replaceAll("_", "-"), value]);
}

/** The values that make a difference: without `null`, and without those that k0s would use anyway. */
export function effectiveValuesOf(sources: SettingSources): SettingValues {
    const declared = declaredValuesOf(sources);
    const dataDir = stringify(declared.get("--data-dir") ?? sources.dataDir ?? DATA_DIR);
    const defaults = new Map([
        ...DEFAULT_VALUES,
        ["--kubelet-root-dir", sources.kubeletRootDir ?? `${dataDir}/kubelet`],
        ["spec.storage.etcd.extraArgs.data-dir", `${dataDir}/etcd`],
        ["spec.network.primaryAddressFamily", defaultFamilyOf(declared)],
        [SERVICE_RANGE_ARGUMENT, rangesOf(declared, "serviceCIDR")],
        [POD_RANGE_ARGUMENT, rangesOf(declared, "podCIDR")],
    ]);
    const values = [...declared].map(([name, value]) => [name, normalize(name, value)] as const);
    return new Map(values.filter(([name, value]) => value !== null && value !== defaults.get(name)));
}

/** The CIDRs that the API server and the controller manager get. */
export function networkRangesOf(sources: SettingSources): { services: string[]; pods: string[] } {
    const declared = declaredValuesOf(sources);
    return {
        services: stringify(declared.get(SERVICE_RANGE_ARGUMENT) ?? rangesOf(declared, "serviceCIDR")).split(","),
        pods: stringify(declared.get(POD_RANGE_ARGUMENT) ?? rangesOf(declared, "podCIDR")).split(","),
    };
}

function defaultFamilyOf(declared: SettingValues): string {
    return isIPv6(stringify(declared.get("spec.api.address"))) ? "IPv6" : "IPv4";
}

/** The argument that k0s derives from `spec.network`, with the primary address family first. */
function rangesOf(declared: SettingValues, field: "serviceCIDR" | "podCIDR"): string {
    const read = (name: string): unknown =>
        declared.get(`spec.network.${name}`) ?? DEFAULT_VALUES.get(`spec.network.${name}`);
    if (read("dualStack.enabled") !== true) return stringify(read(field));
    const ranges = [read(field), read(`dualStack.IPv6${field}`)].map(stringify);
    return ((read("primaryAddressFamily") ?? defaultFamilyOf(declared)) === "IPv6" ? ranges.reverse() : ranges).join(
        ",",
    );
}

function normalize(name: string, value: unknown): unknown {
    // k0s passes an argument that is `null` in k0s.yaml as an empty string.
    if (value === null) return name.includes(".extraArgs.") ? "" : null;
    return name.endsWith("-dir") && typeof value === "string" ? posix.join(value, ".") : value;
}
