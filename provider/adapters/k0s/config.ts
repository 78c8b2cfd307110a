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
import { formatMessage } from "../../basics/message";
import { omitUndefined } from "../../basics/omit-undefined";
import type { HostPort } from "../../model/addresses";
import {
    type ConfigEdit,
    type EditedConfig,
    applyEdit,
    readReplacedValues,
    restoreValues,
    withReplacedValues,
} from "../../model/settings/config-edit";
import { listFields, readField, withField } from "../../model/settings/config-fields";
import { isObject, type RawObject, objectOrEmpty, objectAt } from "../../model/raw-object";
import { listFormerAddresses, readFormerAddresses, withFormerAddresses } from "./former-addresses";
import { lacksUnicastPeer, stripHostSettings } from "./host-specific-config";
import { readNodeLocalBalancer } from "./network";
import { stringifyK0sYaml, parseK0sYaml, rewriteK0sYaml } from "./yaml";
import type { NodeLocalBalancerType } from "../../model/checks/network";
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
 * the `k0sConfig` input. `declarer` (see `ReplacedValues`) is undefined for a cluster's first controller, whose values
 * replace none.
 */
export function configForJoiner(
    helperConfig: unknown,
    joiner: JoinerAddresses,
    userConfig: RawObject | undefined,
    declarer?: string,
): string {
    const helper = withoutAddedSans(objectOrEmpty(helperConfig));
    const record = readReplacedValues(helper);
    const inherited = moveToAddress(helper, joiner.address);
    const original = moveToAddress(restoreValues(helper, record.values), joiner.address);
    const desired = disableConflictingBalancer(userConfig, inherited);
    // A field that the joiner does not declare has been dropped only if the joiner's own control plane had set it.
    const values = record.values
        .filter(({ path }) => record.declarer === declarer || readField(desired, path) !== undefined)
        .map(({ path }) => ({ path, before: readField(original, path), applied: readField(inherited, path) }));
    // A value that the helper has without a record may date from the bootstrap, so it gets no record here either.
    const unrecorded = listFields(desired)
        .filter(({ path, value }) => declarer === undefined || isDeepStrictEqual(readField(inherited, path), value))
        .reduce<RawObject>((config, { path }) => withField(config, path, readField(desired, path)), {});
    const edit = { desired, lastGood: unrecorded, attempted: [], declarer: declarer ?? record.declarer };
    const { config } = applyEdit(withReplacedValues(inherited, { ...record, values }), edit, inherited);
    const formerAddresses = listFormerAddresses(objectOrEmpty(helperConfig), config, [undefined]);
    return stringifyK0sYaml(withFormerAddresses(withHostSans(config, joiner.sans ?? []), formerAddresses));
}

function moveToAddress(helperConfig: RawObject, address: string): RawObject {
    const config = structuredClone(helperConfig);
    stripHostSettings(config, address);
    return deepMerge(
        { apiVersion: "k0s.k0sproject.io/v1beta1", kind: "ClusterConfig", ...config },
        { spec: { api: { address }, storage: { type: "etcd", etcd: { peerAddress: address } } } },
    );
}

/** Sets aside the names that pulumi-mke has added, so that a `sans` list in `k0sConfig` cannot overwrite them. */
export function withoutAddedSans(config: RawObject): RawObject {
    return withHostSans(withFormerAddresses(config, []), []);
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
    const droppedPaths = stripHostSettings(config, joiner.address);
    const notes: string[] = [];
    if (droppedPaths.length > 0)
        notes.push(`host-specific settings were not copied to the node's k0s.yaml: ${droppedPaths.join(", ")}`);
    if (isMissingFromPeers)
        notes.push(
            formatMessage({
                what: `keepalived's unicastPeers in the other controllers' k0s.yaml do not name ${joiner.address}`,
                advice: "Add it there, and to their `k0sConfig` if that lists them.",
            }),
        );
    return notes;
}

/** What an edit of a controller's k0s.yaml needs to know about the cluster. */
interface EditContext {
    readonly helperConfig: unknown;
    readonly address: string;
    /** The API server of each worker, or undefined if that is not known. */
    readonly workerServers: readonly (HostPort | undefined)[];
}

/**
 * Applies a change of `k0sConfig` to a running controller's k0s.yaml, and keeps the file's other settings. `content` is
 * the original text if nothing changes. A dropped field without a record gets the value that the controller would
 * inherit if it joined now.
 */
export function applyConfigChange(
    currentYaml: string | undefined,
    { helperConfig, address, workerServers }: EditContext,
    edit: ConfigEdit,
): Pick<EditedConfig, "kept"> & { readonly content: string } {
    const parsed = parseK0sYaml(currentYaml ?? "");
    const inherited = moveToAddress(withoutAddedSans(objectOrEmpty(helperConfig)), address);
    const current = isObject(parsed) ? parsed : { apiVersion: inherited["apiVersion"], kind: inherited["kind"] };
    const base = withoutAddedSans(current);
    const { config, kept } = applyEdit(base, withoutConflictingBalancer(edit, base), inherited);
    if (currentYaml !== undefined && isObject(parsed) && isDeepStrictEqual(config, base))
        return { content: currentYaml, kept };
    const result = withHostSans(config, readHostSans(current));
    // A former address that is no longer needed goes only when k0s restarts anyway.
    const formerAddresses = isDeepStrictEqual(config["spec"], base["spec"])
        ? readFormerAddresses(current)
        : listFormerAddresses(current, result, workerServers);
    return { content: rewriteK0sYaml(currentYaml ?? "", withFormerAddresses(result, formerAddresses)), kept };
}

/** Applies `disableConflictingBalancer` to each version of `k0sConfig`. */
export function withoutConflictingBalancer(edit: ConfigEdit, config: RawObject): ConfigEdit {
    const [desired, lastGood, ...attempted] = [edit.desired, edit.lastGood, ...edit.attempted].map((userConfig) =>
        disableConflictingBalancer(userConfig, config),
    );
    return { ...edit, desired, lastGood, attempted };
}

/**
 * Builds the `helperConfig` that joiners inherit. `fileConfig` is the helper's k0s.yaml. `effectiveConfig` is the
 * configuration that the helper's k0s runs with, including all defaults. Only the addresses and ports are copied from
 * `effectiveConfig`. Copying everything would freeze the defaults of the helper's k0s version, such as image tags.
 */
export function inheritableConfig(fileConfig: unknown, effectiveConfig: unknown): unknown {
    if (!isObject(fileConfig)) return effectiveConfig;
    const { api, storage } = objectAt(effectiveConfig, "spec");
    const { address, port, k0sApiPort, externalAddress } = objectOrEmpty(api);
    const { peerAddress } = objectAt(storage, "etcd");
    return deepMerge(
        {
            spec: {
                api: omitUndefined({ address, port, k0sApiPort, externalAddress }),
                storage: { etcd: omitUndefined({ peerAddress }) },
            },
        },
        fileConfig,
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
