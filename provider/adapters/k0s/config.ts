import { isDeepStrictEqual } from "node:util";
import { isTree, type Tree, treeOf } from "../tree";
import { lacksUnicastPeer, stripHostSettings } from "./host-parts";
import { nodeLocalIn } from "./network";
import { k0sYaml, parseK0sYaml } from "./yaml";
import type { Balancer } from "../../model/network";
import { externalHostOf } from "./api-address";
import { hostSansIn, withHostSans } from "./host-sans";

export interface JoinerAddresses {
    /** For `spec.api.address` and `spec.storage.etcd.peerAddress`. */
    readonly address: string;
    /** Entries of `spec.api.sans` for this host alone. */
    readonly sans?: readonly string[];
}

/**
 * Builds a joining controller's k0s.yaml: the configuration of an existing controller (the helper) without its host-specific settings
 * (safety.md 17), plus the joiner's addresses, deep-merged with the user's settings. The user's lists replace existing ones.
 * `spec.api.sans` names the cluster's endpoints, so it is kept, except for entries that are marked as the helper's own.
 */
export function configForJoiner(
    helperConfig: unknown,
    own: JoinerAddresses,
    user: Readonly<Record<string, unknown>> | undefined,
): string {
    const config = withHostSans(structuredClone(treeOf(helperConfig)), []);
    stripHostSettings(config, own.address);
    const merged = merge(withAddresses(config, own.address), withoutBalancer(user, config));
    return k0sYaml(withHostSans(merged, own.sans ?? []));
}

/** Several controllers need load balancing, so a new cluster without an external address defaults to the node-local kind. */
export function configForNewCluster(user: Tree | undefined, type: Balancer | undefined): Tree {
    if (type === undefined || externalHostOf(user) !== undefined) return user ?? {};
    return merge(nodeLocal(type === "EnvoyProxy" ? { enabled: true } : { enabled: true, type }), user ?? {});
}

/**
 * Returns the user's settings, with node-local load balancing disabled if they set an external address and `config`
 * sets `nodeLocalLoadBalancing.enabled`. k0s rejects a configuration that uses both features.
 */
function withoutBalancer(user: Tree | undefined, config: Tree): Tree {
    const conflicts = externalHostOf(user) !== undefined && nodeLocalIn(config)["enabled"] !== undefined;
    return merge(conflicts ? nodeLocal({ enabled: false }) : {}, user ?? {});
}

function nodeLocal(nodeLocalLoadBalancing: Tree): Tree {
    return { spec: { network: { nodeLocalLoadBalancing } } };
}

/** Notes for the user about a joining controller's k0s.yaml. They never include configuration values. */
export function notesForJoiner(helperConfig: unknown, own: JoinerAddresses): string[] {
    const config = structuredClone(isTree(helperConfig) ? helperConfig : {});
    const isUnlisted = lacksUnicastPeer(config, own.address);
    const { dropped } = stripHostSettings(config, own.address);
    return [
        ...(dropped.length === 0
            ? []
            : [`host-specific settings were not copied to the node's k0s.yaml: ${dropped.join(", ")}`]),
        ...(isUnlisted
            ? [`keepalived's unicastPeers in the other controllers' k0s.yaml do not name ${own.address}: add it there`]
            : []),
    ];
}

/** The inputs for computing the configuration that a controller joining at `address` would inherit. */
interface Joiner {
    readonly helperConfig: unknown;
    readonly address: string;
}

/**
 * Applies a change of `k0sConfig` to a running controller's k0s.yaml (`own`), and keeps the node's other settings.
 * `before` lists the earlier values of `k0sConfig` that the file may contain; there are several if an update was
 * interrupted. A removed setting reverts to what a joining node would inherit. Returns the original text if nothing
 * changes.
 */
