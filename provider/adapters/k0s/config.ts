/**
 * Builds and updates a controller's k0s.yaml.
 *
 * All controllers need the same cluster-wide settings, but the user's `k0sConfig` input may list only some of them. So
 * when controller c2 (the "joiner") joins, it inherits the configuration of an existing controller c1 (the "helper").
 * c2's addresses replace c1's addresses, and `k0sConfig` is merged on top.
 *
 * `spec.api.sans` mixes cluster-wide names, such as a load balancer's name, with names of a single host ("host SANs").
 * An annotation in k0s.yaml lists the host SANs (see host-sans.ts). A `RawObject` is a parsed YAML map.
 */
import { isDeepStrictEqual } from "node:util";
import { isObject, type RawObject, objectOrEmpty } from "../../model/raw-object";
import { lacksUnicastPeer, stripHostSettings } from "./host-specific-config";
import { readNodeLocalBalancer } from "./network";
import { stringifyK0sYaml, parseK0sYaml } from "./yaml";
import type { NodeLocalBalancerType } from "../../model/network";
import { externalHostOf } from "./api-address";
import { readHostSans, withHostSans } from "./host-sans";

export interface JoinerAddresses {
    /** For `spec.api.address` and `spec.storage.etcd.peerAddress`. */
    readonly address: string;
    /** Entries of `spec.api.sans` for this host alone. */
    readonly sans?: readonly string[];
}

/**
 * Builds the joiner's k0s.yaml. The helper's host-specific settings are not inherited (safety.md 17). `userConfig` is
 * the `k0sConfig` input. A list in `userConfig` replaces the inherited list.
 */
export function configForJoiner(
    helperConfig: unknown,
    joiner: JoinerAddresses,
    userConfig: Readonly<Record<string, unknown>> | undefined,
): string {
    // The empty list removes the helper's host SANs. The cluster-wide SANs stay.
    const config = withHostSans(structuredClone(objectOrEmpty(helperConfig)), []);
    stripHostSettings(config, joiner.address);
    const merged = deepMerge(withAddresses(config, joiner.address), disableConflictingBalancer(userConfig, config));
    return stringifyK0sYaml(withHostSans(merged, joiner.sans ?? []));
}

/**
 * The configuration for the first controller of a new cluster. Workers need a load balancer to fail over between
 * controllers. So k0s's node-local load balancing is enabled by default, unless the user sets
 * `spec.api.externalAddress`. `type` is undefined if no node-local load balancer supports the nodes.
 */
export function configForNewCluster(
    userConfig: RawObject | undefined,
    type: NodeLocalBalancerType | undefined,
): RawObject {
    if (type === undefined || externalHostOf(userConfig) !== undefined) return userConfig ?? {};
    return deepMerge(
        nodeLocalBalancerConfig(type === "EnvoyProxy" ? { enabled: true } : { enabled: true, type }),
        userConfig ?? {},
    );
}

/**
 * k0s rejects a configuration with both an external address and node-local load balancing. That conflict can arise if
 * `userConfig` sets the address and the existing `config` sets `nodeLocalLoadBalancing.enabled`. In that case, this
 * function returns `userConfig` with `enabled` defaulting to false. Otherwise it adds nothing to `userConfig`.
 */
function disableConflictingBalancer(userConfig: RawObject | undefined, config: RawObject): RawObject {
    const hasConflict =
        externalHostOf(userConfig) !== undefined && readNodeLocalBalancer(config)["enabled"] !== undefined;
    return deepMerge(hasConflict ? nodeLocalBalancerConfig({ enabled: false }) : {}, userConfig ?? {});
}

function nodeLocalBalancerConfig(nodeLocalLoadBalancing: RawObject): RawObject {
    return { spec: { network: { nodeLocalLoadBalancing } } };
}

/** Notes for the user about a joining controller's k0s.yaml. They never include configuration values. */
export function notesForJoiner(helperConfig: unknown, joiner: JoinerAddresses): string[] {
    const config = structuredClone(isObject(helperConfig) ? helperConfig : {});
    const isMissingFromPeers = lacksUnicastPeer(config, joiner.address);
    const { droppedPaths } = stripHostSettings(config, joiner.address);
    const notes: string[] = [];
    if (droppedPaths.length > 0)
        notes.push(`host-specific settings were not copied to the node's k0s.yaml: ${droppedPaths.join(", ")}`);
    if (isMissingFromPeers)
        notes.push(
            `keepalived's unicastPeers in the other controllers' k0s.yaml do not name ${joiner.address}: add it there`,
        );
    return notes;
}

/** The inputs for computing the configuration that a controller joining at `address` would inherit. */
interface JoinContext {
    readonly helperConfig: unknown;
    readonly address: string;
}

/**
 * Applies a change of `k0sConfig` to a running controller's k0s.yaml, and keeps the file's other settings. Returns the
 * original text if nothing changes.
 *
 * If the user removes a setting from `k0sConfig`, the setting reverts to the value that the controller would inherit if
 * it joined now. Removed settings are found by comparing `desiredConfig` with `previousConfigs`, the earlier values of
 * `k0sConfig`. After an interrupted update there are several earlier values, because the file may hold any of them.
 */
