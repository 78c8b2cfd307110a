import type { Overrides } from "./complete";
import { correctionsOf } from "./corrections";
import { type Diagnostic, Diagnostics, FILE_START, invalidFile } from "./diagnostics";
import { readLegacy } from "./legacy";
import type { DescribedNode, Listed, LocalFiles } from "./listed";
import { parse, type InterpretedHostsFile, readStrictly, substituted } from "./strict";
import { decode, reportPasteArtifacts } from "./text";
import { type Environment, Variables } from "./variables";

export { clusterOf, type Overrides, withLocalFiles } from "./complete";
export { type Diagnostic, formatDiagnostic, formatWarnings } from "./diagnostics";
export type { DescribedNode, Listed, ListedHost } from "./listed";
export { hostsSchema } from "./schema";
export type { Variable, Variables } from "./variables";

const MAX_MIB = 8;
export const MAX_BYTES = MAX_MIB * 1024 * 1024;

export interface HostsFile {
    /** The file name used in messages. */
    readonly name: string;
    readonly nodes: readonly DescribedNode[];
    /** The same hosts before local files are resolved. */
    readonly listed: Listed;
    readonly variables: Variables;
    readonly warnings: readonly Diagnostic[];
}

export interface ReadOptions extends Overrides {
    /**
     * `strict` (the default) reads the file as the tool that defines its format does, such as k0sctl. `prefer-strict`
     * does the same, but if that fails, reads the file as pulumi-mke 0.2.0 did. `prefer-legacy` reads it as 0.2.0 did
     * whenever the result is valid, so that existing stacks see no change.
     */
    readonly mode?: "strict" | "prefer-strict" | "prefer-legacy";
    /** Keep environment variables as placeholders. The program that `pulumi-mke convert` generates resolves them. */
    readonly deferred?: boolean;
    readonly environment?: Environment;
}

/**
 * Reads a hosts file of any format. If it is invalid, throws an InputError that gives the line and column of each
 * error. The message never includes a value that may be secret.
 */
export function readHostsFile(
    content: Buffer | string,
    options: ReadOptions & LocalFiles & { readonly name: string },
): HostsFile {
    const { name, mode = "strict", deferred = false, environment = {} } = options;
    const diagnostics = new Diagnostics();
    const { errors, warnings } = diagnostics;
    if (Buffer.byteLength(content) > MAX_BYTES) {
        diagnostics.errorAt(FILE_START, `the file is larger than the limit of ${MAX_MIB} MiB`);
        throw invalidFile(name, errors);
    }
    const text = decode(Buffer.from(content), diagnostics);
    const variables = new Variables(text, environment, deferred);
    const written = parse(text);
    const expanded = variables.text === text ? written : substituted(written, variables);
    const result = ({ nodes, listed }: InterpretedHostsFile, found: readonly Diagnostic[]): HostsFile => ({
        name,
        nodes,
        listed,
        variables,
        warnings: found,
    });

    const strict = readStrictly(expanded, variables, options, diagnostics);
    if (strict?.isValid === true && mode !== "prefer-legacy") return result(strict, warnings);
    const legacy = mode === "strict" ? undefined : readLegacy(written, options);
    if (legacy?.isValid === true) return result(legacy, legacyWarnings(legacy, strict, diagnostics));
    if (strict?.isValid !== true) {
        reportPasteArtifacts(text, diagnostics);
        throw invalidFile(name, errors);
    }
    const former = expanded === written ? legacy : readLegacy(expanded, options);
    return result(strict, [...warnings, ...(former === undefined ? [] : checkSwitchToStrict(name, former, strict))]);
}

/** Warnings for a file that was read as in release 0.2.0: what strict mode would reject or read differently. */
function legacyWarnings(
    legacy: InterpretedHostsFile,
    strict: InterpretedHostsFile | undefined,
    { errors, warnings }: Diagnostics,
): Diagnostic[] {
    const corrections = strict === undefined ? [] : correctionsOf(legacy, strict);
    if (strict?.isValid === true && corrections.length === 0) return warnings;
    return [
        ...prefixed("read as in 0.2.0; the option strict: true rejects this: ", errors),
        ...prefixed("read as in 0.2.0; the corrected reading (option strict: true) ", corrections),
        ...prefixed("with strict: true, ", warnings),
    ];
}

/**
 * If the user makes one edit that 0.2.0 would reject, the whole file is read strictly, which can change the inputs of
 * unrelated nodes. Throws if that would destroy a node, and otherwise returns the differences as warnings.
 */
function checkSwitchToStrict(name: string, legacy: InterpretedHostsFile, strict: InterpretedHostsFile): Diagnostic[] {
    const corrections = prefixed(
        "this file requires the corrected reading (option strict: true); compared with 0.2.0 that ",
        correctionsOf(legacy, strict),
    );
    const destructive = corrections.filter(({ isDestructive }) => isDestructive);
    if (destructive.length === 0) return corrections;
    throw invalidFile(
        name,
        destructive,
        "Pass { strict: true } to hostsFromFile. If the stack already has these nodes, review `pulumi preview` first.",
    );
}

function prefixed<T extends Diagnostic>(prefix: string, diagnostics: readonly T[]): T[] {
    return diagnostics.map((diagnostic) => ({ ...diagnostic, message: prefix + diagnostic.message }));
}
