/**
 * Manages the host-specific entries of `spec.api.sans`. An annotation in k0s.yaml distinguishes them from cluster-wide
 * entries.
 */
import { isIP } from "node:net";
import { DNS_NAME, normalAddress, shareAddress } from "../../model/addresses";
import { textOf } from "../../model/bag";
import { type Tree, treeOf } from "../tree";

const ANNOTATION = "pulumi-mke/host-sans";
/** k0s includes these names in every API server certificate. */
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];

/**
 * The extra SAN that a host needs in order to be reached as `name`. Empty if `name` is one of the host's interface
 * `addresses`, because k0s adds those itself.
 */
export function sansFor(name: string, addresses: readonly string[]): string[] {
    const san = normalAddress(name);
    // k0s fails to start if a SAN is neither an IP address nor a DNS name.
    const isValid = isIP(san) !== 0 || DNS_NAME.test(san);
    return isValid && !shareAddress([san], [...addresses, ...LOOPBACK]) ? [san] : [];
}

export function sansIn(config: unknown): string[] {
    const { sans } = treeOf(treeOf(treeOf(config)["spec"])["api"]);
    return Array.isArray(sans) ? sans.map(textOf) : [];
}

export function hostSansIn(config: Tree): string[] {
    const marked = treeOf(treeOf(config["metadata"])["annotations"])[ANNOTATION];
    return typeof marked === "string" ? sansIn(config).filter((san) => marked.split(",").includes(san)) : [];
}

/** Replaces the host-specific SANs. A name that is already a cluster-wide SAN is not marked as host-specific. */
export function withHostSans(config: Tree, names: readonly string[]): Tree {
    const before = hostSansIn(config);
    const shared = sansIn(config).filter((san) => !before.includes(san));
    const own = names.filter((name) => !shareAddress([name], shared));
    if (before.length + own.length === 0) return config;
    const sans = [...shared, ...own];
    const listed = withValue(config, ["spec", "api", "sans"], sans.length === 0 ? undefined : sans);
    return withValue(listed, ["metadata", "annotations", ANNOTATION], own.join(",") || undefined);
}

/** Sets the value at a key path. An undefined value deletes the key, and any parent map that becomes empty. */
function withValue(tree: Tree, [key = "", ...rest]: readonly string[], value: unknown): Tree {
    const inner = rest.length === 0 ? undefined : withValue(treeOf(tree[key]), rest, value);
    const result = inner === undefined ? value : Object.keys(inner).length === 0 ? undefined : inner;
    const { [key]: _, ...others } = tree;
    return result === undefined ? others : { ...tree, [key]: result };
}