export function applyConfigChange(
    currentYaml: string | undefined,
    joiner: JoinContext,
    previousConfigs: readonly (Readonly<Record<string, unknown>> | undefined)[],
    desiredConfig: Readonly<Record<string, unknown>> | undefined,
): string {
    const current = parseK0sYaml(currentYaml ?? "");
    const inherited = inheritedConfig(joiner);
    const initialConfig = isObject(current)
        ? current
        : { apiVersion: inherited["apiVersion"], kind: inherited["kind"] };
    // Set the host SANs aside and add them back below, so that a `sans` list in `k0sConfig` cannot overwrite them.
    const hostSans = readHostSans(initialConfig);
    const configWithoutHostSans = withHostSans(initialConfig, []);
    const overrides = disableConflictingBalancer(desiredConfig, configWithoutHostSans);
    let revertedConfig = configWithoutHostSans;
    for (const previousConfig of previousConfigs) {
        const previousOverrides = disableConflictingBalancer(previousConfig, configWithoutHostSans);
        revertedConfig = revertRemoved(revertedConfig, inherited, previousOverrides, overrides);
    }
    const result = withHostSans(deepMerge(revertedConfig, overrides), hostSans);
    const isSame = isObject(current) && isDeepStrictEqual(result, withHostSans(current, hostSans));
    return currentYaml !== undefined && isSame ? currentYaml : stringifyK0sYaml(result);
}

/**
 * The paths of settings that were removed from `k0sConfig` but stay in effect. A removed setting reverts to the helper
 * controller's value, so the removal changes nothing if the helper has the same value.
 */
export function findIneffectiveRemovals(
    joiner: JoinContext,
    previousConfigs: readonly (Readonly<Record<string, unknown>> | undefined)[],
    desiredConfig: Readonly<Record<string, unknown>> | undefined,
): string[] {
    const inherited = inheritedConfig(joiner);
    const paths = previousConfigs.flatMap((previousConfig) =>
        findRemovedInheritedPaths(inherited, previousConfig ?? {}, desiredConfig ?? {}),
    );
    return [...new Set(paths)];
}

function findRemovedInheritedPaths(
    inherited: RawObject,
    previousConfig: RawObject,
    desiredConfig: RawObject,
    prefix = "",
): string[] {
    return Object.entries(previousConfig).flatMap(([key, value]) => {
        const path = `${prefix}${key}`;
        const desiredValue = desiredConfig[key];
        if (isObject(value) && (desiredValue === undefined || isObject(desiredValue))) {
            return findRemovedInheritedPaths(
                objectOrEmpty(inherited[key]),
                value,
                objectOrEmpty(desiredValue),
                `${path}.`,
            );
        }
        return desiredValue === undefined && isDeepStrictEqual(inherited[key], value) ? [path] : [];
    });
}

function inheritedConfig({ helperConfig, address }: JoinContext): RawObject {
    return objectOrEmpty(parseK0sYaml(configForJoiner(helperConfig, { address }, undefined)));
}

/**
 * Reverts the settings that are in `previousConfig` but not in `desiredConfig`. Each setting gets its inherited value,
 * or is deleted if there is none. A value that no longer matches `previousConfig`, such as a manual edit, is kept.
 */
function revertRemoved(
    config: RawObject,
    inherited: RawObject,
    previousConfig: RawObject,
    desiredConfig: RawObject,
): RawObject {
    const result: Record<string, unknown> = { ...config };
    for (const [key, previousValue] of Object.entries(previousConfig)) {
        const currentValue = result[key];
        const desiredValue = desiredConfig[key];
        const isRemoved = desiredValue === undefined;
        if (isObject(previousValue) && isObject(currentValue) && (isRemoved || isObject(desiredValue))) {
            const remaining = revertRemoved(
                currentValue,
                objectOrEmpty(inherited[key]),
                previousValue,
                objectOrEmpty(desiredValue),
            );
            result[key] = Object.keys(remaining).length === 0 ? inherited[key] : remaining;
        } else if (isRemoved && isDeepStrictEqual(currentValue, previousValue)) {
            result[key] = inherited[key];
        }
    }
    return withoutUndefined(result);
}

/**
 * Builds the `helperConfig` that joiners inherit. `fileConfig` is the helper's k0s.yaml. `effectiveConfig` is the
 * configuration that the helper's k0s runs with, including all defaults. Only the addresses and ports are copied from
 * `effectiveConfig`. Copying everything would freeze the defaults of the helper's k0s version, such as image tags.
 */
export function inheritableConfig(fileConfig: unknown, effectiveConfig: unknown): unknown {
    if (!isObject(fileConfig)) return effectiveConfig;
    const { api, storage } = objectOrEmpty(objectOrEmpty(effectiveConfig)["spec"]);
    const { address, port, k0sApiPort, externalAddress } = objectOrEmpty(api);
    const { peerAddress } = objectOrEmpty(objectOrEmpty(storage)["etcd"]);
    return deepMerge(
        {
            spec: {
                api: withoutUndefined({ address, port, k0sApiPort, externalAddress }),
                storage: { etcd: withoutUndefined({ peerAddress }) },
            },
        },
        fileConfig,
    );
}

function withAddresses(config: RawObject, address: string): RawObject {
    return deepMerge(
        { apiVersion: "k0s.k0sproject.io/v1beta1", kind: "ClusterConfig", ...config },
        { spec: { api: { address }, storage: { type: "etcd", etcd: { peerAddress: address } } } },
    );
}

/** `overrides` wins; maps are merged, everything else is replaced. */
function deepMerge(base: RawObject, overrides: Readonly<Record<string, unknown>>): RawObject {
    const result: Record<string, unknown> = { ...base };
    for (const [key, value] of Object.entries(overrides)) {
        const baseValue = result[key];
        result[key] = isObject(baseValue) && isObject(value) ? deepMerge(baseValue, value) : value;
    }
    return result;
}

function withoutUndefined(values: RawObject): RawObject {
    return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined));
}
