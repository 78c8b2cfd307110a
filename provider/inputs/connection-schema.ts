/** The inputs that specify how to reach a host and its cluster. */
import { isIP } from "node:net";
import { isBag } from "../model/bag";
import { DEFAULT_LOGIN } from "../model/ssh-login";
import { hostKey, privateKey } from "./key-text";
import { connectionShape } from "./open-ssh";
import { NOT_A_PATH } from "./hints";
import { oneLine } from "./login-text";
import { described, type Fields, list, number, object, pattern, quote, type Report, type Shape, text } from "./shape";

const HOST_NAME = /^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*\.?$/;

/** A name of only digits and dots, such as `10.0.0`, is a mistyped IP address: no top-level domain is numeric. */
const NUMBERS = /^[0-9.]+$/;

/** Underscores are accepted because an OpenSSH host alias may contain them: see `checkAlias`. */
export const host = text((value) =>
    isIP(value) !== 0 || (value.length <= 253 && HOST_NAME.test(value.replaceAll("_", "-")) && !NUMBERS.test(value))
        ? undefined
        : `must be an IP address or a host name, without user, port or brackets, got ${quote(value)}`,
);

export const seconds = number({ min: 0, expected: "0 or more seconds" });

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

export const connection = connectionShape(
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

export const cluster = object({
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
    // The minimum is 1 because `onLastController` governs the last controller's removal. etcd gains nothing from more
    // than seven members.
    minControllers: { shape: controllerCount(), fallback: 1 },
    maxControllers: { shape: controllerCount(), fallback: 7 },
});

function controllers(value: unknown, at: string, report: Report): unknown {
    if (Array.isArray(value) && value.length === 0) report(at, "must name at least one controller of the cluster");
    return controllerList(value, at, report);
}

export function controllerCount(): Shape {
    return number({ min: 1, integer: true, expected: "a whole number of at least 1" });
}
