/** Validation of `connection.openSsh`. */
import { isBag, isMissing, UNKNOWN } from "../model/bag";
import { SHELL_SAFE_NAME } from "../model/ssh-login";
import { oneLine } from "./login-text";
import { bool, described, type Fields, map, object, quote, type Report, type Shape, text } from "./shape";

const settings = object({
    configFile: { shape: text(configFile) },
    identityFile: { shape: text(singleLine) },
    options: {
        shape: map(text(singleLine), (name) =>
            /^[A-Za-z][A-Za-z0-9]*$/.test(name)
                ? undefined
                : `must have ssh_config keywords as keys, got ${quote(name)}`,
        ),
    },
});

const openSsh = described({ anyOf: [bool.schema, settings.schema] }, (value, at, report) =>
    (isBag(value) ? settings : bool)(value, at, report),
);

/** Also true while the value is unknown in a preview. */
function mayUseOpenSsh(connection: unknown): boolean {
    if (!isBag(connection)) return connection === UNKNOWN;
    return !isMissing(connection["openSsh"]) && connection["openSsh"] !== false;
}

/**
 * Builds the validator for a connection that has `fields` and `openSsh`. If `openSsh` is set, `user` and `port` get no
 * defaults, because those would override ssh_config.
 */
export function connectionShape(fields: Fields, hints: Readonly<Record<string, string>>): Shape {
    const all: Fields = { ...fields, openSsh: { shape: openSsh } };
    const withoutDefaults = Object.entries(all).map(
        ([name, field]) => [name, ["user", "port"].includes(name) ? { shape: field.shape } : field] as const,
    );
    const direct = object(all, hints);
    const configured = object(Object.fromEntries(withoutDefaults), hints);
    return described({ ...direct.schema }, (value, at, report) => {
        if (!isBag(value) || !mayUseOpenSsh(value)) return direct(value, at, report);
        const { user, proxy } = value;
        if (value["openSsh"] === UNKNOWN) return configured(value, at, report);
        if (!isMissing(proxy) && proxy !== UNKNOWN) {
            report(`${at}.proxy`, "cannot be combined with openSsh; use ProxyJump in the OpenSSH configuration");
        }
        if (typeof user === "string" && user !== UNKNOWN && !SHELL_SAFE_NAME.test(user)) {
            report(
                `${at}.user`,
                "must contain only letters, digits and _ . + - with openSsh, which may pass it to a shell",
            );
        }
        return configured(value, at, report);
    });
}

/** An alias in ssh_config may contain underscores; a DNS name may not. */
export function checkAlias(host: unknown, connection: unknown, at: string, report: Report): void {
    if (typeof host !== "string" || !host.includes("_") || mayUseOpenSsh(connection)) return;
    report(at, `must be an IP address or a host name, without underscores unless openSsh is set, got ${quote(host)}`);
}

function singleLine(value: string): string | undefined {
    return value.includes("\0") ? "must not contain a NUL character" : oneLine(value);
}

/** OpenSSH puts this path, unquoted, into the shell command that it builds for a ProxyJump. */
function configFile(path: string): string | undefined {
    return /[$`"';&|<>(){}]|\s-/.test(path) ? "must not contain shell metacharacters" : singleLine(path);
}
