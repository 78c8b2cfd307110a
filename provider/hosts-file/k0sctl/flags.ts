import { installFlag } from "../../inputs/kubernetes-text";
import { isDualStack } from "../../inputs/login-text";
import type { Field } from "./field";

/** k0sctl's `installFlags`, split into the flags for which pulumi-mke has a dedicated input, and all others. */
export interface InstallFlags {
    readonly others: string[];
    readonly labels: Map<string, string>;
    readonly taints: string[];
    /** The first value of each flag in `SETTINGS` and `KUBELET_SETTINGS`; empty for a flag without a value. */
    readonly settings: Map<string, string>;
}

const SETTINGS = ["--data-dir", "--kubelet-root-dir", "--enable-worker", "--single"];
const KUBELET_SETTINGS = ["--node-ip", "--hostname-override"];
const KUBELET_INPUTS = [...KUBELET_SETTINGS, "--node-labels", "--register-with-taints"];

export function readFlags(list: Field): InstallFlags {
    const flags: InstallFlags = { others: [], labels: new Map(), taints: [], settings: new Map() };
    for (const field of list.items()) {
        const text = field.text()?.trim() ?? "";
        if (text === "") continue;
        if (hasUnbalancedQuotes(text)) field.error("installFlags has unbalanced quotes");
        else addFlag(flags, field, text);
    }
    return flags;
}

function addFlag(flags: InstallFlags, field: Field, text: string): void {
    const [name, written] = split(text, /[= ]/);
    // Like k0sctl's Flags.Each, only unquote a value that is quoted as a whole.
    const value = /^(["']).*\1$/s.test(written) ? unquote(written) : written;
    if (field.hasVariables(name)) {
        field.warn("this flag is passed on unchanged, so its variable must expand to --name or --name=value");
        flags.others.push(text);
    } else if (!/^--?[A-Za-z][A-Za-z0-9-]*$/.test(name))
        field.error("each entry of installFlags must be one flag: --name or --name=value");
    else if (SETTINGS.includes(name)) addSetting(flags, field, name, value);
    else if (name === "--labels") addLabels(flags, field, value);
    else if (name === "--taints") addTaints(flags, field, value);
    else if (name === "--kubelet-extra-args") addKubeletArguments(flags, field, value);
    else {
        const reserved = installFlag(name);
        if (reserved !== undefined) field.warn(`flag ignored: ${reserved}`);
        else flags.others.push(text === name ? name : `${name}=${value}`);
    }
}

function addKubeletArguments(flags: InstallFlags, field: Field, text: string): void {
    const kept: string[] = [];
    const words = unquote(text)
        .split(/\s+/)
        .filter((word) => word !== "");
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
        const [next = "-"] = words;
        // An unknown flag may be a boolean. If an environment variable follows it, do not treat that as the flag's
        // value, because it may expand to further flags.
        const takesValue = KUBELET_INPUTS.includes(word) || (/^-[^=]*$/.test(word) && !field.hasVariables(next));
        const isValueNext = takesValue && !next.startsWith("-");
        const argument = isValueNext ? `${word}=${words.shift() ?? ""}` : word;
        const [name, value] = split(argument, /=/);
        if (name === "--node-labels") addLabels(flags, field, value);
        else if (name === "--register-with-taints") addTaints(flags, field, value);
        // Keep a dual-stack --node-ip as an install flag. It is valid there, even with a single privateAddress.
        else if (KUBELET_SETTINGS.includes(name) && !isDualStack(value)) addSetting(flags, field, name, value);
        else kept.push(argument);
    }
    if (kept.length > 0) flags.others.push(`--kubelet-extra-args=${kept.join(" ")}`);
}

function addSetting({ settings }: InstallFlags, field: Field, name: string, value: string): void {
    if (!settings.has(name)) settings.set(name, value);
    else if (settings.get(name) !== value) field.error(`${name} is given twice with different values`);
}

function addLabels({ labels }: InstallFlags, field: Field, list: string): void {
    for (const label of itemsOf(field, list, "=")) {
        const [key, value] = split(label, /=/);
        labels.set(field.constant(key), value);
    }
}

function addTaints({ taints }: InstallFlags, field: Field, list: string): void {
    for (const taint of itemsOf(field, list, ":")) taints.push(taint);
}

/**
 * Splits a comma-separated list of labels or taints. An item that lacks `separator`, such as `$LABELS`, may be an
 * environment variable that holds several items, so it is expanded and split again.
 */
function itemsOf(field: Field, list: string, separator: string): string[] {
    return list
        .split(",")
        .flatMap((item) => (item.includes(separator) ? item : field.constant(item).split(",")))
        .filter((item) => item !== "");
}

function split(text: string, separator: RegExp): [string, string] {
    const at = text.search(separator);
    return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

function hasUnbalancedQuotes(text: string): boolean {
    return [/(?<!\\)"/g, /(?<!\\)'/g].some((quotes) => (text.match(quotes)?.length ?? 0) % 2 === 1);
}

/** Removes one level of POSIX shell quoting. */
function unquote(text: string): string {
    return text.replace(
        /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)/gs,
        (_match, single?: string, double?: string, escaped?: string) =>
            single ?? double?.replace(/\\(["\\$`])/g, "$1") ?? escaped ?? "",
    );
}
