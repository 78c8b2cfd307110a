import { normalAddress, shareAddress } from "../../model/addresses";
import { textOf } from "../../model/bag";
import { isTree, treeOf } from "../tree";
import { rawArgsIn, withValue } from "../../model/raw-args";

type Tree = Record<string, unknown>;

/** Maps an argument to its value for another host, or to undefined if it must be dropped. */
type Rule = (name: string, value: string) => string | undefined;

/** etcd arguments that are specific to one host or its join. k0s computes them for each host. */
const HOST_ETCD_ARGS = /^(name|listen-.*|advertise-.*|initial-.*)$/;
/** Addresses that mean the same on every host. */
const WILDCARD_OR_LOOPBACK = /^(0\.0\.0\.0|::|127\.\d+\.\d+\.\d+|::1|localhost)$/;

/**
 * Adapts one controller's k0s.yaml for a new controller at `ownAddress`, by removing or rewriting its host-specific
 * settings in place (safety.md 17). Returns the paths of the settings that were wholly or partly removed.
 */
export function stripHostSettings(config: Tree, ownAddress: string): { readonly dropped: readonly string[] } {
    const { api, storage, network } = treeOf(config["spec"]);
    const dropped = [
        ...changeArgs(api, "spec.api", apiRule),
        ...changeArgs(treeOf(storage)["etcd"], "spec.storage.etcd", etcdRule),
    ];
    setBindAddress(api, ownAddress);
    for (const instance of unicastInstances(network)) setUnicastSource(instance, ownAddress);
    return { dropped };
}

/** The custom data directories that etcd's arguments set, sorted. k0s's default directory is not included. */
export function etcdDirectoriesIn(config: unknown, flags: readonly string[] = ["data-dir", "wal-dir"]): string[] {
    const { extraArgs, rawArgs } = treeOf(treeOf(treeOf(treeOf(config)["spec"])["storage"])["etcd"]);
    const given = [
        ...Object.entries(treeOf(extraArgs)),
        ...rawArgsIn(rawArgs).map(({ name, value }) => [name, value] as const),
    ];
    const found = given.filter(([name]) => flags.includes(name)).map(([, value]) => textOf(value));
    return [...new Set(found.filter((path) => path.startsWith("/")))].sort();
}

/** True if keepalived uses unicast and does not list this address. */
export function lacksUnicastPeer(config: unknown, address: string): boolean {
    return unicastInstances(treeOf(treeOf(config)["spec"])["network"]).some(
        (instance) => !shareAddress(unicastAddresses(instance), [address]),
    );
}

const etcdRule: Rule = (name, value) => {
    // k0s checks its default etcd directory to see whether it has joined (controller.go, 1.36.3), so with a custom
    // `data-dir` it would rejoin at every start.
    if (name === "data-dir") return undefined;
    if (!HOST_ETCD_ARGS.test(name)) return value;
    if (name !== "listen-metrics-urls") return undefined;
    const urls = value.split(",").filter((url) => WILDCARD_OR_LOOPBACK.test(hostOf(url)));
    return urls.length === 0 ? undefined : urls.join(",");
};

const apiRule: Rule = (name, value) => (name === "advertise-address" ? undefined : value);

/** If the API server binds to a host-specific address, replaces that with the new controller's address. */
function setBindAddress(api: unknown, ownAddress: string): void {
    const ownOf = (address: string): string => (WILDCARD_OR_LOOPBACK.test(address) ? address : ownAddress);
    const { extraArgs, rawArgs } = treeOf(api) as Tree;
    const bound = treeOf(extraArgs)["bind-address"];
    if (typeof bound === "string") (extraArgs as Tree)["bind-address"] = ownOf(bound);
    if (!Array.isArray(rawArgs)) return;
    (api as Tree)["rawArgs"] = rawArgsIn(rawArgs).flatMap((arg) =>
        arg.name === "bind-address" ? withValue(arg, ownOf(arg.value ?? "")) : arg.words,
    );
}

function changeArgs(component: unknown, at: string, rule: Rule): string[] {
    if (!isTree(component)) return [];
    const changed: string[] = [];
    const applyRule = (kind: string, name: string, value: string): string | undefined => {
        const result = rule(name, value);
        if (result !== value) changed.push(`${at}.${kind}.${name}`);
        return result;
    };
    const { extraArgs, rawArgs } = component;
    if (isTree(extraArgs)) {
        const kept = Object.entries(extraArgs).flatMap(([name, value]): [string, unknown][] => {
            const result = applyRule("extraArgs", name, textOf(value));
            return result === undefined ? [] : [[name, result === textOf(value) ? value : result]];
        });
        (component as Tree)["extraArgs"] = Object.fromEntries(kept);
    }
    if (Array.isArray(rawArgs)) {
        (component as Tree)["rawArgs"] = rawArgsIn(rawArgs).flatMap((arg) => {
            const value = arg.value ?? "";
            const result = applyRule("rawArgs", arg.name, value);
            return result === undefined ? [] : result === value ? arg.words : withValue(arg, result);
        });
    }
    return changed;
}

function hostOf(url: string): string {
    return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, "") : "";
}

/**
 * Makes this host keepalived's unicast source and all others its peers. k0s rejects a source that is also a peer
 * (cplb.go, 1.36.3).
 */
function setUnicastSource(instance: Tree, ownAddress: string): void {
    const others = unicastAddresses(instance);
    instance["unicastSourceIP"] = ownAddress;
    instance["unicastPeers"] = [...new Set(others)].filter(
        (address) => normalAddress(address) !== normalAddress(ownAddress),
    );
}

/** The instance's peers and its source address. */
function unicastAddresses(instance: Tree): string[] {
    const source = instance["unicastSourceIP"];
    return [...peersOf(instance), ...(typeof source === "string" ? [source] : [])];
}

/** The VRRP instances that use unicast. */
function unicastInstances(network: unknown): Tree[] {
    const { keepalived } = treeOf(treeOf(network)["controlPlaneLoadBalancing"]);
    const { vrrpInstances } = treeOf(keepalived);
    if (!Array.isArray(vrrpInstances)) return [];
    return vrrpInstances.filter(isTree).filter((instance) => peersOf(instance).length > 0);
}

function peersOf({ unicastPeers }: Readonly<Record<string, unknown>>): string[] {
    return Array.isArray(unicastPeers) ? unicastPeers.map(textOf) : [];
}
