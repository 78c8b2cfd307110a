/**
 * Turns a hosts file (a YAML list of hosts in the format of k0sctl, mkectl or pulumi-mke) into the inputs of node
 * resources. There are two readers:
 * - The strict reader follows the rules of the file's format. Messages call its result "the corrected reading".
 * - The legacy reader reproduces pulumi-mke 0.2.0, including its bugs.
 *
 * The legacy reader exists because stacks have stored the inputs that 0.2.0 produced. Different inputs could restart,
 * replace or delete their nodes. For example, 0.2.0 ignored k0sctl's `reset: true` on host w1. The strict reader leaves
 * w1 out, so Pulumi would delete that node.
 */
import { adviceText } from "../basics/errors";
import type { Overrides } from "./complete-inputs";
import { findStrictModeDifferences } from "./strict-differences";
import { type Diagnostic, Diagnostics, FILE_START, invalidFileError } from "./diagnostics";
import { readLegacy } from "./legacy";
import type { NodeDefinition, HostList, LocalFiles } from "./host-list";
import { tryParseYaml, type InterpretedHostsFile, readStrictly, reparseWithVariables } from "./strict";
import { decodeText, reportPasteArtifacts } from "./text";
import { type Environment, Variables } from "./variables";

export { buildClusterInput, type Overrides, resolveLocalFiles } from "./complete-inputs";
export { type Diagnostic, formatDiagnostic, formatWarnings } from "./diagnostics";
export type { NodeDefinition, HostList, HostEntry } from "./host-list";
export { hostsSchema } from "./schema";
export type { Variable, Variables } from "./variables";

const MAX_MIB = 8;
export const MAX_BYTES = MAX_MIB * 1024 * 1024;

export interface HostsFile {
    /** The file name used in messages. */
    readonly name: string;
    readonly nodes: readonly NodeDefinition[];
    /** The same hosts as `nodes`, before SSH key files are read and local paths are resolved. */
    readonly hostList: HostList;
    readonly variables: Variables;
    readonly warnings: readonly Diagnostic[];
}

export interface ReadOptions extends Overrides {
    /**
     * Selects the reader.
     * - `strict` (the default): only the strict reader.
     * - `prefer-strict`: the strict reader, or the legacy reader if the strict result is invalid.
     * - `prefer-legacy`: the legacy reader, or the strict reader if the legacy result is invalid.
     */
    readonly mode?: "strict" | "prefer-strict" | "prefer-legacy";
    /** Keep environment variables as placeholders. The program that `pulumi-mke convert` generates resolves them. */
    readonly keepsPlaceholders?: boolean;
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
    const { name, mode = "strict", keepsPlaceholders = false, environment = {} } = options;
    const diagnostics = new Diagnostics();
    const { errors, warnings } = diagnostics;
    if (Buffer.byteLength(content) > MAX_BYTES) {
        diagnostics.errorAt(FILE_START, `the file is larger than the limit of ${MAX_MIB} MiB`);
        throw invalidFileError(name, errors);
    }
    const text = decodeText(Buffer.from(content), diagnostics);
    const variables = new Variables(text, environment, keepsPlaceholders);
    // The legacy reader gets the YAML as written. The strict reader gets it with `${NAME}` variables expanded.
    const unexpanded = tryParseYaml(text);
    const expanded = variables.text === text ? unexpanded : reparseWithVariables(unexpanded, variables);
    const toHostsFile = (
        { nodes, hostList }: InterpretedHostsFile,
        fileWarnings: readonly Diagnostic[],
    ): HostsFile => ({
        name,
        nodes,
        hostList,
        variables,
        warnings: fileWarnings,
    });

    const strict = readStrictly(expanded, variables, options, diagnostics);
    if (strict?.isValid === true && mode !== "prefer-legacy") return toHostsFile(strict, warnings);
    const legacy = mode === "strict" ? undefined : readLegacy(unexpanded, options);
    if (legacy?.isValid === true) return toHostsFile(legacy, legacyWarnings(legacy, strict, diagnostics));
    if (strict?.isValid !== true) {
        reportPasteArtifacts(text, diagnostics);
        throw invalidFileError(name, errors);
    }
    // The mode is "prefer-legacy", but only the strict result is valid. Compare the two readers on the same expanded
    // YAML, so that an expanded variable does not count as a difference.
    const expandedLegacy = expanded === unexpanded ? legacy : readLegacy(expanded, options);
    const switchWarnings = expandedLegacy === undefined ? [] : checkSwitchToStrict(name, expandedLegacy, strict);
    return toHostsFile(strict, [...warnings, ...switchWarnings]);
}

/** The warnings that accompany a legacy result: what the strict reader would reject or read differently. */
function legacyWarnings(
    legacy: InterpretedHostsFile,
    strict: InterpretedHostsFile | undefined,
    { errors, warnings }: Diagnostics,
): Diagnostic[] {
    const corrections = strict === undefined ? [] : findStrictModeDifferences(legacy, strict);
    if (strict?.isValid === true && corrections.length === 0) return warnings;
    return [
        ...prefixMessages("read as in 0.2.0; the option strict: true rejects this: ", errors),
        ...prefixMessages("read as in 0.2.0; the corrected reading (option strict: true) ", corrections),
        ...prefixMessages("with strict: true, ", warnings),
    ];
}

/**
 * Guards the fallback from the legacy reader to the strict reader. Suppose that the user adds host w2 with syntax that
 * 0.2.0 rejects. The whole file is then read strictly, which can also change the inputs of the unedited host w1.
 *
 * Throws if a difference would replace or delete a node. Otherwise returns the differences as warnings.
 */
function checkSwitchToStrict(name: string, legacy: InterpretedHostsFile, strict: InterpretedHostsFile): Diagnostic[] {
    const corrections = prefixMessages(
        "this file requires the corrected reading (option strict: true); compared with 0.2.0 that ",
        findStrictModeDifferences(legacy, strict),
    );
    const destructive = corrections.filter(({ isDestructive }) => isDestructive);
    if (destructive.length === 0) return corrections;
    throw invalidFileError(
        name,
        destructive,
        adviceText([
            "Pass { strict: true } to hostsFromFile.",
            "If the stack already has these nodes, review `pulumi preview` first.",
        ]),
    );
}

function prefixMessages<T extends Diagnostic>(prefix: string, diagnostics: readonly T[]): T[] {
    return diagnostics.map((diagnostic) => ({ ...diagnostic, message: prefix + diagnostic.message }));
}
