import { isBag } from "./bag";
import type { NodeInputs } from "./inputs";

/** Input fields that may hold secrets, at any depth. All values nested in them count, as in `environment`. */
const SECRET_FIELDS = new Set([
    "privateKey",
    "privateKeyPassword",
    "password",
    "sudoPassword",
    "passphrase",
    "downloadUrl",
    "environment",
    "content",
]);
/** Shorter values, such as `1` or `on`, are not redacted: they occur everywhere and protect nothing. */
const MIN_SECRET_LENGTH = 4;
const LONGEST_LINE = 500;

/**
 * Redacts external text, such as command output or k0s's journal. Every input value that may be secret becomes `…`,
 * because Pulumi does not tell a dynamic provider which values are secret.
 */
export function withoutSecrets(words: string, inputs: Partial<NodeInputs>): string {
    return masked(words, secretsIn(inputs, false));
}

/**
 * Withholds the whole output of a secret command. If it is unknown whether the command is secret, masks the command's
 * words wherever they appear in the output.
 */
export function commandOutput(output: string, command: string, isSecret: boolean | undefined): string {
    if (isSecret === undefined) return masked(output, [...command.split(/\s/), ...command.split(/[\s'"=:@;&|()<>]/)]);
    return isSecret && output.trim() !== "" ? "(output withheld, because a command of this node is a secret)" : output;
}

function masked(words: string, values: readonly string[]): string {
    const secrets = values
        .flatMap((secret) => [secret, ...secret.split("\n")])
        .filter((secret) => secret.trim().length >= MIN_SECRET_LENGTH);
    // Replace longer secrets first, because one secret may contain another.
    const longestFirst = [...new Set(secrets)].sort((a, b) => b.length - a.length);
    return longestFirst.reduce((text, secret) => text.replaceAll(secret, "…"), words);
}

/**
 * Redacts and shortens external text to one line. Also strips credentials and queries from URLs, which image pull
 * errors quote.
 */
export function redactedLine(text: string, inputs: Partial<NodeInputs>): string {
    const line = withoutSecrets(text, inputs)
        .replace(/\/\/[^\s/"]*@/g, "//…@")
        .replace(/(\/\/[^\s"?]*)\?[^\s"]*/g, "$1?…")
        .replace(/\s+/g, " ");
    return line.length > LONGEST_LINE ? `${line.slice(0, LONGEST_LINE)}…` : line;
}

function secretsIn(value: unknown, isSecret: boolean): string[] {
    if (typeof value === "string") return isSecret ? [value] : [];
    if (Array.isArray(value)) return value.flatMap((item) => secretsIn(item, isSecret));
    if (!isBag(value)) return [];
    return Object.entries(value).flatMap(([name, inner]) => secretsIn(inner, isSecret || SECRET_FIELDS.has(name)));
}

/**
 * Whether the URL has user information or a query. A query may hold a signature, which is as sensitive as a password.
 */
export function hasCredentials(url: string): boolean {
    return /^[^/]*\/\/[^/]*@|\?/.test(url);
}
