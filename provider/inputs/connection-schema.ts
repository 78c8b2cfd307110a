/**
 * Validators for the inputs that specify how to reach a host and its cluster.
 *
 * A field's `shape` is its validator, `fallback` is its default, and `required` is the error for a missing value. The
 * second argument of `object` and `connectionShape` maps commonly mistaken field names to error messages.
 */
import { isIP } from "node:net";
import { isObject } from "../model/raw-object";
import { SSH_DEFAULTS } from "../model/options/ssh-settings";
import { validateHostKey, validatePrivateKey } from "./ssh-key-validators";
import { connectionShape } from "./open-ssh";
import { KEY_PATH_HINT } from "./hints";
import { validateSingleLine } from "./connection-validators";
import {
    withSchema,
    type Fields,
    list,
    number,
    object,
    oneOf,
    pattern,
    quote,
    type ReportProblem,
    text,
} from "./shape";

const HOST_NAME = /^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*\.?$/;

/** A name of only digits and dots, such as `10.0.0`, is a mistyped IP address: no top-level domain is numeric. */
const DIGITS_AND_DOTS = /^[0-9.]+$/;

/** Underscores are accepted because an OpenSSH host alias may contain them: see `checkHostUnderscores`. */
function isHostName(value: string): boolean {
    return value.length <= 253 && HOST_NAME.test(value.replaceAll("_", "-")) && !DIGITS_AND_DOTS.test(value);
}

export const host = text((value) =>
    isIP(value) !== 0 || isHostName(value)
        ? undefined
        : `must be an IP address or a host name, without user, port or brackets, got ${quote(value)}`,
);

export const seconds = number({ min: 0, expected: "0 or more seconds" });
export const positiveInteger = number({ min: 1, integer: true, expected: "a whole number of at least 1" });

const sshFields: Fields = {
    // A directory's user is `name@domain`. With an IP address after the `@`, it is a mistaken `user@host`.
    user: { shape: pattern(/^[^\s:@]+(@(?![\d.]+$)[^\s:@]+)?$/, "a user name"), fallback: SSH_DEFAULTS.user },
    port: {
        shape: number({ min: 1, max: 65535, integer: true, expected: "a port from 1 to 65535" }),
        fallback: SSH_DEFAULTS.port,
    },
    privateKey: { shape: text(validatePrivateKey) },
    privateKeyPassword: { shape: text() },
    password: { shape: text() },
    agentSocketPath: { shape: text() },
    hostKey: { shape: text(validateHostKey) },
    dialErrorLimit: {
        shape: number({ min: -1, integer: true, expected: "a whole number, or -1 for no limit" }),
        fallback: 10,
    },
    perDialTimeout: { shape: seconds, fallback: 15 },
};

const proxy = object(
    { host: { shape: host, required: "is required: the address of the bastion host" }, ...sshFields },
    {
        proxy: "a proxy of a proxy is not supported",
        sudoPassword: "nothing runs as root on a bastion host",
        tunnel: "no command runs on a bastion host, which must allow port forwarding",
    },
);

export const connection = connectionShape(
    {
        ...sshFields,
        proxy: { shape: proxy },
        sudoPassword: { shape: text(validateSingleLine) },
        tunnel: { shape: oneOf("command") },
    },
    {
        host: "must be omitted or equal the resource's host",
        address: "is not supported here; use the resource's host",
        keyPath: KEY_PATH_HINT,
        bastion: "is not supported here; use proxy",
    },
);

const controller = object({
    host: { shape: host, required: "is required: the address of the controller" },
    connection: { shape: connection },
});

const controllerList = list(
    withSchema({ anyOf: [host.schema, controller.schema] }, (value, path, report) =>
        isObject(value) ? controller(value, path, report) : host(value, path, report),
    ),
);

export const cluster = object({
    controllers: {
        shape: withSchema({ ...controllerList.schema }, validateControllers),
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
    // 0 is not accepted: a separate input, `onLastController`, permits removing the last controller.
    minControllers: { shape: positiveInteger, fallback: 1 },
    // etcd gains nothing from more than seven members.
    maxControllers: { shape: positiveInteger, fallback: 7 },
});

function validateControllers(value: unknown, path: string, report: ReportProblem): unknown {
    if (Array.isArray(value) && value.length === 0) report(path, "must name at least one controller of the cluster");
    return controllerList(value, path, report);
}
