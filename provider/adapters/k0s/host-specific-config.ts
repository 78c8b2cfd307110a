import { haveCommonAddress, hostOfUrl, isSameAddress } from "../../model/addresses";
import { isObject, objectOrEmpty, stringify, objectAt, asArray } from "../../model/raw-object";
import { parseRawArgs, replaceRawArgValue, componentArgs } from "../../model/settings/raw-args";

type MutableTree = Record<string, unknown>;

/** Maps an argument to its value for another host, or to undefined if it must be dropped. */
type ArgRewriter = (name: string, value: string) => string | undefined;

/** etcd arguments that are specific to one host or its join. k0s computes them for each host. */
const HOST_ETCD_ARGS = /^(name|listen-.*|advertise-.*|initial-.*)$/;
/** Addresses that mean the same on every host. */
const WILDCARD_OR_LOOPBACK = /^(0\.0\.0\.0|::|127\.\d+\.\d+\.\d+|::1|localhost)$/;

/**
 * Adapts one controller's k0s.yaml for a new controller at `joinerAddress`, by removing or rewriting its host-specific
 * settings in place (safety.md 17). Returns the paths of the settings that were wholly or partly removed.
 */
export function stripHostSettings(config: MutableTree, joinerAddress: string): string[] {
    const { api, storage, network } = objectOrEmpty(config["spec"]);
    const droppedPaths = [
        ...rewriteArgs(api, "spec.api", rewriteApiArg),
        ...rewriteArgs(objectOrEmpty(storage)["etcd"], "spec.storage.etcd", rewriteEtcdArg),
    ];
    setBindAddress(api, joinerAddress);
    for (const instance of unicastInstances(network)) setUnicastSource(instance, joinerAddress);
    return droppedPaths;
}

/** The custom data directories that etcd's arguments set, sorted. k0s's default directory is not included. */
export function findEtcdDirectories(config: unknown): string[] {
    const args = componentArgs(objectAt(config, "spec", "storage", "etcd"));
    const paths = args.filter(([name]) => ["data-dir", "wal-dir"].includes(name)).map(([, value]) => stringify(value));
    return [...new Set(paths.filter((path) => path.startsWith("/")))].sort();
}

/** True if keepalived uses unicast and does not list this address. */
export function lacksUnicastPeer(config: unknown, address: string): boolean {
    return unicastInstances(objectAt(config, "spec")["network"]).some(
        (instance) => !haveCommonAddress(unicastAddresses(instance), [address]),
    );
}

const rewriteEtcdArg: ArgRewriter = (name, value) => {
    // k0s checks its default etcd directory to see whether it has joined (controller.go, 1.36.3), so with a custom
    // `data-dir` it would rejoin at every start.
    if (name === "data-dir") return undefined;
    if (!HOST_ETCD_ARGS.test(name)) return value;
    if (name !== "listen-metrics-urls") return undefined;
    // Keep the metrics URLs that work on any host.
    const urls = value.split(",").filter((url) => WILDCARD_OR_LOOPBACK.test(hostOfUrl(url) ?? ""));
    return urls.length === 0 ? undefined : urls.join(",");
};

const rewriteApiArg: ArgRewriter = (name, value) => (name === "advertise-address" ? undefined : value);

/** If the API server binds to a host-specific address, replaces that with the new controller's address. */
function setBindAddress(api: unknown, joinerAddress: string): void {
    const rewriteAddress = (address: string): string => (WILDCARD_OR_LOOPBACK.test(address) ? address : joinerAddress);
    const { extraArgs, rawArgs } = objectOrEmpty(api) as MutableTree;
    const bindAddress = objectOrEmpty(extraArgs)["bind-address"];
    if (typeof bindAddress === "string") (extraArgs as MutableTree)["bind-address"] = rewriteAddress(bindAddress);
    if (!Array.isArray(rawArgs)) return;
    (api as MutableTree)["rawArgs"] = parseRawArgs(rawArgs).flatMap((arg) =>
        arg.name === "bind-address" ? replaceRawArgValue(arg, rewriteAddress(arg.value ?? "")) : arg.tokens,
    );
}

/**
 * Applies `rule` in place to the component's arguments, which k0s.yaml holds in a map (`extraArgs`) and a list
 * (`rawArgs`). Returns the paths of the arguments that were changed or dropped.
 */
function rewriteArgs(component: unknown, configPath: string, rule: ArgRewriter): string[] {
    if (!isObject(component)) return [];
    const changedPaths: string[] = [];
    const applyRule = (kind: string, name: string, value: string): string | undefined => {
        const result = rule(name, value);
        if (result !== value) changedPaths.push(`${configPath}.${kind}.${name}`);
        return result;
    };
    const { extraArgs, rawArgs } = component;
    if (isObject(extraArgs)) {
        const keptArgs: [string, unknown][] = [];
        for (const [name, value] of Object.entries(extraArgs)) {
            const text = stringify(value);
            const result = applyRule("extraArgs", name, text);
            // An unchanged value keeps its YAML type.
            if (result !== undefined) keptArgs.push([name, result === text ? value : result]);
        }
        (component as MutableTree)["extraArgs"] = Object.fromEntries(keptArgs);
    }
    if (Array.isArray(rawArgs)) {
        (component as MutableTree)["rawArgs"] = parseRawArgs(rawArgs).flatMap((arg) => {
            const value = arg.value ?? "";
            const result = applyRule("rawArgs", arg.name, value);
            if (result === undefined) return [];
            return result === value ? arg.tokens : replaceRawArgValue(arg, result);
        });
    }
    return changedPaths;
}

/**
 * Makes this host keepalived's unicast source and all others its peers. k0s rejects a source that is also a peer
 * (cplb.go, 1.36.3).
 */
function setUnicastSource(instance: MutableTree, joinerAddress: string): void {
    const addresses = unicastAddresses(instance);
    instance["unicastSourceIP"] = joinerAddress;
    instance["unicastPeers"] = [...new Set(addresses)].filter((address) => !isSameAddress(address, joinerAddress));
}

/** The instance's peers and its source address. */
function unicastAddresses(instance: MutableTree): string[] {
    const source = instance["unicastSourceIP"];
    return [...peersOf(instance), ...(typeof source === "string" ? [source] : [])];
}

/** The VRRP instances that use unicast. */
function unicastInstances(network: unknown): MutableTree[] {
    const { vrrpInstances } = objectAt(network, "controlPlaneLoadBalancing", "keepalived");
    return asArray(vrrpInstances)
        .filter(isObject)
        .filter((instance) => peersOf(instance).length > 0);
}

function peersOf({ unicastPeers }: Readonly<Record<string, unknown>>): string[] {
    return Array.isArray(unicastPeers) ? unicastPeers.map(stringify) : [];
}
