import { isIP } from "node:net";
import type { NodeKind } from "../model/inputs";
import { NODE_NAME } from "../model/node-name";
import { DEFAULT_LOGIN } from "../model/ssh-login";
import { isBag } from "../model/bag";
import { hostFiles } from "./host-files";
import { hints, hookHints, NOT_A_PATH } from "./hints";
import { directory, filePath, installFlag, labelKey, labelValue, taint } from "./kubernetes-text";
import { hostKey, privateKey } from "./key-text";
import { oneLine, privateAddress } from "./login-text";
import { connectionShape } from "./open-ssh";
import { none, only, onlyDefault } from "./one-kind";
import {
    anything,
    bool,
    described,
    type Field,
    type Fields,
    list,
    map,
    number,
    object,
    oneOf,
    orFalse,
    pattern,
    quote,
    type Report,
    type Shape,
    text,
} from "./shape";
import { certificate, command, downloadUrl, passphrase, variableName, variableValue } from "./value-text";

const HOST_NAME = /^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*\.?$/;

/** Nothing but numbers and points is a mistyped address: no top-level domain is a number. */
const NUMBERS = /^[0-9.]+$/;

/** Underscores are for OpenSSH aliases: see `checkAlias`. */
const host = text((value) =>
    isIP(value) !== 0 || (value.length <= 253 && HOST_NAME.test(value.replaceAll("_", "-")) && !NUMBERS.test(value))
        ? undefined
        : `must be an IP address or a host name, without user, port or brackets, got ${quote(value)}`,
);

const seconds = number({ min: 0, expected: "0 or more seconds" });
const someSeconds = number({ min: 1, expected: "1 second or more" });
const amount = orFalse(number({ min: 0, expected: "0 or more, or false to turn the check off" }));

const login: Fields = {
    user: { shape: pattern(/^[^\s:@]+$/, "a user name"), fallback: DEFAULT_LOGIN.user },
    port: {
        shape: number({ min: 1, max: 65535, integer: true, expected: "a port from 1 to 65535" }),
        fallback: DEFAULT_LOGIN.port,
    },
    privateKey: { shape: text(privateKey) },
    privateKeyPassword: { shape: text() },
    password: { shape: text() },
    agentSocketPath: { shape: text() },
    hostKey: { shape: text(hostKey) },
    dialErrorLimit: {
        shape: number({ min: -1, integer: true, expected: "a whole number, or -1 for no limit" }),
        fallback: 10,
    },
    perDialTimeout: { shape: seconds, fallback: 15 },
};

const proxy = object(
    { host: { shape: host, required: "is required: the address of the bastion host" }, ...login },
    { proxy: "a proxy of a proxy is not supported", sudoPassword: "nothing runs as root on a bastion host" },
);

const connection = connectionShape(
    { ...login, proxy: { shape: proxy }, sudoPassword: { shape: text(oneLine) } },
    {
        host: "must be omitted or equal the resource's host",
        address: "is not supported here; use the resource's host",
        keyPath: NOT_A_PATH,
        bastion: "is not supported here; use proxy",
    },
);

const controller = object({
    host: { shape: host, required: "is required: the address of the controller" },
    connection: { shape: connection },
});

const controllerList = list(
    described({ anyOf: [host.schema, controller.schema] }, (value, at, report) =>
        (isBag(value) ? controller : host)(value, at, report),
    ),
);

const cluster = object({
    controllers: {
        shape: described({ ...controllerList.schema }, controllers),
        required: 'is required: at least one controller of the cluster, ["10.0.0.11"]',
    },
    connection: { shape: connection, fallback: {} },
    id: {
        shape: pattern(
            /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/,
            "the UID of the kube-system namespace, in lower case",
        ),
    },
    caFingerprint: { shape: pattern(/^sha256:[0-9a-f]{64}$/, "sha256:<64 hexadecimal digits, lower case>") },
    // A lone controller may be removed only by its own rule (`onLastController`); etcd gains nothing from more than seven.
    minControllers: { shape: controllerCount(), fallback: 1 },
    maxControllers: { shape: controllerCount(), fallback: 7 },
});

const k0s = object(
    {
        version: { shape: pattern(/^v\d+\.\d+\.\d+([-+][0-9A-Za-z.+-]+)?$/, "a version such as v1.36.3+k0s.2") },
        downloadUrl: { shape: text(downloadUrl) },
        sha256: { shape: pattern(/^[0-9a-f]{64}$/, "64 hexadecimal digits, lower case") },
        localPath: { shape: text() },
        ociArtifact: {
            shape: pattern(
                /^[a-z0-9.-]+(:\d+)?(\/[a-z0-9]+([._-]+[a-z0-9]+)*)+(:[\w][\w.-]{0,127}|@sha256:[0-9a-f]{64})$/,
                "registry[:port]/path:tag or registry[:port]/path@sha256:…",
            ),
        },
        installPath: { shape: text(filePath), fallback: "/usr/local/bin/k0s" },
    },
    { config: "is not supported here; use k0sConfig" },
);

