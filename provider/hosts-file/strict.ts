import { parseYamlText, type YamlDocument, YamlSyntaxError } from "../adapters/local/yaml-text";
import { quote } from "../inputs/shape";
import { bagOf, isBag, isMissing } from "../model/bag";
import { type Overrides, withOpenSsh } from "./complete";
import { Diagnostics, FILE_START } from "./diagnostics";
import { CONFIG_IGNORED, formatOf, listK0sctl } from "./k0sctl";
import { Field } from "./k0sctl/field";
import type { DescribedNode, Listed, LocalFiles } from "./listed";
import { listOwn } from "./own";
import { checkHostCount, checkUniqueNames, validatedNodes } from "./validate";
import type { Variables } from "./variables";

/** The result of interpreting a hosts file, either strictly or as release 0.2.0 did. */
export interface InterpretedHostsFile {
    readonly document: YamlDocument;
    readonly listed: Listed;
    /** In the order of `listed.hosts`. */
    readonly nodes: readonly DescribedNode[];
    readonly isValid: boolean;
}

export type Parsed = readonly YamlDocument[] | YamlSyntaxError;

export function parse(text: string): Parsed {
    try {
        return parseYamlText(text);
    } catch (error) {
        if (error instanceof YamlSyntaxError) return error;
        throw error;
    }
}

/**
 * Parses a k0sctl or mkectl file again with its environment variables substituted; it may be valid YAML only then. A
 * file in pulumi-mke's native format has no variables, so `parsed` is returned unchanged.
 */
export function substituted(parsed: Parsed, variables: Variables): Parsed {
    const isOwn = (one: Parsed): boolean =>
        !(one instanceof YamlSyntaxError) && one.every(({ value }) => formatOf(value) === undefined);
    if (isOwn(parsed)) return parsed;
    const result = parse(variables.text);
    return isOwn(result) ? parsed : result;
}

/** Reads a file as the tool it was written for does. Undefined if no document lists hosts. */
export function readStrictly(
    parsed: Parsed,
    variables: Variables,
    options: LocalFiles & Overrides,
    diagnostics: Diagnostics,
): InterpretedHostsFile | undefined {
    const document = hostsDocument(parsed, diagnostics);
    if (document === undefined) return undefined;
    const report = diagnostics.reporterFor(document, (message) => variables.display(message));
    const source = { document, report, variables };
    const format = formatOf(document.value);
    const entries =
        format === undefined ? listOwn(document, report) : listK0sctl(new Field(source), format, report, options);
    for (const place of format === undefined ? [] : variables.unsupported) {
        diagnostics.warnAt(place, "this ${…} is not a supported variable expression and is kept as text");
    }
    // After a translation error, discard the messages of the input checks. They would report the same field again,
    // under an input name that the file does not use.
    const checks =
        diagnostics.errors.length === 0 ? source : { ...source, report: new Diagnostics().reporterFor(document) };
    if (!checkHostCount(entries.hosts.length, checks.report)) return undefined;
    const listed = withOpenSsh(entries, options);
    const nodes = validatedNodes(listed, checks, options);
    checkUniqueNames(listed, checks);
    return { document, listed, nodes, isValid: diagnostics.errors.length === 0 };
}

/** Selects the document with the hosts and reports all others. */
function hostsDocument(parsed: Parsed, diagnostics: Diagnostics): YamlDocument | undefined {
    if (parsed instanceof YamlSyntaxError) {
        diagnostics.errorAt(parsed.place, parsed.message);
        return undefined;
    }
    const documents = parsed.filter(({ value }) => !isMissing(value));
    const foreign = documents.find(({ value }) => formatOf(value) !== undefined);
    const main = foreign ?? documents[0];
    if (main === undefined || !isBag(main.value)) {
        diagnostics.errorAt(FILE_START, "the file lists no hosts");
        return undefined;
    }
    if (foreign === undefined && !isMissing(main.value["kind"] ?? main.value["apiVersion"])) {
        const found = `kind ${quote(main.value["kind"])} with apiVersion ${quote(main.value["apiVersion"])}`;
        diagnostics.errorAt(
            main.textPositionOf(["kind"]),
            `expected a k0sctl Cluster (k0sctl.k0sproject.io/v1beta1) or an MkeConfig, got ${found}`,
        );
        return undefined;
    }
    for (const { value, textPositionOf } of documents.filter((document) => document !== main)) {
        const { kind } = bagOf(value);
        if (typeof kind !== "string" || formatOf(value) !== undefined) {
            diagnostics.errorAt(
                textPositionOf([]),
                "only one YAML document may describe the cluster; merge the documents or split the file",
            );
        } else if (/^ClusterConfig$/i.test(kind))
            diagnostics.warnAt(textPositionOf([]), `ClusterConfig ${CONFIG_IGNORED}`);
        else diagnostics.warnAt(textPositionOf([]), `the ${quote(kind)} manifest is ignored; apply it separately`);
    }
    return main;
}
