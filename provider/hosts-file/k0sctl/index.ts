/**
 * Reads k0sctl.yaml, and the files of MKE's installer mkectl (mke4.yaml, hosts.yaml), which have the same host entries.
 */
import { unsupportedStorage } from "../../adapters/k0s/storage";
import type { Path } from "../../adapters/local/yaml-text";
import { bagOf } from "../../model/bag";
import { unsupportedVersion } from "../../model/k0s-version";
import type { Overrides } from "../complete";
import type { Reporter } from "../diagnostics";
import type { Listed, LocalFiles } from "../listed";
import { checkHostCount } from "../validate";
import type { Field } from "./field";
import { readHost, withPrefix } from "./host";
import { readOptions } from "./options";

export type Format = "k0sctl" | "mke4" | "mkectl-hosts";

export function formatOf(document: unknown): Format | undefined {
    const { apiVersion, kind, hosts, controllers, workers } = bagOf(document);
    if (typeof kind !== "string")
        return hosts !== undefined && (controllers ?? workers) === undefined ? "mkectl-hosts" : undefined;
    if (/^MkeConfig$/i.test(kind)) return "mke4";
    return /^Cluster$/i.test(kind) && typeof apiVersion === "string" && /^k0sctl/i.test(apiVersion)
        ? "k0sctl"
        : undefined;
}

export const CONFIG_IGNORED =
    "is not converted: new controllers copy the running configuration; use the input k0sConfig to change it";

const IGNORED = new Map([
    ["config", CONFIG_IGNORED],
    ["dynamicConfig", "is not converted: the cluster keeps its current setting"],
    ["options", "is not converted; see the inputs drain and timeouts"],
]);

export function listK0sctl(
    root: Field,
    format: Format,
    report: Reporter,
    local: LocalFiles & Overrides & { readonly deferred?: boolean },
): Listed {
    const allowsFlat = format === "mkectl-hosts";
    const spec = allowsFlat ? root : root.child("spec");
    const k0s = spec.child("k0s");
    const version = k0s.child("version").text();
    const entries = spec.child("hosts").items();
    if (allowsFlat && entries.length > 0 && !entries.some((entry) => entry.child("role").isSet)) {
        root.error("this mkectl hosts file has no roles, like the one for an MKE 3 upgrade; add role to each host");
    }

    // Only the `convert` command, which sets `deferred`, translates `spec.options`. In `hostsFromFile`, the added
    // inputs would show up as changes to existing nodes.
    const withOptions = format === "k0sctl" && local.deferred === true ? readOptions(spec.child("options")) : undefined;
    const metadata = root.child("metadata");
    const others = allowsFlat ? [] : spec.remaining().filter(({ isSet }) => isSet);
    const ignored = [
        ...root.remaining().filter(({ name }) => name !== "apiVersion" && name !== "kind"),
        ...k0s.remaining(),
        ...(format === "k0sctl" ? [...others, ...metadata.remaining().filter(({ name }) => name !== "name")] : []),
    ];
    for (const field of ignored.filter(({ isSet }) => isSet)) {
        field.warn(`${field.name} ${IGNORED.get(field.name) ?? "is ignored: there is no matching input"}`);
    }
    if (format === "mke4")
        others[0]?.warn(
            `${others.map(({ name }) => name).join(", ")}: not converted; mkectl still applies these settings`,
        );
    warnIfUnsupported(k0s, version);

    const options = { local, allowsFlat, usesOpenSsh: Boolean(local.openSsh), version: version && withPrefix(version) };
    const hosts = checkHostCount(entries.length, report)
        ? entries.flatMap((entry) => readHost(entry, options) ?? [])
        : [];
    return { cluster: {}, hosts: withOptions ? hosts.map(withOptions) : hosts, originsOf, resolvesBinaryPath: true };
}

function warnIfUnsupported(k0s: Field, version: string | undefined): void {
    const tooOld = version && unsupportedVersion(withPrefix(version));
    if (tooOld) k0s.child("version").warn(`no node can join or be replaced: ${tooOld}. Upgrade the cluster first`);
    const config = k0s.child("config");
    const storage = unsupportedStorage(config.parsed);
    if (storage !== undefined && !config.hasVariables(storage))
        config.warn(`\`pulumi up\` will refuse every node of this file: ${storage}, which is not supported`);
}

const FIELD_NAMES = new Map<string | number, string>(
    Object.entries({
        host: "address",
        proxy: "bastion",
        nodeName: "hostname",
        localPath: "k0sBinaryPath",
        downloadUrl: "k0sDownloadURL",
        installPath: "k0sInstallPath",
        configFile: "configPath",
        identityFile: "keyPath",
    }),
);

/** The paths in the file from which an input of the host at `entry` may have come, most likely first. */
export function originsOf(entry: Path, input: Path): Path[] {
    const fields = input.filter((step) => step !== "openSsh").map((step) => FIELD_NAMES.get(step) ?? step);
    const [first = "", ...rest] = fields;
    const inEntry = (...paths: Path[]): Path[] => paths.map((path) => [...entry, ...path]);
    const inConnection = (path: Path): Path[] => inEntry(["ssh", ...path], ["openSSH", ...path], path);
    switch (first) {
        case "address":
            return inConnection(fields);
        case "connection":
            return inConnection(rest);
        case "k0s":
            return rest[0] === "version" ? [["spec", "k0s", "version"]] : inEntry(rest);
        case "environment":
            return inEntry(fields);
        default:
            return inEntry([first], ["installFlags"]);
    }
}