/** As `mkectl`: a drain that fails does not stop a removal. 300 s is k0sctl's limit. */
const drain = object({
    enabled: { shape: bool, fallback: true },
    timeout: { shape: seconds, fallback: 300 },
    gracePeriod: {
        shape: number({ min: -1, integer: true, expected: "whole seconds, or -1 for the pod's own grace period" }),
        fallback: -1,
    },
    onFailure: { shape: oneOf("continue", "fail"), fallback: "continue" },
    concurrency: {
        shape: number({ min: 1, integer: true, expected: "a whole number of at least 1" }),
        fallback: 1,
    },
});

const count = number({
    min: 1,
    integer: true,
    expected: 'a whole number of at least 1, or a percentage such as "25%"',
});
const part = pattern(/^([1-9][0-9]?|100)%$/, 'a percentage from "1%" to "100%"');
const pool = object({
    name: { shape: text(), required: "is required: nodes with the same pool name form one pool" },
    maxUnavailable: { shape: numberOrText(count, part), fallback: 1 },
});

const commands = { shape: list(text(command)), fallback: [] };
const hooks = object(
    { beforeAdd: commands, afterAdd: commands, beforeRemove: commands, afterRemove: commands },
    hookHints,
);

const backup = object({
    skip: { shape: bool, fallback: false },
    directory: { shape: text() },
    passphrase: { shape: text(passphrase) },
    unencrypted: { shape: bool, fallback: false },
});

const lock = object(
    { adoptStale: { shape: bool, fallback: false } },
    { timeout: "is not supported here; use timeouts.lock" },
);

const registry = object({
    username: { shape: text() },
    password: { shape: text() },
    caCertificate: { shape: text(certificate) },
});

const mke = object({
    keyPath: { shape: text() },
    redistributeWorkloads: { shape: bool, fallback: true },
});

/**
 * Several times what was observed with k0s 1.36.3, and enough for what the cluster does by itself: a dead member was
 * removed by its leader after 296 s, hence 360 s for `leave`. 10 min for the API are MKE 4's.
 */
const timeouts = object(
    {
        connect: { shape: someSeconds, fallback: 300 },
        lock: { shape: seconds, fallback: 600 },
        binary: { shape: someSeconds, fallback: 600 },
        etcdJoin: { shape: someSeconds, fallback: 300 },
        ready: { shape: someSeconds, fallback: 600 },
        leave: { shape: someSeconds, fallback: 360 },
        api: { shape: someSeconds, fallback: 600 },
        stop: { shape: someSeconds, fallback: 120 },
        reset: { shape: someSeconds, fallback: 300 },
        backup: { shape: someSeconds, fallback: 600 },
        addons: { shape: someSeconds, fallback: 900 },
        hook: { shape: someSeconds, fallback: 300 },
        files: { shape: someSeconds, fallback: 3600 },
    },
    { drain: "is not supported here; use drain.timeout" },
);

/**
 * k0s's own minimum for a controller; the kernel and firmware keep some of the memory for themselves. Clocks as k0sctl has it:
 * certificates, tokens and etcd suffer from more.
 */
const preflight = object({
    os: { shape: bool, fallback: true },
    minCpus: { shape: amount, fallback: 1 },
    minMemoryMiB: { shape: amount, fallback: 900 },
    minDiskMiB: { shape: amount, fallback: 1700 },
    cgroupV2: { shape: bool, fallback: true },
    maxClockSkew: { shape: amount, fallback: 30 },
    // No fallback, so that states recorded without this input show no diff.
    maxNotReadyWorkers: {
        shape: numberOrText(
            number({ min: 0, integer: true, expected: 'a whole number of at least 0, or a percentage such as "5%"' }),
            pattern(/^([1-9]?[0-9]|100)%$/, 'a percentage from "0%" to "100%"'),
        ),
    },
});

/**
 * What a change of an input does. `replace`: another node takes the place of this one. `update`: the running node is
 * brought in line. `store`: nothing is contacted, the new value is kept for the next operation.
 */
export type Effect = "replace" | "update" | "store";

/** A top-level input: all that is known of it, but for its type in `model/inputs.ts` and its words in `sdk/args.ts`. */
export interface Input extends Field {
    readonly effect: Effect;
}

