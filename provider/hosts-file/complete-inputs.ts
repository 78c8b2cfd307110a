/**
 * Completes the node inputs that were parsed from a hosts file: applies the caller's overrides, derives the `cluster`
 * input and resolves references to local files. The inputs are not validated yet, so they are untyped objects (`RawObject`).
 */
import { isDeepStrictEqual } from "node:util";
import type { Path } from "../adapters/local/yaml-text";
import { omitUndefined } from "../basics/omit-undefined";
import { type RawObject, objectOrEmpty, isObject, isMissing } from "../model/raw-object";
import type { HostList, HostEntry } from "./host-list";

/** Settings that the caller adds to those in the file. */
export interface Overrides {
    /** The input `connection.openSsh`, for each connection that specifies neither `openSsh` nor a bastion. */
    readonly openSsh?: boolean | RawObject;
    /** The input `connection.tunnel`, for every connection. A k0sctl file has no field for it. */
    readonly tunnel?: "command" | undefined;
    /** Addresses of controllers that the file does not list. */
    readonly controllers?: readonly string[];
}

export function withConnectionOverrides(hostsFile: HostList, { openSsh = false, tunnel }: Overrides): HostList {
    if (openSsh === false && tunnel === undefined) return hostsFile;
    const apply = (entry: RawObject): RawObject =>
        mapConnections(entry, (connection) => ({
            ...(openSsh === false ? connection : toOpenSshConnection(connection, openSsh)),
            ...omitUndefined({ tunnel }),
        }));
    const hosts = hostsFile.hosts.map((host) => ({ ...host, inputs: apply(host.inputs) }));
    return { ...hostsFile, hosts, cluster: apply(hostsFile.cluster) };
}

/** Builds the `cluster` input that all nodes share. Its controllers default to those in the hosts file. */
export function buildClusterInput(
    { cluster, hosts }: HostList,
    { controllers: extraControllers = [] }: Overrides,
): RawObject {
    const explicitControllers: unknown = cluster["controllers"];
    if (explicitControllers !== undefined) {
        const controllers = Array.isArray(explicitControllers)
            ? explicitControllers.concat(extraControllers)
            : explicitControllers;
        return { ...cluster, controllers };
    }
    const controllerHosts = hosts.filter(({ kind }) => kind === "controller");
    const firstConnection = (controllerHosts[0] ?? hosts[0])?.inputs["connection"];
    // The extra controllers have no connection settings of their own. They use this shared connection, so they must not
    // inherit the first host's `hostKey`.
    const connection =
        cluster["connection"] ??
        (extraControllers.length === 0 ? firstConnection : withoutHostKey(objectOrEmpty(firstConnection)));
    const controllers = [
        ...new Set([...controllerHosts.map((host) => controllerEntry(host, connection)), ...extraControllers]),
    ];
    return { ...cluster, controllers, ...omitUndefined({ connection }) };
}

/** Makes a connection usable for other hosts. An SSH host key matches only one machine. */
export function withoutHostKey({ hostKey: _, ...connection }: RawObject): RawObject {
    return connection;
}

/** An entry of `cluster.controllers`. The address suffices if the controller uses the shared connection. */
function controllerEntry({ inputs: { host, connection } }: HostEntry, sharedConnection: unknown): unknown {
    return isDeepStrictEqual(connection, sharedConnection) ? host : { host, connection };
}

function toOpenSshConnection(connection: RawObject, openSsh: true | RawObject): RawObject {
    const { keyPath, ...otherFields } = connection;
    const { client } = objectOrEmpty(openSsh);
    const ownSettings = connection["openSsh"];
    // A k0sctl file has no field for `client`, so the option also applies to its `openSSH` hosts.
    if (client !== undefined && (ownSettings === true || isObject(ownSettings)))
        return { ...connection, openSsh: { client, ...objectOrEmpty(ownSettings) } };
    if (!isMissing(ownSettings ?? connection["proxy"])) return connection;
    // `keyPath` normally becomes OpenSSH's `identityFile`. A key with a password keeps its `keyPath`, which later
    // becomes `privateKey`, because `privateKeyPassword` applies only to `privateKey`.
    if (typeof keyPath !== "string" || "privateKeyPassword" in connection) return { ...connection, openSsh };
    return { ...otherFields, openSsh: { identityFile: keyPath, ...objectOrEmpty(openSsh) } };
}

