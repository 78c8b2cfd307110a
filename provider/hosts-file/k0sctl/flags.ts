/**
 * Translates a host's `installFlags` in a k0sctl.yaml into node inputs. For example, `--labels=a=b` becomes an entry of
 * the input `labels`. A `Field` is a value in the YAML file, and reports errors at that value's position.
 *
 * A flag may refer to environment variables. When `pulumi-mke convert` generates a Pulumi program from the file, the
 * variables stay unexpanded, so that the program can read them when it runs. `field.hasVariables` detects such
 * variables. `field.resolveNow` expands them during the conversion, for text that must be known, such as a label key.
 */
import { validateInstallFlag } from "../../inputs/kubernetes-validators";
import { isDualStack } from "../../inputs/connection-validators";
import type { Field } from "./field";

/** k0sctl's `installFlags`, split into the flags for which pulumi-mke has a dedicated input, and all others. */
export interface InstallFlags {
    readonly passThrough: string[];
    readonly labels: Map<string, string>;
    readonly taints: string[];
    /** The first value of each flag in `SETTING_FLAGS` and `KUBELET_SETTING_FLAGS`; "" if it has no value. */
    readonly settings: Map<string, string>;
}

/** Flags that are translated to a single-valued input, such as `--data-dir` to `dataDir`. */
const SETTING_FLAGS = ["--data-dir", "--kubelet-root-dir", "--enable-worker", "--single"];
const KUBELET_SETTING_FLAGS = ["--node-ip", "--hostname-override"];
const KUBELET_FLAGS_WITH_INPUT = [...KUBELET_SETTING_FLAGS, "--node-labels", "--register-with-taints"];

export function readFlags(list: Field): InstallFlags {
    const flags: InstallFlags = { passThrough: [], labels: new Map(), taints: [], settings: new Map() };
    for (const field of list.items()) {
        const text = field.text()?.trim() ?? "";
        if (text === "") continue;
        if (hasUnbalancedQuotes(text)) field.error("installFlags has unbalanced quotes");
        else addFlag(flags, field, text);
    }
    return flags;
}

function addFlag(flags: InstallFlags, field: Field, text: string): void {
    const [name, rawValue] = splitOnce(text, /[= ]/);
    // Like k0sctl's Flags.Each, only unquote a value that is quoted as a whole.
    const value = /^(["']).*\1$/s.test(rawValue) ? unquote(rawValue) : rawValue;
    if (field.hasVariables(name)) {
        field.warn("this flag is passed on unchanged, so its variable must expand to --name or --name=value");
        flags.passThrough.push(text);
    } else if (!/^--?[A-Za-z][A-Za-z0-9-]*$/.test(name))
        field.error("each entry of installFlags must be one flag: --name or --name=value");
    else if (SETTING_FLAGS.includes(name)) addSetting(flags, field, name, value);
    else if (name === "--labels") addLabels(flags, field, value);
    else if (name === "--taints") addTaints(flags, field, value);
    else if (name === "--kubelet-extra-args") addKubeletArguments(flags, field, value);
    else {
        const rejectionReason = validateInstallFlag(name);
        if (rejectionReason !== undefined) field.warn(`flag ignored: ${rejectionReason}`);
        else flags.passThrough.push(text === name ? name : `${name}=${value}`);
    }
}

function addKubeletArguments(flags: InstallFlags, field: Field, text: string): void {
    const passThroughArgs: string[] = [];
    const tokens = unquote(text)
        .split(/\s+/)
        .filter((token) => token !== "");
    for (let token = tokens.shift(); token !== undefined; token = tokens.shift()) {
        const [next = "-"] = tokens;
        // Decide whether this is the form `--name value`. An unknown flag may be a boolean: in `--flag $MORE`, the
        // variable may expand to further flags, so it is not treated as the value.
        const takesValue =
            KUBELET_FLAGS_WITH_INPUT.includes(token) || (/^-[^=]*$/.test(token) && !field.hasVariables(next));
        const isValueNext = takesValue && !next.startsWith("-");
        const argument = isValueNext ? `${token}=${tokens.shift() ?? ""}` : token;
        const [name, value] = splitOnce(argument, /=/);
        if (name === "--node-labels") addLabels(flags, field, value);
        else if (name === "--register-with-taints") addTaints(flags, field, value);
        // A dual-stack --node-ip stays an install flag, so that it can be combined with a single `privateAddress`.
        else if (KUBELET_SETTING_FLAGS.includes(name) && !isDualStack(value)) addSetting(flags, field, name, value);
        else passThroughArgs.push(argument);
    }
    if (passThroughArgs.length > 0) flags.passThrough.push(`--kubelet-extra-args=${passThroughArgs.join(" ")}`);
}

function addSetting({ settings }: InstallFlags, field: Field, name: string, value: string): void {
    if (settings.getOrInsert(name, value) !== value) field.error(`${name} is given twice with different values`);
}

function addLabels({ labels }: InstallFlags, field: Field, list: string): void {
    for (const label of splitList(field, list, "=")) {
        const [key, value] = splitOnce(label, /=/);
        labels.set(field.resolveNow(key), value);
    }
}

function addTaints({ taints }: InstallFlags, field: Field, list: string): void {
    for (const taint of splitList(field, list, ":")) taints.push(taint);
}

/**
 * Splits a comma-separated list of labels or taints. `separator` is the character inside a complete item: `=` for a
 * label, `:` for a taint. An item without that character, such as `$LABELS`, may be an environment variable that holds
 * several items. Such an item is expanded and split again.
 */
function splitList(field: Field, list: string, separator: string): string[] {
    return list
        .split(",")
        .flatMap((item) => (item.includes(separator) ? item : field.resolveNow(item).split(",")))
        .filter((item) => item !== "");
}

export function splitOnce(text: string, separator: RegExp): [string, string] {
    const index = text.search(separator);
    return index < 0 ? [text, ""] : [text.slice(0, index), text.slice(index + 1)];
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
