import { isBag } from "./bag";
import type { NodeInputs } from "./inputs";

/** Fields of inputs that hold secrets, wherever they are; of `environment` any value may be one. */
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
/** What is shorter occurs everywhere, `1` or `on`, and hides nothing. */
const SHORTEST = 4;
const LONGEST_LINE = 500;

/**
 * Words of others, a command's output or the journal of k0s, with `…` in the place of every value of the program that may be a
 * secret: Pulumi does not tell the provider which are.
 */
export function withoutSecrets(words: string, inputs: Partial<NodeInputs>): string {
    return masked(words, secretsIn(inputs, false));
}

/** A secret command's output is withheld. If it is not known whether the command is secret, the command's own words are masked. */
export function commandOutput(output: string, command: string, isSecret: boolean | undefined): string {
    if (isSecret === undefined) return masked(output, [...command.split(/\s/), ...command.split(/[\s'"=:@;&|()<>]/)]);
    return isSecret && output.trim() !== "" ? "(output withheld, because a command of this node is a secret)" : output;
}

function masked(words: string, values: readonly string[]): string {
    const secrets = values
        .flatMap((secret) => [secret, ...secret.split("\n")])
        .filter((secret) => secret.trim().length >= SHORTEST);
    // A secret may be a part of another one.
    const longestFirst = [...new Set(secrets)].sort((a, b) => b.length - a.length);
    return longestFirst.reduce((text, secret) => text.replaceAll(secret, "…"), words);
}

/** One line of another program's output, for a log or an error. Errors of image pulls quote URLs, with their logins and signatures. */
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

/** A login or a signature in a URL is as good as a password. */
export function hasCredentials(url: string): boolean {
    return /^[^/]*\/\/[^/]*@|\?/.test(url);
}
