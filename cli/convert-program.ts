import { isDeepStrictEqual } from "node:util";
import {
    clusterOf,
    type Diagnostic,
    formatDiagnostic,
    type HostsFile,
    type ListedHost,
    type Overrides,
    withLocalFiles,
} from "../provider/hosts-file";
import type { Bag } from "../provider/model/bag";
import { type Code, code, comment } from "./code";
import { Expressions } from "./convert-values";

/**
 * How hosts without a name in the file are named: by their address, as `hostsFromFile` does, or as c1, c2, w1 and so
 * on.
 */
export type Naming = "address" | "position";

/**
 * Generates a Pulumi program that adopts the nodes of a hosts file. `directory` is the file's directory, relative to
 * the Pulumi project. The file's warnings become comments in the program.
 */
export function programFor(
    file: HostsFile,
    directory: string,
    overrides: Overrides = {},
    naming: Naming = "position",
): string {
    const expressions = new Expressions(file.variables, directory);
    const listed = withLocalFiles(file.listed, () => expressions);
    const { hosts } = listed;
    const shared = (hosts.find(({ kind }) => kind === "controller") ?? hosts[0])?.inputs["connection"];
    const argumentsOf = (inputs: Bag): unknown =>
        expressions.value(
            isDeepStrictEqual(inputs["connection"], shared) ? { ...inputs, connection: code`connection` } : inputs,
        );
    const warnings = warningsByHost(file);
    const commentsOn = (entry: string): Code[] =>
        [...new Set(warnings.get(entry)?.map((warning) => formatDiagnostic(file.name, warning)))].map(comment);
    const names =
        naming === "address" ? hosts.map(({ name, inputs }) => name ?? inputs["host"]) : namesByPosition(hosts);

    const resources = hosts.flatMap(
        ({ at, kind, inputs: { host, connection, adopt, cluster: _, ...others } }, index) => {
            const type = kind === "controller" ? code`MkeControllerNode` : code`MkeWorkerNode`;
            // Require adoption by default: a listed host that is not a node yet is more likely a mistake in the file
            // than a host that should join.
            const args = { host, cluster: code`cluster`, connection, ...others, adopt: adopt ?? "required" };
            return [
                code``,
                ...commentsOn(at.join()),
                code`new mke.${type}(${expressions.value(names[index])}, ${argumentsOf(args)});`,
            ];
        },
    );
    const constants = [
        code`const connection = ${expressions.value(shared, "connection")};`,
        code`const cluster = ${argumentsOf(clusterOf(listed, overrides))};`,
    ];
    const lines = [
        comment(
            `Converted from ${file.name}. \`pulumi up\` adopts these nodes: it records ownership and restarts nothing.`,
        ),
        comment('Remove `adopt: "required"` from a host that has yet to join.'),
        ...commentsOn(WHOLE_FILE),
        ...expressions.preamble(),
        code``,
        ...constants,
        ...resources,
    ];
    return lines.map(({ source }) => `${source}\n`).join("");
}

const WHOLE_FILE = "";

/** Groups warnings by the path of their host's entry in the file. All other warnings go under `WHOLE_FILE`. */
function warningsByHost({ listed, warnings }: HostsFile): Map<string, Diagnostic[]> {
    const general: Diagnostic[] = [];
    const groups = new Map<string, Diagnostic[]>(listed.hosts.map(({ at }) => [at.join(), []]));
    const depth = listed.hosts[0]?.at.length;
    for (const warning of warnings) (groups.get(warning.path.slice(0, depth).join()) ?? general).push(warning);
    return groups.set(WHOLE_FILE, general);
}

/** Unnamed hosts become c1, c2, w1 and so on, skipping names that the file uses. */
function namesByPosition(hosts: readonly ListedHost[]): string[] {
    const taken = new Set(hosts.map(({ name }) => name));
    const counts = { controller: 0, worker: 0 };
    return hosts.map(({ kind, name }) => {
        const next = (): string => `${kind.charAt(0)}${++counts[kind]}`;
        let generated = next();
        while (name === undefined && taken.has(generated)) generated = next();
        return name ?? generated;
    });
}
