/** Validation of `connection.openSsh`. */
import { isObject, isMissing, UNKNOWN } from "../model/raw-object";
import { SHELL_SAFE_NAME } from "../model/options/ssh-settings";
import { validateSingleLine } from "./connection-validators";
import { bool, withSchema, type Fields, map, object, quote, type ReportProblem, type Shape, text } from "./shape";

const settings = object({
    client: { shape: bool },
    configFile: { shape: text(validateConfigPath) },
    identityFile: { shape: text(validateOptionValue) },
    options: {
        shape: map(text(validateOptionValue), (name) =>
            /^[A-Za-z][A-Za-z0-9]*$/.test(name)
                ? undefined
                : `must have ssh_config keywords as keys, got ${quote(name)}`,
        ),
    },
});

const openSsh = withSchema({ anyOf: [bool.schema, settings.schema] }, (value, property, report) =>
    (isObject(value) ? settings : bool)(value, property, report),
);

function isKnown(value: unknown): boolean {
    return !isMissing(value) && value !== UNKNOWN;
}

/** Also true while the value is unknown in a preview. */
function mayUseOpenSsh(connection: unknown): boolean {
    if (!isObject(connection)) return connection === UNKNOWN;
    return !isMissing(connection["openSsh"]) && connection["openSsh"] !== false;
}

/**
 * Builds the validator for a connection that has `fields` and `openSsh`. If `openSsh` is set, `user` and `port` get no
 * defaults, because those would override ssh_config.
 */
export function connectionShape(fields: Fields, hints: Readonly<Record<string, string>>): Shape {
    const allFields: Fields = { ...fields, openSsh: { shape: openSsh } };
    const openSshFields = Object.entries(allFields).map(
        ([name, field]) => [name, ["user", "port"].includes(name) ? { shape: field.shape } : field] as const,
    );
    const directSshShape = object(allFields, hints);
    const sshConfigShape = object(Object.fromEntries(openSshFields), hints);
    return withSchema({ ...directSshShape.schema }, (value, property, report) => {
        if (!isObject(value) || !mayUseOpenSsh(value)) return directSshShape(value, property, report);
        const { user, proxy, password } = value;
        if (value["openSsh"] === UNKNOWN) return sshConfigShape(value, property, report);
        if (isKnown(proxy)) {
            report(`${property}.proxy`, "cannot be combined with openSsh; use ProxyJump in the OpenSSH configuration");
        }
        if (isObject(value["openSsh"]) && value["openSsh"]["client"] === true && isKnown(password)) {
            report(
                `${property}.password`,
                "cannot be combined with openSsh.client, because `ssh` would prompt for it; use a key, or remove client",
            );
        }
        if (typeof user === "string" && user !== UNKNOWN && !SHELL_SAFE_NAME.test(user)) {
            report(
                `${property}.user`,
                "must contain only letters, digits and _ . + - with openSsh, which may pass it to a shell",
            );
        }
        return sshConfigShape(value, property, report);
    });
}

/** An alias in ssh_config may contain underscores; a DNS name may not. */
export function checkHostUnderscores(
    host: unknown,
    connection: unknown,
    property: string,
    report: ReportProblem,
): void {
    if (typeof host !== "string" || !host.includes("_") || mayUseOpenSsh(connection)) return;
    report(
        property,
        `must be an IP address or a host name, without underscores unless openSsh is set, got ${quote(host)}`,
    );
}

function validateOptionValue(value: string): string | undefined {
    return value.includes("\0") ? "must not contain a NUL character" : validateSingleLine(value);
}

/** OpenSSH puts this path, unquoted, into the shell command that it builds for a ProxyJump. */
function validateConfigPath(path: string): string | undefined {
    return /[$`"';&|<>(){}]|\s-/.test(path) ? "must not contain shell metacharacters" : validateOptionValue(path);
}
