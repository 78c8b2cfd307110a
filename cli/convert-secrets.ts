/**
 * A hosts file may be kept out of version control because it has credentials, but the generated program is committed.
 * So the program reads each credential from Pulumi's secret configuration, and a comment lists the keys to set.
 */
import { posix } from "node:path";
import type { Variable, Variables } from "../provider/hosts-file";
import { urlHasCredentials } from "../provider/model/options/secrets";
import { isObject, type RawObject } from "../provider/model/raw-object";
import { type Code, code, comment, isCode } from "./code";

/** The fields that always hold a credential. */
const CREDENTIAL_FIELDS = ["privateKey", "privateKeyPassword", "password", "sudoPassword", "passphrase", "authPass"];
/** The inputs that name or select something, and so hold no credential, whatever their text. */
const PUBLIC_INPUTS = ["labels", "taints", "startupTaints"];

const CREDENTIAL_VARIABLE = /pass|pwd|secret|token|key|auth|credential/i;
const CREDENTIAL_TEXTS = [
    // A setting in a flag, a script, YAML, TOML or JSON
    /(pass(word|wd|phrase)?|secret|token|auth(orization)?|credentials?|key)s?["']?[ \t]*[:=][ \t]*["'[]*[^\s"'[]/i,
    /--[\w-]*(password|secret|token) +[^\s-]|\bBearer +[^\s"']/,
    // A URL with a password or a token
    /\/\/([^\s/:@]*:[^\s/]+|[^\s/:@]+)@/,
    /PRIVATE KEY-----/,
];

/** Replaces credentials with expressions, and tracks the configuration that those read. */
export class SecretConfiguration {
    /** By the field's name and its value, so that a credential that several hosts share is set once. */
    private readonly entries = new Map<string, { readonly key: string; readonly origin: string }>();

    constructor(private readonly variables: Variables) {}

    /** `owner` names the inputs in a comment, such as "of w1". */
    replaceCredentials(inputs: RawObject, owner: string): RawObject {
        const replace = (value: unknown, path: readonly string[]): unknown => {
            if (isCode(value) || PUBLIC_INPUTS.includes(path[0] ?? "")) return value;
            if (Array.isArray(value)) return value.map((item, i) => replace(item, [...path, String(i)]));
            if (isObject(value))
                return Object.fromEntries(
                    Object.entries(value).map(([name, item]) => [name, replace(item, [...path, name])]),
                );
            // In `k0sConfig`, a password without quotes can be a number.
            const text = typeof value === "number" ? String(value) : value;
            if (typeof text !== "string" || !isCredential(path, this.literalTextOf(text))) return value;
            const secret = code`config.requireSecret(${this.keyFor(text, path, owner)})`;
            // `pulumi config set` drops the last line break of its input.
            return text.endsWith("\n") ? code`${secret}.apply((text) => text.replace(/\n?$/, "\n"))` : secret;
        };
        return replace(inputs, []) as RawObject;
    }

    imports(): Code[] {
        return this.entries.size === 0 ? [] : [code`import * as pulumi from "@pulumi/pulumi";`];
    }

    definitions(): Code[] {
        if (this.entries.size === 0) return [];
        return [
            code``,
            comment("The converted file has credentials. Set each one; the command prompts, or reads standard input:"),
            ...[...this.entries.values()].map(({ key, origin }) =>
                comment(`  pulumi config set --secret ${key}  # ${origin}`),
            ),
            code`const config = new pulumi.Config();`,
        ];
    }

    private keyFor(value: string, path: readonly string[], owner: string): string {
        const id = `${path.at(-1)} ${value}`;
        const known = this.entries.get(id);
        if (known !== undefined) return known.key;
        const source = path[0] === "files" ? posix.basename(path[1] ?? "") : path.findLast((name) => /\D/.test(name));
        const name = (source ?? "").replace(/\W+/g, "_") || "secret";
        const usedKeys = new Set([...this.entries.values()].map(({ key }) => key));
        let key = name;
        for (let count = 2; usedKeys.has(key); count += 1) key = `${name}${count}`;
        this.entries.set(id, { key, origin: this.variables.display(`${path.join(".")} ${owner}`) });
        return key;
    }

    /** The part of the text that the program would contain: all but the values of environment variables. */
    private literalTextOf(text: string): string {
        const literalOf = (part: string | Variable): string =>
            typeof part === "string" ? part : literalOf(part.substitute);
        return this.variables.splitAtVariables(text).map(literalOf).join("");
    }
}

function isCredential(path: readonly string[], text: string): boolean {
    const [input, name = ""] = [path[0], path.at(-1)];
    if (text === "") return false;
    if (CREDENTIAL_FIELDS.includes(name)) return true;
    if (input === "k0sConfig" && /(password|secret|token)$/i.test(name)) return true;
    if ((input === "environment" || input === "annotations") && CREDENTIAL_VARIABLE.test(name)) return true;
    return (
        (name === "downloadUrl" && urlHasCredentials(text)) || CREDENTIAL_TEXTS.some((pattern) => pattern.test(text))
    );
}
