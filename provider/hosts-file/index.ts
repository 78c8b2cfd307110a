/**
 * Turns a hosts file (a YAML list of hosts in the format of k0sctl, mkectl or pulumi-mke) into the inputs of node
 * resources.
 */
import { decodeText } from "../adapters/local/decode-text";
import { reportPasteArtifacts, reportUndecodable } from "./characters";
import type { Overrides } from "./complete-inputs";
import { type Diagnostic, Diagnostics, FILE_START, invalidFileError } from "./diagnostics";
import type { NodeDefinition, HostList, LocalFiles } from "./host-list";
import { interpret, reparseWithVariables, tryParseYaml } from "./interpret";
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
    const { name, keepsPlaceholders = false, environment = {} } = options;
    const diagnostics = new Diagnostics();
    const { errors, warnings } = diagnostics;
    const bytes = Buffer.from(content);
    if (bytes.length > MAX_BYTES) {
        diagnostics.errorAt(FILE_START, `the file is larger than the limit of ${MAX_MIB} MiB`);
        throw invalidFileError(name, errors);
    }
    const decoded = decodeText(bytes);
    // YAML also allows CR alone as the line ending, but the parser does not.
    const text = decoded.includes("\n") ? decoded : decoded.replaceAll("\r", "\n");
    reportUndecodable(bytes, text, diagnostics);
    if (errors.length > 0) throw invalidFileError(name, errors);

    const variables = new Variables(text, environment, keepsPlaceholders);
    const unexpanded = tryParseYaml(text);
    const expanded = variables.text === text ? unexpanded : reparseWithVariables(unexpanded, variables);
    const file = interpret(expanded, variables, options, diagnostics);
    if (file === undefined || errors.length > 0) {
        reportPasteArtifacts(text, diagnostics);
        throw invalidFileError(name, errors);
    }
    return { name, ...file, variables, warnings };
}
