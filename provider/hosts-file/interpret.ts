import { parseYamlText, type YamlDocument, YamlSyntaxError } from "../adapters/local/yaml-text";
import { quote } from "../inputs/shape";
import { objectOrEmpty, isObject, isMissing } from "../model/raw-object";
import { withConnectionOverrides } from "./complete-inputs";
import { Diagnostics, FILE_START } from "./diagnostics";
import { CONFIG_IGNORED_WARNING, detectFormat, type ReaderOptions, readK0sctlHosts } from "./k0sctl";
import { Field } from "./k0sctl/field";
import type { NodeDefinition, HostList } from "./host-list";
import { readNativeFormat } from "./native-format";
import { checkHostCount, validateNodes } from "./validate";
import type { Variables } from "./variables";

interface InterpretedHostsFile {
    readonly hostList: HostList;
    /** In the order of `hostList.hosts`. */
    readonly nodes: readonly NodeDefinition[];
}

type YamlParseResult = readonly YamlDocument[] | YamlSyntaxError;

export function tryParseYaml(text: string): YamlParseResult {
    try {
        return parseYamlText(text);
    } catch (error) {
        if (error instanceof YamlSyntaxError) return error;
        throw error;
    }
}

/**
 * Parses a k0sctl or mkectl file again with its `${NAME}` environment variables substituted. This is tried even if
 * `parsed` is a syntax error, because some files are valid YAML only after the substitution. pulumi-mke's native format
 * has no variables, so for that format `parsed` is returned unchanged.
 */
export function reparseWithVariables(parsed: YamlParseResult, variables: Variables): YamlParseResult {
    const isNativeFormat = (candidate: YamlParseResult): boolean =>
        !(candidate instanceof YamlSyntaxError) && candidate.every(({ value }) => detectFormat(value) === undefined);
    if (isNativeFormat(parsed)) return parsed;
    const result = tryParseYaml(variables.text);
    return isNativeFormat(result) ? parsed : result;
}

/**
 * Reads a hosts file by the rules of its format (k0sctl, mkectl or pulumi-mke). Returns undefined if no YAML document
 * lists hosts.
 */
export function interpret(
    parsed: YamlParseResult,
    variables: Variables,
    options: ReaderOptions,
    diagnostics: Diagnostics,
): InterpretedHostsFile | undefined {
    const document = selectHostsDocument(parsed, diagnostics);
    if (document === undefined) return undefined;
    // `display` turns the internal placeholders of variables back into `${NAME}`.
    const report = diagnostics.reporterFor(document, (message) => variables.display(message));
    const source = { document, report, variables };
    // An undefined format means pulumi-mke's native format.
    const format = detectFormat(document.value);
    const entries =
        format === undefined
            ? readNativeFormat(document, report)
            : readK0sctlHosts(new Field(source), format, report, options);
    if (format !== undefined) {
        for (const position of variables.unsupportedPositions)
            diagnostics.warnAt(position, "this ${…} is not a supported variable expression and is kept as text");
    }
    // If translating the file to node inputs has reported an error, discard the messages of the input checks. They
    // would report the same field again, under an input name that the file does not use.
    const validationSource =
        diagnostics.errors.length === 0 ? source : { ...source, report: new Diagnostics().reporterFor(document) };
    if (!checkHostCount(entries.hosts.length, validationSource.report)) return undefined;
    const hostList = withConnectionOverrides(entries, options);
    return { hostList, nodes: validateNodes(hostList, validationSource, options) };
}

/** Selects the document with the hosts and reports all others. */
function selectHostsDocument(parsed: YamlParseResult, diagnostics: Diagnostics): YamlDocument | undefined {
    if (parsed instanceof YamlSyntaxError) {
        diagnostics.errorAt(parsed.position, parsed.message);
        return undefined;
    }
    const documents = parsed.filter(({ value }) => !isMissing(value));
    const k0sctlDocument = documents.find(({ value }) => detectFormat(value) !== undefined);
    const mainDocument = k0sctlDocument ?? documents[0];
    if (mainDocument === undefined || !isObject(mainDocument.value)) {
        diagnostics.errorAt(FILE_START, "the file lists no hosts");
        return undefined;
    }
    const { kind, apiVersion } = mainDocument.value;
    const isOtherManifest = k0sctlDocument === undefined && !isMissing(kind ?? apiVersion);
    if (isOtherManifest) {
        const actualType = `kind ${quote(kind)} with apiVersion ${quote(apiVersion)}`;
        diagnostics.errorAt(
            mainDocument.textPositionOf(["kind"]),
            `expected a k0sctl Cluster (k0sctl.k0sproject.io/v1beta1) or an MkeConfig, got ${actualType}`,
        );
        return undefined;
    }
    for (const document of documents) {
        if (document !== mainDocument) reportExtraDocument(document, diagnostics);
    }
    return mainDocument;
}

function reportExtraDocument({ value, textPositionOf }: YamlDocument, diagnostics: Diagnostics): void {
    const { kind } = objectOrEmpty(value);
    const mayListHosts = typeof kind !== "string" || detectFormat(value) !== undefined;
    const documentStart = textPositionOf([]);
    if (mayListHosts) {
        diagnostics.errorAt(
            documentStart,
            "only one YAML document may describe the cluster; merge the documents or split the file",
        );
    } else if (/^ClusterConfig$/i.test(kind)) {
        diagnostics.warnAt(documentStart, `ClusterConfig ${CONFIG_IGNORED_WARNING}`);
    } else {
        diagnostics.warnAt(documentStart, `the ${quote(kind)} manifest is ignored; apply it separately`);
    }
}
