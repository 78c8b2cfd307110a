/**
 * Reads a hosts file exactly as pulumi-mke 0.2.0 did, including its bugs. Existing stacks have stored the resulting
 * inputs, and different ones would restart, replace or delete their nodes. Do not correct anything here.
 */
import { posix } from "node:path";
import { type YamlDocument, YamlSyntaxError } from "../adapters/local/yaml-text";
import { omitUndefined, undefinedIfEmpty } from "../basics/omit-undefined";
import { validateInstallFlag } from "../inputs/kubernetes-validators";
import { asArray, isObject, objectOrEmpty, type RawObject } from "../model/raw-object";
import { allFlagValues } from "../model/machine/flags";
import { nodeKindOf } from "../model/inputs";
import { type Overrides, withConnectionOverrides } from "./complete-inputs";
import { Diagnostics } from "./diagnostics";
import { findSourcePaths } from "./k0sctl";
import type { HostList, HostEntry, LocalFiles } from "./host-list";
import { readNativeEntries } from "./native-format";
import type { YamlParseResult, InterpretedHostsFile } from "./strict";
import { checkHostCount, validateNodes } from "./validate";

/** Undefined if 0.2.0 found no hosts in the file. */
export function readLegacy(parsed: YamlParseResult, options: LocalFiles & Overrides): InterpretedHostsFile | undefined {
    if (parsed instanceof YamlSyntaxError) return undefined;
    const document = parsed.find(isK0sctl) ?? parsed[0];
    if (document === undefined) return undefined;
    const diagnostics = new Diagnostics();
    const report = diagnostics.reporterFor(document);
    const file = objectOrEmpty(document.value);
    const hostList = withConnectionOverrides(
        isK0sctl(document) ? readK0sctlHosts(file) : readNativeEntries(file, report),
        options,
    );
    if (!checkHostCount(hostList.hosts.length, report)) return undefined;
    const nodes = validateNodes(hostList, { document, report }, options);
    return { document, hostList, nodes, isValid: diagnostics.errors.length === 0 };
}

function isK0sctl({ value }: YamlDocument): boolean {
    const { apiVersion, kind } = objectOrEmpty(value);
    return kind === "MkeConfig" || (kind === "Cluster" && stringOrEmpty(apiVersion).startsWith("k0sctl"));
}

function readK0sctlHosts({ spec }: RawObject): HostList {
    const { hosts, k0s } = objectOrEmpty(spec);
    const rawVersion = objectOrEmpty(k0s)["version"] ?? undefined;
    const version = typeof rawVersion === "string" ? rawVersion.replace(/^(?=\d)/, "v") : rawVersion;
    const hostEntries = asArray(hosts).map((host, index) => readHost(objectOrEmpty(host), index, version));
    return { cluster: {}, hosts: hostEntries, findSourcePaths, resolvesBinaryPath: false };
}

function readHost(host: RawObject, index: number, version: unknown): HostEntry {
    const { role, hostname, privateAddress, dataDir, kubeletRootDir, environment } = host;
    const { k0sBinaryPath: localPath, k0sDownloadURL: downloadUrl, k0sInstallPath: installPath } = host;
    const ssh = objectOrEmpty(host["ssh"] ?? host["openSSH"]);
    const noTaintsFlags = host["noTaints"] === true ? ["--no-taints"] : [];
    const hasBinarySource = Boolean(localPath ?? downloadUrl);
    const k0s = { localPath, downloadUrl, installPath, version: hasBinarySource ? undefined : version };
    const inputs = omitUndefined({
        host: ssh["address"],
        nodeName: hostname,
        privateAddress,
        dataDir,
        kubeletRootDir,
        environment,
        files: undefinedIfEmpty(Object.fromEntries(asArray(host["files"]).map(objectOrEmpty).flatMap(readFileEntry))),
        role: role === "worker" ? undefined : role,
        connection: readConnection(ssh),
        ...readFlags([...asArray(host["installFlags"]), ...noTaintsFlags]),
        k0s: undefinedIfEmpty(omitUndefined(k0s)),
    });
    return {
        yamlPath: ["spec", "hosts", index],
        kind: nodeKindOf(role),
        name: stringOrEmpty(hostname) || undefined,
        inputs,
    };
}

function readConnection({ user, port, keyPath, hostKey, bastion }: RawObject): RawObject {
    const proxy = isObject(bastion) ? { host: bastion["address"], ...readConnection(bastion) } : undefined;
    return omitUndefined({ user, port, keyPath, hostKey, proxy });
}

function readFlags(rawFlags: readonly unknown[]): RawObject {
    const flags = rawFlags.filter((flag) => typeof flag === "string");
    const flagsWithValues = flags.filter((flag) => flag.includes("="));
    const values = (name: string): string[] =>
        allFlagValues(flagsWithValues, name).flatMap((value) => value.replaceAll(/^"|"$/g, "").split(","));
    const labels = values("--labels")
        .map((label) => label.split("="))
        .map(([key = "", ...value]) => [key, value.join("=")] as const);
    return {
        labels: undefinedIfEmpty(Object.fromEntries(labels)),
        taints: undefinedIfEmpty(values("--taints")),
        installFlags: undefinedIfEmpty(flags.filter((flag) => validateInstallFlag(flag) === undefined)),
    };
}

function readFileEntry({ name, src, data, dst, dstDir, perm, user: owner, group }: RawObject): [string, RawObject][] {
    const source = stringOrEmpty(src);
    const path = posix.join(stringOrEmpty(dstDir), stringOrEmpty(dst) || posix.basename(source) || stringOrEmpty(name));
    const isUrlPatternOrDirectory = /:\/\/|[*%?[\]{}]|\/$/.test(source);
    if (isUrlPatternOrDirectory || !path.startsWith("/")) return [];
    const mode = (typeof perm === "number" ? String(perm) : stringOrEmpty(perm) || "0644").padStart(4, "0");
    const contentOrSource = source === "" ? { content: stringOrEmpty(data) } : { source };
    return [[path, omitUndefined({ ...contentOrSource, mode, owner, group })]];
}

function stringOrEmpty(value: unknown): string {
    return typeof value === "string" ? value : "";
}