/** Turns references to local files into values: real ones for a resource, or expressions for a generated program. */
export interface LocalFileResolver {
    /** Resolves the private key file at `path`. `input` locates the `keyPath` field within the inputs. */
    readonly resolveKey: (path: string, input: Path) => unknown;
    readonly resolvePath: (path: string) => unknown;
}

/**
 * Replaces `keyPath` with `privateKey` and resolves local paths, in the inputs of every host and of the cluster.
 * `resolverFor` receives the location of the host's or the cluster's entry in the YAML document.
 */
export function resolveLocalFiles(hostsFile: HostList, resolverFor: (entry: Path) => LocalFileResolver): HostList {
    const hosts = hostsFile.hosts.map((host) => ({
        ...host,
        inputs: resolveInputs(host.inputs, resolverFor(host.yamlPath), hostsFile),
    }));
    return { ...hostsFile, hosts, cluster: resolveInputs(hostsFile.cluster, resolverFor(["cluster"]), hostsFile) };
}

function resolveInputs(rawInputs: RawObject, resolver: LocalFileResolver, { resolvesBinaryPath }: HostList): RawObject {
    const inputs: Record<string, unknown> = mapConnections(rawInputs, (connection, fieldPath) =>
        resolveConnection(connection, fieldPath, resolver),
    );
    const { files, k0s } = inputs;
    if (isObject(files)) {
        const resolvedFiles = Object.entries(files).map(
            ([path, file]) => [path, resolvePathFields(file, ["source"], resolver.resolvePath)] as const,
        );
        inputs["files"] = Object.fromEntries(resolvedFiles);
    }
    // Unless `resolvesBinaryPath` is set, `k0s.localPath` stays relative to the Pulumi project.
    if (isObject(k0s) && resolvesBinaryPath)
        inputs["k0s"] = resolvePathFields(k0s, ["localPath"], resolver.resolvePath);
    return inputs;
}

function resolveConnection(
    { keyPath, proxy, openSsh, ...otherFields }: RawObject,
    fieldPath: Path,
    resolver: LocalFileResolver,
): RawObject {
    // These paths are stored in the state, and `~` is expanded on whichever machine runs Pulumi. To OpenSSH,
    // `none` means no file.
    const resolveUnlessSpecial = (path: string): unknown =>
        /^(~|none$)/.test(path) ? path : resolver.resolvePath(path);
    return {
        ...otherFields,
        ...omitUndefined({
            privateKey:
                typeof keyPath === "string" ? resolver.resolveKey(keyPath, [...fieldPath, "keyPath"]) : undefined,
            proxy: isObject(proxy) ? resolveConnection(proxy, [...fieldPath, "proxy"], resolver) : proxy,
            openSsh: resolvePathFields(openSsh, ["configFile", "identityFile"], resolveUnlessSpecial),
        }),
    };
}

function resolvePathFields(
    value: unknown,
    names: readonly string[],
    resolve: LocalFileResolver["resolvePath"],
): unknown {
    if (!isObject(value)) return value;
    return Object.fromEntries(
        Object.entries(value).map(([name, field]) => [
            name,
            names.includes(name) && typeof field === "string" ? resolve(field) : field,
        ]),
    );
}

/** Copies the inputs of a host or a cluster, and transforms their connection and those of any `controllers`. */
function mapConnections(
    entry: RawObject,
    transform: (connection: RawObject, fieldPath: Path) => RawObject,
    parentPath: Path = [],
): RawObject {
    const { connection, controllers } = entry;
    const mapController = (entry: unknown, index: number): unknown =>
        isObject(entry) ? mapConnections(entry, transform, ["controllers", index]) : entry;
    return {
        ...entry,
        ...(isObject(connection) && { connection: transform(connection, [...parentPath, "connection"]) }),
        ...(Array.isArray(controllers) && { controllers: controllers.map(mapController) }),
    };
}
