import { posix } from "node:path";
import { omitUndefined, undefinedIfEmpty } from "../../basics/omit-undefined";
import { quote } from "../../inputs/shape";
import type { RawObject } from "../../model/raw-object";
import { flagNames } from "../../model/machine/flags";
import { nodeKindOf } from "../../model/inputs";
import type { HostEntry } from "../host-list";
import { type ConnectionOptions, readConnection } from "./connection";
import type { Field } from "./field";
import { type InstallFlags, readFlags } from "./flags";
import { readHostConfig } from "./host-config";
import { CONTROL_PLANE_TAINT_TEXT, readNodeMetadata } from "./node-metadata";
import { readUploads } from "./uploads";

export interface HostOptions extends ConnectionOptions {
    readonly version: string | undefined;
}

const ROLES = ["controller", "controller+worker", "worker"];

/** Fields without a matching input. */
const IGNORED_FIELD_WARNINGS: Readonly<Record<string, string>> = {
    uploadBinary: "is not needed: k0s is copied from a controller, or from k0s.localPath",
    useExistingK0s: "is ignored: an adopted node keeps its k0s binary, and a new node gets the cluster's version",
    os: "is ignored: the operating system is detected",
    privateInterface: "is ignored; set privateAddress to the address of that interface",
    hooks: "are not converted: k0sctl runs them on every apply, the input hooks only when a node is added or removed",
};

/** Translates a k0sctl host entry to node inputs. Undefined for a host with `reset: true`, which is to be removed. */
export function readHost(entry: Field, options: HostOptions): HostEntry | undefined {
    const reset = entry.child("reset");
    if (reset.boolean()) {
        reset.warn(
            "the host with reset: true is left out; if a stack already manages it, `pulumi up` drains and resets it",
        );
        return undefined;
    }
    const target = readConnection(entry, options);
    const flags = readFlags(entry.child("installFlags"));
    const role = readRole(entry, flags);
    const name = entry.child("hostname").text();
    const { controlPlaneTaintDeletion, labels, taints } = readNodeMetadata(entry, flags);
    const withProfile = addProfileFlag(entry.child("profile"), flags.passThrough, role);
    const installFlags = addNoTaintsFlag(entry.child("noTaints"), controlPlaneTaintDeletion, withProfile, role);
    // k0s adds this taint itself, and Kubernetes rejects a Node that has a taint twice.
    const hasOwnTaint = role === "controller+worker" && !flagNames(installFlags).includes("--no-taints");
    const isRedundant = (taint: string): boolean =>
        hasOwnTaint && taint === CONTROL_PLANE_TAINT_TEXT && !flags.taints.includes(taint);
    const inputs = omitUndefined({
        host: target?.host,
        role: role === "worker" ? undefined : role,
        connection: target?.connection,
        nodeName: (name ?? flags.settings.get("--hostname-override"))?.toLowerCase(),
        ...readHostConfig(entry.child("k0s"), role, readPrivateAddress(entry.child("privateAddress"), flags)),
        dataDir: readDirectory(entry.child("dataDir"), flags, "--data-dir"),
        ...keepKubeletInputs(entry, role, {
            kubeletRootDir: readDirectory(entry.child("kubeletRootDir"), flags, "--kubelet-root-dir"),
            labels: undefinedIfEmpty(labels),
            taints: undefinedIfEmpty(taints.filter((taint) => !isRedundant(taint))),
        }),
        installFlags: undefinedIfEmpty(installFlags),
        environment: entry.child("environment").textMap(),
        files: readUploads(entry.child("files"), options.localFiles),
        k0s: undefinedIfEmpty(readK0sInput(entry, options.version)),
    });
    for (const [fieldName, reason] of Object.entries(IGNORED_FIELD_WARNINGS)) {
        const field = entry.child(fieldName);
        if (field.isSet) field.warn(`${fieldName} ${reason}`);
    }
    entry.rejectUnreadChildren();
    return { yamlPath: entry.path, kind: nodeKindOf(role), name, inputs };
}

/** Flags override `role`, as in k0sctl's Host.SetDefaults. */
function readRole(entry: Field, { settings }: InstallFlags): string {
    const field = entry.child("role");
    const isFlagEnabled = (flag: string): boolean => field.resolveNow(settings.get(flag) ?? "false") !== "false";
    const role = field.resolveNow();
    if (role === "single" || isFlagEnabled("--single")) {
        field.error("role single (--single) is not supported: no node can join or leave such a cluster");
    } else if (isFlagEnabled("--enable-worker")) return "controller+worker";
    else if (role === "") field.error("role is required: controller, controller+worker or worker");
    else if (!ROLES.includes(role))
        field.error(`role must be controller, controller+worker or worker, got ${quote(role)}`);
    // If the flag is present at this point, it is `--enable-worker=false`.
    return role === "controller+worker" && settings.has("--enable-worker") ? "controller" : role;
}

