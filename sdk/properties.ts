import type * as pulumi from "@pulumi/pulumi";
import { NODE_FIELDS } from "../provider/inputs/schema";
import { hasCredentials } from "../provider/model/secrets";
import type { NodeArgs } from "./args";
import type { ClusterArgs, ConnectionArgs, ControllerAddressArgs, ProxyConnectionArgs } from "./connection-args";
import { filesWithChecksums } from "./files";
import { claimHost } from "./hosts";
import { changeObject, lift, whenKnown } from "./lift";
import { ownerIn } from "./owner";
import { sdk } from "./program-sdk";
import type { NodeResult } from "./result";

/** Every output must be among the properties given to Pulumi, or the SDK drops it. */
const OUTPUTS: Readonly<Record<keyof NodeResult, undefined>> = {
    host: undefined,
    connection: undefined,
    cluster: undefined,
    role: undefined,
    privateAddress: undefined,
    k0s: undefined,
    dataDir: undefined,
    kubeletRootDir: undefined,
    installFlags: undefined,
    environment: undefined,
    files: undefined,
    labels: undefined,
    taints: undefined,
    startupTaints: undefined,
    waitFor: undefined,
    upgrade: undefined,
    drain: undefined,
    hooks: undefined,
    backup: undefined,
    lock: undefined,
    mke: undefined,
    registry: undefined,
    timeouts: undefined,
    preflight: undefined,
    onUnreachable: undefined,
    onLastController: undefined,
    adopt: undefined,
    allowStrandedWorkers: undefined,
    triggers: undefined,
    restartTriggers: undefined,
    maintenance: undefined,
    owner: undefined,
    nodeName: undefined,
    requestedNodeName: undefined,
    clusterId: undefined,
    caFingerprint: undefined,
    k0sVersion: undefined,
    machineId: undefined,
    hostKey: undefined,
    peerAddress: undefined,
    status: undefined,
    origin: undefined,
    state: undefined,
    drift: undefined,
    token: undefined,
    installedBinary: undefined,
    schemaVersion: undefined,
};

const SECRET_FIELDS = ["privateKey", "privateKeyPassword", "password", "sudoPassword"] as const;

/**
 * The properties to register a node with: its inputs with secrets marked, its owner ID, and every output as undefined.
 */
export function propertiesOf(name: string, args: NodeArgs, parent?: pulumi.Resource): Record<string, unknown> {
    return { ...OUTPUTS, ...inputsWithSecrets(name, args, parent), host: claimHost(args.host, name) };
}

export function inputsWithSecrets(name: string, args: NodeArgs, parent?: pulumi.Resource): Record<string, unknown> {
    const connection = withSecrets(args.connection ?? {});
    return {
        ...args,
        ...unknownArgsAsSecrets(args),
        connection,
        cluster: clusterWithSecrets(args.cluster, connection),
        ...(args.environment !== undefined && { environment: lift(args.environment, eachSecret) }),
        ...(args.files !== undefined && { files: filesWithChecksums(args.files) }),
        ...withSecret(args, "registry", "password"),
        ...withSecret(args, "backup", "passphrase"),
        ...withSecret(args, "k0s", "downloadUrl", secretIfCredentials),
        owner: ownerIn(name, parent),
    };
}

/**
 * Marks unrecognised arguments as secret. `check` rejects them, and Pulumi prints the whole value of a rejected
 * property, which could expose the key in a misspelt `conection` or a misplaced `privateKey`.
 */
function unknownArgsAsSecrets(args: object): Record<string, unknown> {
    const unrecognised = Object.entries(args).filter(
        ([name, value]) => !(name in NODE_FIELDS.controller) && value !== undefined,
    );
    return Object.fromEntries(unrecognised.map(([name, value]) => [name, sdk.secret(value)]));
}

/** Returns `{ [name]: args[name] }` with `field` marked secret, or `{}` if that input is not set. */
function withSecret(
    args: object,
    name: "registry" | "backup" | "k0s",
    field: string,
    hide: (value: unknown) => unknown = sdk.secret,
): Record<string, unknown> {
    const given = (args as Readonly<Record<string, pulumi.Input<Record<string, unknown>> | undefined>>)[name];
    if (given === undefined) return {};
    return {
        [name]: lift(given, (fields) =>
            fields[field] === undefined ? fields : { ...fields, [field]: hide(fields[field]) },
        ),
    };
}

/** Marks each value separately, so that a preview still shows the names of the variables. */
function eachSecret<T extends object>(variables: T): T {
    const given = Object.entries(variables).filter(([, value]) => value !== undefined);
    return Object.fromEntries(given.map(([name, value]) => [name, sdk.secret(value as unknown)])) as T;
}

/** Marks a URL as secret only if it contains credentials, so that a preview shows other URLs. */
function secretIfCredentials(url: unknown): unknown {
    return whenKnown(url, (known) => (typeof known === "string" && hasCredentials(known) ? sdk.secret(known) : known));
}

type Login = ConnectionArgs | ProxyConnectionArgs;

function withSecrets<T extends Login>(login: pulumi.Input<T>): pulumi.Input<T> {
    return lift(login, (fields) => {
        const safe: Record<string, unknown> = { ...fields };
        for (const field of SECRET_FIELDS) {
            if (safe[field] !== undefined) safe[field] = sdk.secret(safe[field]);
        }
        const { proxy } = fields as ConnectionArgs;
        if (proxy !== undefined) safe["proxy"] = withSecrets(proxy);
        return safe as T;
    });
}

/** Always fills in `cluster.connection`, so that one node's `cluster` output can be another node's input. */
function clusterWithSecrets(
    cluster: pulumi.Input<ClusterArgs>,
    own: pulumi.Input<ConnectionArgs>,
): pulumi.Input<ClusterArgs> {
    return lift(cluster, (fields) => ({
        ...fields,
        controllers: lift(fields.controllers, (list) => (isList(list) ? list.map(controllerWithSecrets) : list)),
        connection: fields.connection === undefined ? withoutHostKey(own) : withSecrets(fields.connection),
    }));
}

/** `Array.isArray` alone would narrow a read-only array to `any[]`. */
function isList<T>(value: readonly T[]): value is readonly T[] {
    return Array.isArray(value);
}

type Controller = string | ControllerAddressArgs;

function controllerWithSecrets(controller: pulumi.Input<Controller>): pulumi.Input<Controller> {
    return whenKnown(controller, (known) =>
        typeof known === "string" ? known : changeObject(known, withSecretLogin),
    ) as pulumi.Input<Controller>;
}

function withSecretLogin(controller: ControllerAddressArgs): ControllerAddressArgs {
    const { connection } = controller;
    return connection === undefined ? controller : { ...controller, connection: withSecrets(connection) };
}

/** Drops the fields that apply to one machine only: `hostKey`, and the `host` of a `@pulumi/command` connection. */
function withoutHostKey(connection: pulumi.Input<ConnectionArgs>): pulumi.Input<ConnectionArgs> {
    return lift(connection, ({ hostKey: _, host: __, ...rest }) => rest);
}
