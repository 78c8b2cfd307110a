/**
 * Completes the node inputs that were parsed from a hosts file: applies the caller's overrides, derives the `cluster`
 * input and resolves references to local files.
 */
import { isDeepStrictEqual } from "node:util";
import type { Path } from "../adapters/local/yaml-text";
import { defined } from "../basics/defined";
import { type Bag, bagOf, isBag, isMissing } from "../model/bag";
import type { Listed, ListedHost } from "./listed";

/** Settings that the caller adds to those in the file. */
export interface Overrides {
    /** The input `connection.openSsh`, for each connection that specifies neither `openSsh` nor a bastion. */
    readonly openSsh?: boolean | Bag;
    /** Addresses of controllers that the file does not list. */
    readonly controllers?: readonly string[];
}

export function withOpenSsh(listed: Listed, { openSsh = false }: Overrides): Listed {
    if (openSsh === false) return listed;
    const routed = (bag: Bag): Bag => mapConnections(bag, (connection) => throughOpenSsh(connection, openSsh));
    const hosts = listed.hosts.map((host) => ({ ...host, inputs: routed(host.inputs) }));
    return { ...listed, hosts, cluster: routed(listed.cluster) };
}

/** Builds the `cluster` input that all nodes share. Its controllers default to those in the hosts file. */
export function clusterOf({ cluster, hosts }: Listed, { controllers: others = [] }: Overrides): Bag {
    const given: unknown = cluster["controllers"];
    if (given !== undefined) {
        const controllers = Array.isArray(given) ? given.concat(others) : given;
        return { ...cluster, controllers };
    }
    const own = hosts.filter(({ kind }) => kind === "controller");
    const first = (own[0] ?? hosts[0])?.inputs["connection"];
    const connection = cluster["connection"] ?? (others.length === 0 ? first : withoutHostKey(bagOf(first)));
    const controllers = [...new Set([...own.map((host) => controllerEntry(host, connection)), ...others])];
    return { ...cluster, controllers, ...defined({ connection }) };
}

/** A host key belongs to one machine, so it is never shared. */
export function withoutHostKey({ hostKey: _, ...connection }: Bag): Bag {
    return connection;
}

function controllerEntry({ inputs: { host, connection } }: ListedHost, shared: unknown): unknown {
    return isDeepStrictEqual(connection, shared) ? host : { host, connection };
}

function throughOpenSsh(connection: Bag, openSsh: true | Bag): Bag {
    const { keyPath, ...others } = connection;
    if (!isMissing(connection["openSsh"] ?? connection["proxy"])) return connection;
    if (typeof keyPath !== "string" || "privateKeyPassword" in connection) return { ...connection, openSsh };
    return { ...others, openSsh: { identityFile: keyPath, ...bagOf(openSsh) } };
}

/** Turns references to local files into values: real ones for a resource, or expressions for a generated program. */
export interface Resolver {
    /** `input`: the path of `keyPath` in the inputs. */
    readonly key: (path: string, input: Path) => unknown;
    readonly path: (path: string) => unknown;
}

/** Replaces `keyPath` with `privateKey` and resolves local paths, in the inputs of every host and of the cluster. */
export function withLocalFiles(listed: Listed, resolverFor: (entry: Path) => Resolver): Listed {
    const resolved = (given: Bag, entry: Path): Bag => {
        const resolver = resolverFor(entry);
        const inputs = mapConnections(given, (connection, at) => resolveConnection(connection, at, resolver));
        const { files, k0s } = inputs;
        const sources = Object.entries(bagOf(files)).map(
            ([path, file]) => [path, withPaths(file, ["source"], resolver.path)] as const,
        );
        return {
            ...inputs,
            ...(isBag(files) && { files: Object.fromEntries(sources) }),
            ...(isBag(k0s) && listed.resolvesBinaryPath && { k0s: withPaths(k0s, ["localPath"], resolver.path) }),
        };
    };
    const hosts = listed.hosts.map((host) => ({ ...host, inputs: resolved(host.inputs, host.at) }));
    return { ...listed, hosts, cluster: resolved(listed.cluster, ["cluster"]) };
}

function resolveConnection({ keyPath, proxy, openSsh, ...others }: Bag, at: Path, resolver: Resolver): Bag {
    // These paths are stored in the state, and `~` is expanded on whichever machine runs Pulumi.
    const portable = (path: string): unknown => (path.startsWith("~") ? path : resolver.path(path));
    return {
        ...others,
        ...defined({
            privateKey: typeof keyPath === "string" ? resolver.key(keyPath, [...at, "keyPath"]) : undefined,
            proxy: isBag(proxy) ? resolveConnection(proxy, [...at, "proxy"], resolver) : proxy,
            openSsh: withPaths(openSsh, ["configFile", "identityFile"], portable),
        }),
    };
}

function withPaths(value: unknown, names: readonly string[], resolve: Resolver["path"]): unknown {
    if (!isBag(value)) return value;
    return Object.fromEntries(
        Object.entries(value).map(([name, field]) => [
            name,
            names.includes(name) && typeof field === "string" ? resolve(field) : field,
        ]),
    );
}

/** Changes the connection of a host, or the connections of a cluster and its controllers. */
function mapConnections(bag: Bag, change: (connection: Bag, at: Path) => Bag, at: Path = []): Bag {
    const { connection, controllers } = bag;
    const changeController = (entry: unknown, index: number): unknown =>
        isBag(entry) ? mapConnections(entry, change, ["controllers", index]) : entry;
    return {
        ...bag,
        ...(isBag(connection) && { connection: change(connection, [...at, "connection"]) }),
        ...(Array.isArray(controllers) && { controllers: controllers.map(changeController) }),
    };
}