function readPrivateAddress(field: Field, { settings }: InstallFlags): string | undefined {
    const [address, nodeIp] = [field.text(), settings.get("--node-ip")];
    if (address !== undefined && nodeIp !== undefined && address !== nodeIp) {
        field.error("privateAddress differs from the kubelet's --node-ip; pulumi-mke uses one address for both");
    }
    return address ?? nodeIp;
}

function readDirectory(field: Field, { settings }: InstallFlags, flag: string): string | undefined {
    const fieldValue = field.text();
    const path = settings.get(flag) || fieldValue;
    if (fieldValue !== undefined && fieldValue !== path)
        field.warn(`${field.name} is overridden by ${flag}, as in k0sctl`);
    return path === undefined ? undefined : posix.normalize(path).replace(/(?<=.)\/$/, "");
}

function keepKubeletInputs(entry: Field, role: string, inputs: RawObject): RawObject {
    if (role !== "controller") return inputs;
    for (const name of Object.keys(omitUndefined(inputs)))
        entry.warn(`${name} ignored: role controller runs no kubelet`);
    return {};
}

function addProfileFlag(field: Field, flags: readonly string[], role: string): readonly string[] {
    const profile = field.text();
    if (profile === undefined) return flags;
    if (role === "controller") field.error("profile cannot be combined with role controller, which runs no kubelet");
    if (flagNames(flags).includes("--profile")) field.error("profile cannot be combined with the flag --profile");
    return [...flags, `--profile=${profile}`];
}

/** `deletion` is the entry of `taints.delete` that has the effect of `noTaints`, if there is one. */
function addNoTaintsFlag(
    field: Field,
    deletion: Field | undefined,
    flags: readonly string[],
    role: string,
): readonly string[] {
    const isRequested = field.boolean();
    if (isRequested && role !== "controller+worker") field.warn("noTaints is only valid for role controller+worker");
    if (flagNames(flags).includes("--no-taints")) return flags;
    if (!isRequested) {
        if (deletion === undefined || role !== "controller+worker") return flags;
        deletion.warn("deleting this taint becomes the flag --no-taints; an adopted node that lacks it reports drift");
    }
    return [...flags, "--no-taints"];
}

function readK0sInput(entry: Field, version: string | undefined): RawObject {
    const localPath = entry.child("k0sBinaryPath").text();
    const url = entry.child("k0sDownloadURL");
    if (localPath !== undefined && url.isSet) url.warn("k0sDownloadURL is ignored because k0sBinaryPath is set");
    const downloadUrl = localPath === undefined ? readDownloadUrl(url, version) : undefined;
    return omitUndefined({ localPath, downloadUrl, installPath: entry.child("k0sInstallPath").text(), version });
}

/**
 * Expands k0sctl's URL tokens (Host.ExpandTokens): `%v` is the version, `%x` the file extension (none on Linux) and
 * `%%` a percent sign. Warns and returns undefined if the URL cannot be used.
 */
function readDownloadUrl(field: Field, version: string | undefined): string | undefined {
    const url = field.text();
    if (url === undefined) return undefined;
    const problem = findUrlProblem(url, version);
    if (problem !== undefined) {
        field.warn(
            `k0sDownloadURL is ignored because ${problem}; k0s is copied from a controller unless you set k0s.downloadUrl`,
        );
        return undefined;
    }
    return url.replace(/%[%vx]/g, (token) => {
        if (token === "%v") return encodeURIComponent(addVersionPrefix(field.resolveNow(version)));
        return token === "%%" ? "%" : "";
    });
}

function findUrlProblem(url: string, version: string | undefined): string | undefined {
    const tokens: readonly string[] = url.match(/%./g) ?? [];
    if (tokens.includes("%p")) return "%p depends on the host's architecture";
    if (tokens.includes("%v") && version === undefined) return "%v requires spec.k0s.version";
    return /^http:/i.test(url) ? "an http:// URL requires k0s.sha256" : undefined;
}

/** k0sctl accepts a version without the leading `v`. */
export function addVersionPrefix(version: string): string {
    return version.replace(/^(?=\d)/, "v");
}
