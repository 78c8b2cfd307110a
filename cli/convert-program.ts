import { isDeepStrictEqual } from "node:util";
import {
    buildClusterInput,
    type Diagnostic,
    formatDiagnostic,
    type HostsFile,
    type HostEntry,
    type Overrides,
    resolveLocalFiles,
} from "../provider/hosts-file";
import type { Bag } from "../provider/model/bag";
import { type Code, code, comment } from "./code";
import { ExpressionBuilder } from "./convert-values";

/**
 * How to name hosts that the file leaves unnamed: by address, as `hostsFromFile` does, or by position (c1, w1).
 */
export type NamingScheme = "address" | "position";

/**
 * Generates a Pulumi program that adopts the nodes of a hosts file. `directory` is the file's directory, relative to
 * the Pulumi project. The file's warnings become comments in the program.
 */
export function generateProgram(
    file: HostsFile,
    directory: string,
    overrides: Overrides = {},
    naming: NamingScheme = "position",
): string {
    const expressions = new ExpressionBuilder(file.variables, directory);
    const hostList = resolveLocalFiles(file.hostList, () => expressions);
    const { hosts } = hostList;
    const sharedConnection = (hosts.find(({ kind }) => kind === "controller") ?? hosts[0])?.inputs["connection"];
    const buildArguments = (inputs: Bag): unknown =>
        expressions.convertValue(
            isDeepStrictEqual(inputs["connection"], sharedConnection)
                ? { ...inputs, connection: code`connection` }
                : inputs,
        );
    const warnings = warningsByHost(file);
    const warningCommentsFor = (entryPath: string): Code[] =>
        [...new Set(warnings.get(entryPath)?.map((warning) => formatDiagnostic(file.name, warning)))].map(comment);
    const names =
        naming === "address" ? hosts.map(({ name, inputs }) => name ?? inputs["host"]) : namesByPosition(hosts);

    const resources = hosts.flatMap(
        ({ yamlPath, kind, inputs: { host, connection, adopt, cluster: _, ...otherInputs } }, index) => {
            const type = kind === "controller" ? code`MkeControllerNode` : code`MkeWorkerNode`;
            // Require adoption by default: a listed host that is not a node yet is more likely a mistake in the file
            // than a host that should join.
            const args = { host, cluster: code`cluster`, connection, ...otherInputs, adopt: adopt ?? "required" };
            return [
                code``,
                ...warningCommentsFor(yamlPath.join()),
                code`new mke.${type}(${expressions.convertValue(names[index])}, ${buildArguments(args)});`,
            ];
        },
    );
    const constants = [
        code`const connection = ${expressions.convertValue(sharedConnection, "connection")};`,
        code`const cluster = ${buildArguments(buildClusterInput(hostList, overrides))};`,
    ];
    const lines = [
        comment(
            `Converted from ${file.name}. \`pulumi up\` adopts these nodes: it records ownership and restarts nothing.`,
        ),
        comment('Remove `adopt: "required"` from a host that has yet to join.'),
        ...warningCommentsFor(WHOLE_FILE),
        ...expressions.preamble(),
        code``,
        ...constants,
        ...resources,
    ];
    return lines.map(({ source }) => `${source}\n`).join("");
}

const WHOLE_FILE = "";

/** Groups warnings by the path of their host's entry in the file. All other warnings go under `WHOLE_FILE`. */
function warningsByHost({ hostList, warnings }: HostsFile): Map<string, Diagnostic[]> {
    const fileWarnings: Diagnostic[] = [];
    const groups = new Map<string, Diagnostic[]>(hostList.hosts.map(({ yamlPath }) => [yamlPath.join(), []]));
    const depth = hostList.hosts[0]?.yamlPath.length;
    for (const warning of warnings) (groups.get(warning.path.slice(0, depth).join()) ?? fileWarnings).push(warning);
    return groups.set(WHOLE_FILE, fileWarnings);
}

/** Unnamed hosts become c1, c2, w1 and so on, skipping names that the file uses. */
function namesByPosition(hosts: readonly HostEntry[]): string[] {
    const usedNames = new Set(hosts.map(({ name }) => name));
    const counts = { controller: 0, worker: 0 };
    return hosts.map(({ kind, name }) => {
        const nextName = (): string => `${kind.charAt(0)}${++counts[kind]}`;
        let generatedName = nextName();
        while (name === undefined && usedNames.has(generatedName)) generatedName = nextName();
        return name ?? generatedName;
    });
}