type Inputs = Readonly<Record<string, Input>>;

const common: Inputs = {
    host: { effect: "replace", shape: host, required: "is required: the address of the machine" },
    connection: { effect: "update", shape: connection, fallback: {} },
    cluster: { effect: "update", shape: cluster, required: 'is required: { controllers: ["10.0.0.11"], connection }' },
    nodeName: {
        effect: "replace",
        shape: pattern(NODE_NAME, "a Kubernetes node name: at most 63 lower-case letters, digits, - and ."),
    },
    privateAddress: { effect: "replace", shape: text(privateAddress) },
    k0s: { effect: "store", shape: k0s, fallback: {} },
    upgrade: { effect: "store", shape: oneOf("never", "in-place") },
    registry: { effect: "store", shape: registry, fallback: {} },
    dataDir: { effect: "replace", shape: text(directory), fallback: "/var/lib/k0s" },
    kubeletRootDir: { effect: "replace", shape: text(directory) },
    installFlags: { effect: "update", shape: list(text(installFlag)), fallback: [] },
    environment: { effect: "update", shape: map(text(variableValue), variableName), fallback: {} },
    files: { effect: "update", shape: hostFiles, fallback: {} },
    labels: { effect: "update", shape: map(text(labelValue), labelKey), fallback: {} },
    taints: { effect: "update", shape: list(text(taint)), fallback: [] },
    startupTaints: { effect: "store", shape: list(text(taint)) },
    waitFor: { effect: "store", shape: oneOf("ready", "registered") },
    drain: { effect: "store", shape: drain, fallback: {} },
    pool: { effect: "update", shape: pool },
    hooks: { effect: "store", shape: hooks, fallback: {} },
    lock: { effect: "store", shape: lock, fallback: {} },
    mke: { effect: "store", shape: mke, fallback: {} },
    timeouts: { effect: "store", shape: timeouts, fallback: {} },
    preflight: { effect: "store", shape: preflight, fallback: {} },
    onUnreachable: { effect: "store", shape: oneOf("fail", "remove-from-cluster"), fallback: "fail" },
    adopt: { effect: "store", shape: oneOf("unmarked", "required", "never", "takeOver"), fallback: "unmarked" },
    triggers: { effect: "replace", shape: list(anything), fallback: [] },
    owner: { effect: "update", shape: text(), required: "is missing; the classes of pulumi-mke set it" },
};

const controllersOnly: Inputs = {
    role: { effect: "replace", shape: oneOf("controller+worker", "controller"), fallback: "controller+worker" },
    k0sConfig: { effect: "update", shape: map(anything, () => undefined) },
    backup: { effect: "store", shape: backup, fallback: {} },
    onLastController: { effect: "store", shape: oneOf("fail", "reset"), fallback: "fail" },
    allowStrandedWorkers: { effect: "store", shape: bool, fallback: false },
    // They are restarted one at a time in any case.
    pool: { effect: "update", shape: none },
};

/** Workers have these too, each with the one value that means nothing, so that both kinds have the same inputs. */
const fixedForWorkers: Inputs = {
    role: { effect: "replace", shape: only("worker"), fallback: "worker" },
    backup: { effect: "store", shape: onlyDefault(backup), fallback: {} },
    onLastController: { effect: "store", shape: only("fail"), fallback: "fail" },
    allowStrandedWorkers: { effect: "store", shape: only(false), fallback: false },
};

/** Every top-level input of a kind. docs/inputs.md documents them, and a test compares it with these. */
export const NODE_FIELDS: Readonly<Record<NodeKind, Inputs>> = {
    controller: { ...common, ...controllersOnly },
    worker: { ...common, ...fixedForWorkers },
};

export const NODE_SHAPES: Readonly<Record<NodeKind, Shape>> = {
    controller: object(NODE_FIELDS.controller, hints),
    worker: object(NODE_FIELDS.worker, { ...hints, k0sConfig: "only controllers have a k0s configuration" }),
};

function controllers(value: unknown, at: string, report: Report): unknown {
    if (Array.isArray(value) && value.length === 0) report(at, "must name at least one controller of the cluster");
    return controllerList(value, at, report);
}

function numberOrText(asNumber: Shape, asText: Shape): Shape {
    return described({ anyOf: [{ ...asNumber.schema }, { ...asText.schema }] }, (value, at, report) =>
        (typeof value === "string" ? asText : asNumber)(value, at, report),
    );
}

function controllerCount(): Shape {
    return number({ min: 1, integer: true, expected: "a whole number of at least 1" });
}