export function configAfter(
    own: string | undefined,
    joiner: Joiner,
    before: readonly (Readonly<Record<string, unknown>> | undefined)[],
    after: Readonly<Record<string, unknown>> | undefined,
): string {
    const current = parseK0sYaml(own ?? "");
    const base = inheritedConfig(joiner);
    const start = isTree(current) ? current : { apiVersion: base["apiVersion"], kind: base["kind"] };
    const [sans, shared] = [hostSansIn(start), withHostSans(start, [])];
    const wanted = withoutBalancer(after, shared);
    const dropped = before.reduce<Tree>(
        (config, earlier) => revertRemoved(config, base, withoutBalancer(earlier, shared), wanted),
        shared,
    );
    const result = withHostSans(merge(dropped, wanted), sans);
    const isSame = isTree(current) && isDeepStrictEqual(result, withHostSans(current, sans));
    return own !== undefined && isSame ? own : k0sYaml(result);
}

/**
 * The paths of settings that were removed from `k0sConfig` but stay in effect. A removed setting reverts to the helper
 * controller's value, so the removal changes nothing if the helper has the same value.
 */
export function keptByCluster(
    joiner: Joiner,
    before: readonly (Readonly<Record<string, unknown>> | undefined)[],
    after: Readonly<Record<string, unknown>> | undefined,
): string[] {
    const base = inheritedConfig(joiner);
    return [...new Set(before.flatMap((earlier) => removedButInherited(base, earlier ?? {}, after ?? {})))];
}

function removedButInherited(base: Tree, earlier: Tree, after: Tree, prefix = ""): string[] {
    return Object.entries(earlier).flatMap(([key, value]) => {
        const path = `${prefix}${key}`;
        const wanted = after[key];
        if (isTree(value) && (wanted === undefined || isTree(wanted))) {
            return removedButInherited(treeOf(base[key]), value, treeOf(wanted), `${path}.`);
        }
        return wanted === undefined && isDeepStrictEqual(base[key], value) ? [path] : [];
    });
}

function inheritedConfig({ helperConfig, address }: Joiner): Tree {
    return treeOf(parseK0sYaml(configForJoiner(helperConfig, { address }, undefined)));
}

/** Reverts each setting that only `earlier` has to its value in `base`, or deletes it. */
function revertRemoved(config: Tree, base: Tree, earlier: Tree, after: Tree): Tree {
    const result: Record<string, unknown> = { ...config };
    for (const [key, value] of Object.entries(earlier)) {
        const [here, wanted] = [result[key], after[key]];
        if (isTree(value) && isTree(here) && (wanted === undefined || isTree(wanted))) {
            const left = revertRemoved(here, treeOf(base[key]), value, treeOf(wanted));
            result[key] = Object.keys(left).length === 0 ? base[key] : left;
        } else if (wanted === undefined && isDeepStrictEqual(here, value)) {
            result[key] = base[key];
        }
    }
    return withoutUndefined(result);
}

/**
 * The configuration that joiners inherit: the helper's file, plus its effective addresses and ports. Copying the whole effective
 * configuration would pin the defaults of the helper's version, such as images.
 */
export function inheritableConfig(written: unknown, effectiveConfig: unknown): unknown {
    if (!isTree(written)) return effectiveConfig;
    const { api, storage } = treeOf(treeOf(effectiveConfig)["spec"]);
    const { address, port, k0sApiPort, externalAddress } = treeOf(api);
    const { peerAddress } = treeOf(treeOf(storage)["etcd"]);
    return merge(
        {
            spec: {
                api: withoutUndefined({ address, port, k0sApiPort, externalAddress }),
                storage: { etcd: withoutUndefined({ peerAddress }) },
            },
        },
        written,
    );
}

function withAddresses(config: Tree, address: string): Tree {
    return merge(
        { apiVersion: "k0s.k0sproject.io/v1beta1", kind: "ClusterConfig", ...config },
        { spec: { api: { address }, storage: { type: "etcd", etcd: { peerAddress: address } } } },
    );
}

/** `over` wins; maps are merged, everything else is replaced. */
function merge(base: Tree, over: Readonly<Record<string, unknown>>): Tree {
    const result: Record<string, unknown> = { ...base };
    for (const [key, value] of Object.entries(over)) {
        const before = result[key];
        result[key] = isTree(before) && isTree(value) ? merge(before, value) : value;
    }
    return result;
}

function withoutUndefined(values: Tree): Tree {
    return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined));
}
