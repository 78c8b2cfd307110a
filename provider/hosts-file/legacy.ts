/**
 * Reads a hosts file exactly as pulumi-mke 0.2.0 did, including its bugs. Existing stacks have stored the resulting
 * inputs, and different ones would restart, replace or delete their nodes. Do not correct anything here.
 */
import { posix } from "node:path";
import { type YamlDocument, YamlSyntaxError } from "../adapters/local/yaml-text";
import { defined } from "../basics/defined";
import { installFlag } from "../inputs/kubernetes-text";
import { type Bag, bagOf, isBag } from "../model/bag";
import { valuesOf } from "../model/flags";
import { kindOf } from "../model/inputs";
import { type Overrides, withOpenSsh } from "./complete";
import { Diagnostics } from "./diagnostics";
import { originsOf } from "./k0sctl";
import { type Listed, type ListedHost, type LocalFiles, nonEmpty } from "./listed";
import { listOwnEntries } from "./own";
import type { Parsed, InterpretedHostsFile } from "./strict";
import { checkHostCount, validatedNodes } from "./validate";

/** Undefined if 0.2.0 found no hosts in the file. */
export function readLegacy(parsed: Parsed, options: LocalFiles & Overrides): InterpretedHostsFile | undefined {
    if (parsed instanceof YamlSyntaxError) return undefined;
    const document = parsed.find(isK0sctl) ?? parsed[0];
    if (document === undefined) return undefined;
    const diagnostics = new Diagnostics();
    const report = diagnostics.reporterFor(document);
    const file = bagOf(document.value);
    const listed = withOpenSsh(isK0sctl(document) ? listK0sctl(file) : listOwnEntries(file, report), options);
    if (!checkHostCount(listed.hosts.length, report)) return undefined;
    const nodes = validatedNodes(listed, { document, report }, options);
    return { document, listed, nodes, isValid: diagnostics.errors.length === 0 };
}

function isK0sctl({ value }: YamlDocument): boolean {
    const { apiVersion, kind } = bagOf(value);
    return kind === "MkeConfig" || (kind === "Cluster" && textOf(apiVersion).startsWith("k0sctl"));
}

function listK0sctl({ spec }: Bag): Listed {
    const { hosts, k0s } = bagOf(spec);
    const given = bagOf(k0s)["version"] ?? undefined;
    const version = typeof given === "string" ? given.replace(/^(?=\d)/, "v") : given;
    const listed = listOf(hosts).map((host, index) => hostOf(bagOf(host), index, version));
    return { cluster: {}, hosts: listed, originsOf, resolvesBinaryPath: false };
}

function hostOf(host: Bag, index: number, version: unknown): ListedHost {
    const { role, hostname, privateAddress, dataDir, kubeletRootDir, environment } = host;
    const { k0sBinaryPath: localPath, k0sDownloadURL: downloadUrl, k0sInstallPath: installPath } = host;
    const ssh = bagOf(host["ssh"] ?? host["openSSH"]);
    const inputs = defined({
        ...{ host: ssh["address"], nodeName: hostname, privateAddress, dataDir, kubeletRootDir, environment },
        files: nonEmpty(Object.fromEntries(listOf(host["files"]).map(bagOf).flatMap(fileOf))),
        role: role === "worker" ? undefined : role,
        connection: connectionOf(ssh),
        ...flagInputs([...listOf(host["installFlags"]), ...(host["noTaints"] === true ? ["--no-taints"] : [])]),
        k0s: nonEmpty(
            defined({ localPath, downloadUrl, installPath, version: (localPath ?? downloadUrl) ? undefined : version }),
        ),
    });
    return { at: ["spec", "hosts", index], kind: kindOf(role), name: textOf(hostname) || undefined, inputs };
}

function connectionOf({ user, port, keyPath, hostKey, bastion }: Bag): Bag {
    const proxy = isBag(bastion) ? { host: bastion["address"], ...connectionOf(bastion) } : undefined;
    return defined({ user, port, keyPath, hostKey, proxy });
}

function flagInputs(given: readonly unknown[]): Bag {
    const flags = given.filter((flag) => typeof flag === "string");
    const withValues = flags.filter((flag) => flag.includes("="));
    const values = (name: string): string[] =>
        valuesOf(withValues, name).flatMap((value) => value.replaceAll(/^"|"$/g, "").split(","));
    const labels = values("--labels")
        .map((label) => label.split("="))
        .map(([key = "", ...value]) => [key, value.join("=")] as const);
    return {
        labels: nonEmpty(Object.fromEntries(labels)),
        taints: nonEmpty(values("--taints")),
        installFlags: nonEmpty(flags.filter((flag) => installFlag(flag) === undefined)),
    };
}

function fileOf({ name, src, data, dst, dstDir, perm, user: owner, group }: Bag): [string, Bag][] {
    const source = textOf(src);
    const path = posix.join(textOf(dstDir), textOf(dst) || posix.basename(source) || textOf(name));
    if (/:\/\/|[*%?[\]{}]|\/$/.test(source) || !path.startsWith("/")) return [];
    const mode = (typeof perm === "number" ? String(perm) : textOf(perm) || "0644").padStart(4, "0");
    return [[path, defined({ ...(source === "" ? { content: textOf(data) } : { source }), mode, owner, group })]];
}

function textOf(value: unknown): string {
    return typeof value === "string" ? value : "";
}

function listOf(value: unknown): readonly unknown[] {
    return Array.isArray(value) ? value : [];
}
