import { posix } from "node:path";
import { defined } from "../../basics/defined";
import { quote } from "../../inputs/shape";
import type { Bag } from "../../model/bag";
import { namesIn } from "../../model/flags";
import { kindOf } from "../../model/inputs";
import { type ListedHost, nonEmpty } from "../listed";
import { type ConnectionOptions, readConnection } from "./connection";
import type { Field } from "./field";
import { type InstallFlags, readFlags } from "./flags";
import { readUploads } from "./uploads";

export interface HostOptions extends ConnectionOptions {
    readonly version: string | undefined;
}

const ROLES = ["controller", "controller+worker", "worker"];

/** Fields without a matching input. */
const IGNORED: Readonly<Record<string, string>> = {
    uploadBinary: "is not needed: k0s is copied from a controller, or from k0s.localPath",
    useExistingK0s: "is ignored: an adopted node keeps its k0s binary, and a new node gets the cluster's version",
    os: "is ignored: the operating system is detected",
    privateInterface: "is ignored; set privateAddress to the address of that interface",
    hooks: "are not converted: k0sctl runs them on every apply, the input hooks only when a node is added or removed",
};

/** Translates a host entry. Undefined for a host that is to be removed. */
export function readHost(entry: Field, options: HostOptions): ListedHost | undefined {
    const reset = entry.child("reset");
    if (reset.boolean()) {
        reset.warn(
            "the host with reset: true is left out; if a stack already manages it, `pulumi up` drains and resets it",
        );
        return undefined;
    }
    const target = readConnection(entry, options);
    const flags = readFlags(entry.child("installFlags"));
    const role = roleOf(entry, flags);
    const name = entry.child("hostname").text();
    const inputs = defined({
        host: target?.host,
        role: role === "worker" ? undefined : role,
        connection: target?.connection,
        nodeName: (name ?? flags.settings.get("--hostname-override"))?.toLowerCase(),
        privateAddress: privateAddressOf(entry.child("privateAddress"), flags),
        dataDir: directoryOf(entry.child("dataDir"), flags, "--data-dir"),
        ...kubeletInputs(entry, flags, role),
        installFlags: nonEmpty(withNoTaints(entry.child("noTaints"), flags.others, role)),
        environment: entry.child("environment").textMap(),
        files: readUploads(entry.child("files"), options.local),
        k0s: nonEmpty(k0sOf(entry, options.version)),
    });
    for (const [ignored, reason] of Object.entries(IGNORED)) {
        const field = entry.child(ignored);
        if (field.isSet) field.warn(`${ignored} ${reason}`);
    }
    entry.rejectRemaining();
    return { at: entry.path, kind: kindOf(role), name, inputs };
}

/** Flags override `role`, as in k0sctl's Host.SetDefaults. */
function roleOf(entry: Field, { settings }: InstallFlags): string {
    const field = entry.child("role");
    const isOn = (flag: string): boolean => field.constant(settings.get(flag) ?? "false") !== "false";
    const role = field.constant();
    if (role === "single" || isOn("--single")) {
        field.error("role single (--single) is not supported: no node can join or leave such a cluster");
    } else if (isOn("--enable-worker")) return "controller+worker";
    else if (role === "") field.error("role is required: controller, controller+worker or worker");
    else if (!ROLES.includes(role))
        field.error(`role must be controller, controller+worker or worker, got ${quote(role)}`);
    return role === "controller+worker" && settings.has("--enable-worker") ? "controller" : role;
}

function privateAddressOf(field: Field, { settings }: InstallFlags): string | undefined {
    const [address, nodeIp] = [field.text(), settings.get("--node-ip")];
    if (address !== undefined && nodeIp !== undefined && address !== nodeIp) {
        field.error("privateAddress differs from the kubelet's --node-ip; pulumi-mke uses one address for both");
    }
    return address ?? nodeIp;
}

function directoryOf(field: Field, { settings }: InstallFlags, flag: string): string | undefined {
    const own = field.text();
    const path = settings.get(flag) || own;
    if (own !== undefined && own !== path) field.warn(`${field.name} is overridden by ${flag}, as in k0sctl`);
    return path === undefined ? undefined : posix.normalize(path).replace(/(?<=.)\/$/, "");
}

function kubeletInputs(entry: Field, flags: InstallFlags, role: string): Bag {
    const inputs = defined({
        kubeletRootDir: directoryOf(entry.child("kubeletRootDir"), flags, "--kubelet-root-dir"),
        labels: nonEmpty(Object.fromEntries(flags.labels)),
        taints: nonEmpty(flags.taints),
    });
    if (role !== "controller") return inputs;
    for (const name of Object.keys(inputs)) entry.warn(`${name} ignored: role controller runs no kubelet`);
    return {};
}

function withNoTaints(field: Field, flags: readonly string[], role: string): readonly string[] {
    if (!field.boolean()) return flags;
    if (role !== "controller+worker") field.warn("noTaints is only valid for role controller+worker");
    return namesIn(flags).includes("--no-taints") ? flags : [...flags, "--no-taints"];
}

function k0sOf(entry: Field, version: string | undefined): Bag {
    const localPath = entry.child("k0sBinaryPath").text();
    const url = entry.child("k0sDownloadURL");
    if (localPath !== undefined && url.isSet) url.warn("k0sDownloadURL is ignored because k0sBinaryPath is set");
    const downloadUrl = localPath === undefined ? downloadUrlOf(url, version) : undefined;
    return defined({ localPath, downloadUrl, installPath: entry.child("k0sInstallPath").text(), version });
}

/** Expands the tokens of k0sctl's Host.ExpandTokens, if their values are known without contacting the host. */
function downloadUrlOf(field: Field, version: string | undefined): string | undefined {
    const url = field.text();
    if (url === undefined) return undefined;
    const obstacle = whyUnusable(url, version);
    if (obstacle !== undefined) {
        field.warn(
            `k0sDownloadURL is ignored because ${obstacle}; k0s is copied from a controller unless you set k0s.downloadUrl`,
        );
        return undefined;
    }
    return url.replace(/%[%vx]/g, (token) => {
        if (token === "%v") return encodeURIComponent(withPrefix(field.constant(version)));
        return token === "%%" ? "%" : "";
    });
}

function whyUnusable(url: string, version: string | undefined): string | undefined {
    const tokens: readonly string[] = url.match(/%./g) ?? [];
    if (tokens.includes("%p")) return "%p depends on the host's architecture";
    if (tokens.includes("%v") && version === undefined) return "%v requires spec.k0s.version";
    return /^http:/i.test(url) ? "an http:// URL requires k0s.sha256" : undefined;
}

/** k0sctl accepts a version without the leading `v`. */
export function withPrefix(version: string): string {
    return version.replace(/^(?=\d)/, "v");
}
