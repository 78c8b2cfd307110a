import { isObject } from "../raw-object";
import type { NodeInputs } from "../inputs";

/** Input fields that may hold secrets, at any depth. All values nested in them count, as in `environment`. */
const SECRET_FIELDS = new Set([
    "privateKey",
    "privateKeyPassword",
    "password",
    "sudoPassword",
    "passphrase",
    "authPass",
    "downloadUrl",
    "environment",
    "content",
]);
/** Shorter values, such as `1` or `on`, are not redacted: they occur everywhere and protect nothing. */
const MIN_SECRET_LENGTH = 4;
const MAX_LINE_LENGTH = 500;

/**
 * Redacts external text, such as command output or k0s's journal. Every input value that may be secret becomes `…`,
 * because Pulumi does not tell a dynamic provider which values are secret.
 */
export function redactSecrets(rawText: string, inputs: Partial<NodeInputs>): string {
    return maskValues(rawText, collectSecrets(inputs, false));
}

/**
 * Withholds the whole output of a secret command. If it is unknown whether the command is secret, masks the command's
 * words wherever they appear in the output.
 */
export function redactCommandOutput(output: string, command: string, isSecret: boolean | undefined): string {
    if (isSecret === undefined)
        return maskValues(output, [...command.split(/\s/), ...command.split(/[\s'"=:@;&|()<>]/)]);
    return isSecret && output.trim() !== "" ? "(output withheld, because a command of this node is a secret)" : output;
}

function maskValues(rawText: string, values: readonly string[]): string {
    const secrets = values
        .flatMap((secret) => [secret, ...secret.split("\n")])
        .filter((secret) => secret.trim().length >= MIN_SECRET_LENGTH);
    // Replace longer secrets first, because one secret may contain another.
    const longestFirst = [...new Set(secrets)].sort((a, b) => b.length - a.length);
    return longestFirst.reduce((text, secret) => text.replaceAll(secret, "…"), rawText);
}

/**
 * Redacts and shortens external text to one line. Also strips credentials and queries from URLs, which image pull
 * errors quote.
 */
export function redactToSingleLine(text: string, inputs: Partial<NodeInputs>): string {
    const line = redactSecrets(text, inputs)
        .replace(/\/\/[^\s/"]*@/g, "//…@")
        .replace(/(\/\/[^\s"?]*)\?[^\s"]*/g, "$1?…")
        .replace(/\s+/g, " ");
    return line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH)}…` : line;
}

function collectSecrets(value: unknown, isSecret: boolean): string[] {
    if (typeof value === "string") return isSecret ? [value] : [];
    if (Array.isArray(value)) return value.flatMap((item) => collectSecrets(item, isSecret));
    if (!isObject(value)) return [];
    return Object.entries(value).flatMap(([name, fieldValue]) =>
        collectSecrets(fieldValue, isSecret || SECRET_FIELDS.has(name)),
    );
}

/**
 * Whether the URL has user information or a query. A query may hold a signature, which is as sensitive as a password.
 */
export function urlHasCredentials(url: string): boolean {
    return /^[^/]*\/\/[^/]*@|\?/.test(url);
}
