/**
 * Reads k0sctl.yaml, and the files of MKE's installer mkectl (mke4.yaml, hosts.yaml), which have the same host entries.
 */
import { describeUnsupportedStorage } from "../../adapters/k0s/storage";
import type { Path } from "../../adapters/local/yaml-text";
import { objectOrEmpty } from "../../model/raw-object";
import { describeUnsupportedVersion } from "../../model/versions/k0s-version";
import type { Overrides } from "../complete-inputs";
import type { Reporter } from "../diagnostics";
import type { HostList, LocalFiles } from "../host-list";
import { checkHostCount } from "../validate";
import type { Field } from "./field";
import { readHost, addVersionPrefix } from "./host";
import { readSpecOptions } from "./options";

export type Format = "k0sctl" | "mke4" | "mkectl-hosts";

/** Recognises the files of k0sctl and mkectl. Undefined for others, such as a file in pulumi-mke's native format. */
export function detectFormat(document: unknown): Format | undefined {
    const { apiVersion, kind, hosts, controllers, workers } = objectOrEmpty(document);
    if (typeof kind !== "string") {
        const hasNativeSections = (controllers ?? workers) !== undefined;
        return hosts !== undefined && !hasNativeSections ? "mkectl-hosts" : undefined;
    }
    if (/^MkeConfig$/i.test(kind)) return "mke4";
    const isK0sctl = /^Cluster$/i.test(kind) && typeof apiVersion === "string" && /^k0sctl/i.test(apiVersion);
    return isK0sctl ? "k0sctl" : undefined;
}

export const CONFIG_IGNORED_WARNING =
    "is not converted: new controllers copy the running configuration; use the input k0sConfig to change it";

const IGNORED_FIELD_WARNINGS = new Map([
    ["config", CONFIG_IGNORED_WARNING],
    ["dynamicConfig", "is not converted: the cluster keeps its current setting"],
    ["options", "is not converted; see the inputs drain and timeouts"],
]);

/**
 * `keepsPlaceholders` leaves environment variables unexpanded. It is set by `pulumi-mke convert`, the command that
 * generates a Pulumi program from the file.
 */
export type ReaderOptions = LocalFiles & Overrides & { readonly keepsPlaceholders?: boolean };

/** Translates the file's hosts to node inputs, and warns about the settings that are not translated. */
export function readK0sctlHosts(root: Field, format: Format, report: Reporter, readerOptions: ReaderOptions): HostList {
    // mkectl's hosts.yaml has no `spec`. It also allows SSH fields directly on a host entry, instead of under `ssh`.
    const allowsInlineSsh = format === "mkectl-hosts";
    const spec = allowsInlineSsh ? root : root.child("spec");
    const k0s = spec.child("k0s");
    const version = k0s.child("version").text();
    const entries = spec.child("hosts").items();
    if (allowsInlineSsh && entries.length > 0 && !entries.some((entry) => entry.child("role").isSet)) {
        root.error("this mkectl hosts file has no roles, like the one for an MKE 3 upgrade; add role to each host");
    }

    // `spec.options` becomes each host's `drain` input, but only for `pulumi-mke convert`. A program that calls
    // `hostsFromFile` rereads the file on every run, so adding the input there would change existing nodes.
    const convertsOptions = format === "k0sctl" && readerOptions.keepsPlaceholders === true;
    const addDrainInput = convertsOptions ? readSpecOptions(spec.child("options")) : undefined;
    warnAboutUnreadFields({ root, spec, k0s }, format);
    warnIfUnsupported(k0s, version);

    const options = {
        localFiles: readerOptions,
        allowsInlineSsh,
        usesOpenSsh: Boolean(readerOptions.openSsh),
        version: version && addVersionPrefix(version),
    };
    const hosts = checkHostCount(entries.length, report)
        ? entries.flatMap((entry) => readHost(entry, options) ?? [])
        : [];
    return {
        cluster: {},
        hosts: addDrainInput ? hosts.map(addDrainInput) : hosts,
        findSourcePaths,
        resolvesBinaryPath: true,
        foreignVersion: options.version,
    };
}

/**
 * A `Field` remembers which keys were requested with `child`, and `unreadChildren` returns the remaining keys. So call
 * this after requesting every key that is translated.
 */
function warnAboutUnreadFields({ root, spec, k0s }: Record<"root" | "spec" | "k0s", Field>, format: Format): void {
    const metadata = root.child("metadata");
    const unreadSpecFields = format === "mkectl-hosts" ? [] : spec.unreadChildren().filter(({ isSet }) => isSet);
    const unreadRootFields = root.unreadChildren().filter(({ name }) => name !== "apiVersion" && name !== "kind");
    let ignoredFields = [...unreadRootFields, ...k0s.unreadChildren()];
    if (format === "k0sctl") {
        const unreadMetadataFields = metadata.unreadChildren().filter(({ name }) => name !== "name");
        ignoredFields = [...ignoredFields, ...unreadSpecFields, ...unreadMetadataFields];
    }
    for (const field of ignoredFields.filter(({ isSet }) => isSet)) {
        const reason = IGNORED_FIELD_WARNINGS.get(field.name) ?? "is ignored: there is no matching input";
        field.warn(`${field.name} ${reason}`);
    }
    if (format === "mke4") {
        const names = unreadSpecFields.map(({ name }) => name).join(", ");
        unreadSpecFields[0]?.warn(`${names}: not converted; mkectl still applies these settings`);
    }
}

function warnIfUnsupported(k0s: Field, version: string | undefined): void {
    const versionProblem = version && describeUnsupportedVersion(addVersionPrefix(version));
    if (versionProblem)
        k0s.child("version").warn(`no node can join or be replaced: ${versionProblem}. Upgrade the cluster first`);
    const config = k0s.child("config");
    const storageProblem = describeUnsupportedStorage(config.parsed);
    // If the message quotes an unexpanded environment variable, the real storage setting is not known yet.
    if (storageProblem !== undefined && !config.hasVariables(storageProblem))
        config.warn(`\`pulumi up\` will refuse every node of this file: ${storageProblem}, which is not supported`);
}

const K0SCTL_FIELD_BY_INPUT = new Map<string | number, string>(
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

/**
 * Maps a node input back to the YAML paths that it may have been read from, most likely first, so that an error can
 * point at the right line. `entry` is the path of the host's entry.
 */
function findSourcePaths(entry: Path, input: Path): Path[] {
    const fields = input.filter((step) => step !== "openSsh").map((step) => K0SCTL_FIELD_BY_INPUT.get(step) ?? step);
    const [first = "", ...rest] = fields;
    const entryPaths = (...paths: Path[]): Path[] => paths.map((path) => [...entry, ...path]);
    const connectionPaths = (path: Path): Path[] => entryPaths(["ssh", ...path], ["openSSH", ...path], path);
    switch (first) {
        case "address":
            return connectionPaths(fields);
        case "connection":
            return connectionPaths(rest);
        case "k0s":
            return rest[0] === "version" ? [["spec", "k0s", "version"]] : entryPaths(rest);
        case "k0sConfig":
            return entryPaths(["k0s", "config", ...input.slice(1)]);
        case "environment":
            return entryPaths(fields);
        default:
            return entryPaths([first], ["installFlags"], ["k0s"]);
    }
}
