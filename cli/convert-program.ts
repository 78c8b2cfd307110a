import { isDeepStrictEqual } from "node:util";
import {
    buildClusterInput,
    type Diagnostic,
    formatDiagnostic,
    type HostsFile,
    type Overrides,
    resolveLocalFiles,
} from "../provider/hosts-file";
import { objectOrEmpty, type RawObject } from "../provider/model/raw-object";
import { type Code, code, comment } from "./code";
import { SecretConfiguration } from "./convert-secrets";
import { ExpressionBuilder } from "./convert-values";

/**
 * Generates a Pulumi program that adopts the nodes of a hosts file. `directory` is the file's directory, relative to
 * the Pulumi project. The file's warnings become comments in the program.
 */
export function generateProgram(file: HostsFile, directory: string, overrides: Overrides = {}): string {
    const expressions = new ExpressionBuilder(file.variables, directory);
    const secrets = new SecretConfiguration(file.variables);
    // Private keys and local paths become expressions, which the generated program evaluates.
    const hostList = resolveLocalFiles(file.hostList, () => expressions);
    const { hosts } = hostList;
    // The program declares one `connection` constant. All inputs with the same connection settings refer to it.
    const referenceHost = hosts.find(({ kind }) => kind === "controller") ?? hosts[0];
    const sharedConnection = referenceHost?.inputs["connection"];
    const { connection: sharedSettings } = secrets.replaceCredentials(
        { connection: sharedConnection },
        `of ${String(referenceHost?.inputs["host"])}`,
    );
    const buildArguments = (inputs: RawObject, owner: string): unknown => {
        const usesSharedConnection = isDeepStrictEqual(inputs["connection"], sharedConnection);
        const ownInputs = usesSharedConnection ? { ...inputs, connection: code`connection` } : inputs;
        return expressions.convertValue(secrets.replaceCredentials(ownInputs, owner));
    };
    const warnings = warningsByHost(file);
    const warningCommentsFor = (entryPath: string): Code[] =>
        [...new Set(warnings.get(entryPath)?.map((warning) => formatDiagnostic(file.name, warning)))].map(comment);

    const resources = hosts.flatMap(({ yamlPath, kind, name, inputs }) => {
        const { host, connection, adopt, cluster: _, ...otherInputs } = inputs;
        const type = kind === "controller" ? code`MkeControllerNode` : code`MkeWorkerNode`;
        // Require adoption by default: a listed host that is not a node yet is more likely a mistake in the file
        // than a host that should join.
        const args = { host, cluster: code`cluster`, connection, ...otherInputs, adopt: adopt ?? "required" };
        return [
            code``,
            ...warningCommentsFor(yamlPath.join()),
            code`new mke.${type}(${expressions.convertValue(name ?? host)}, ${buildArguments(args, `of ${String(host)}`)});`,
        ];
    });
    const constants = [
        code`const connection = ${expressions.convertValue(sharedSettings, "connection")};`,
        code`const cluster = ${buildArguments(buildClusterInput(hostList, overrides), "of the cluster")};`,
    ];
    const lines = [
        comment(
            `Converted from ${file.name}. \`pulumi up\` adopts these nodes: it records ownership and restarts nothing.`,
        ),
        comment("From then on, deleting a resource or giving it another machine drains its node and ERASES it."),
        comment('`adopt: "required"` refuses a blank host. Delete it before you add or replace a node.'),
        ...[...new Set(hosts.flatMap(({ inputs }) => notesOnOpenSsh(inputs)))].map(comment),
        ...warningCommentsFor(WHOLE_FILE),
        ...secrets.imports(),
        ...expressions.preamble(),
        ...secrets.definitions(),
        code``,
        ...constants,
        ...resources,
    ];
    return lines.map(({ source }) => `${source}\n`).join("");
}

const CLIENT_NOTE =
    "`openSsh` only reads your OpenSSH configuration. For certificates or FIDO keys, set `openSsh: { client: true }`.";
const TUNNEL_NOTE =
    'If sshd forbids port forwarding, which k0sctl does not need, add `tunnel: "command"` to the connection.';

/** k0sctl's `openSSH` reaches hardened hosts, for which `openSsh` alone is not enough. */
function notesOnOpenSsh({ connection }: RawObject): string[] {
    const { openSsh = false, tunnel } = objectOrEmpty(connection);
    if (openSsh === false) return [];
    return [
        ...(objectOrEmpty(openSsh)["client"] === true ? [] : [CLIENT_NOTE]),
        ...(tunnel === undefined ? [TUNNEL_NOTE] : []),
    ];
}

const WHOLE_FILE = "";

/** Groups warnings by the path of their host's entry in the file. All other warnings go under `WHOLE_FILE`. */
function warningsByHost({ hostList, warnings }: HostsFile): Map<string, Diagnostic[]> {
    const fileWarnings: Diagnostic[] = [];
    const groups = new Map<string, Diagnostic[]>(hostList.hosts.map(({ yamlPath }) => [yamlPath.join(), []]));
    const entryPathLength = hostList.hosts[0]?.yamlPath.length;
    for (const warning of warnings) {
        // For example, a warning at `spec.hosts[2].ssh.port` belongs to the entry `spec.hosts[2]`.
        const entryPath = warning.path.slice(0, entryPathLength).join();
        const group = groups.get(entryPath) ?? fileWarnings;
        group.push(warning);
    }
    return groups.set(WHOLE_FILE, fileWarnings);
}
