/**
 * Without `strict: true`, `hostsFromFile` of releases up to 0.15.0 ignored or misread some settings, and stacks have
 * stored the resulting inputs. Upgrading the package must not restart, replace or remove their nodes, so a file with
 * such a setting requires the option. Differences in the login or in the source of the k0s binary change no host.
 */
import { isDeepStrictEqual } from "node:util";
import { type Path, YamlSyntaxError } from "../adapters/local/yaml-text";
import { InputError } from "../basics/errors";
import { validateInstallFlag } from "../inputs/kubernetes-validators";
import { DATA_DIR, flagNames } from "../model/machine/flags";
import { asArray, isMissing, objectOrEmpty, type RawObject } from "../model/raw-object";
import { Diagnostics, formatWarnings } from "./diagnostics";
import { type LocalFiles, valueAt } from "./host-list";
import type { InterpretedHostsFile, YamlParseResult } from "./interpret";

/** A host's entry in the file, with YAML 1.2 types and as source text, and the inputs that were read from it. */
interface Host {
    readonly entry: RawObject;
    readonly verbatim: RawObject;
    readonly inputs: RawObject;
}

/** Takes a path within the host's entry. A message never quotes a value, which may be secret. */
type Report = (field: Path, message: string) => void;

const REPLACES = "can replace (drain and erase) the node";
const RESTARTS = "can change the host and restart k0s";

/** The fields of a k0sctl host that decide what runs on which machine. */
const NODE_SETTINGS: readonly Path[] = [
    ...["ssh", "openSSH"].map((protocol) => [protocol, "address"]),
    ...["role", "hostname", "privateAddress", "dataDir", "kubeletRootDir"].map((field) => [field]),
    ...["installFlags", "noTaints", "environment", "files"].map((field) => [field]),
];

/** Flags that were ignored, each with a test for whether it overrides the host's own field. */
const OVERRIDES: Readonly<Record<string, (host: Host) => boolean>> = {
    "--data-dir": ({ entry, inputs }) => (inputs["dataDir"] ?? DATA_DIR) !== (entry["dataDir"] ?? DATA_DIR),
    "--kubelet-root-dir": ({ entry, inputs }) => inputs["kubeletRootDir"] !== entry["kubeletRootDir"],
    "--enable-worker": ({ entry, inputs }) => (inputs["role"] ?? "worker") !== entry["role"],
};

/** Throws an InputError that lists the misread settings of a valid file. `unexpanded` is the YAML as written. */
export function refuseChangedMeanings(
    { document, hostList }: InterpretedHostsFile,
    unexpanded: YamlParseResult,
    options: LocalFiles & { readonly name: string },
): void {
    const diagnostics = new Diagnostics();
    const { error } = diagnostics.reporterFor(document);
    // Other spellings of the kind, and mkectl's hosts.yaml, were always read correctly.
    const isK0sctl = (value: unknown): boolean => ["Cluster", "MkeConfig"].includes(valueAt(value, ["kind"]) as string);
    // So were the variables of a file that is valid YAML only after their substitution.
    const written = unexpanded instanceof YamlSyntaxError ? document : unexpanded.find(({ value }) => isK0sctl(value));

    for (const { yamlPath, inputs } of hostList.hosts) {
        const entry = objectOrEmpty(valueAt(document.value, yamlPath));
        const host = { entry, verbatim: objectOrEmpty(valueAt(document.verbatim, yamlPath)), inputs };
        const report: Report = (field, message) => error([...yamlPath, ...field], message);
        if (yamlPath[0] === "controllers" || yamlPath[0] === "workers") {
            if (typeof (entry["name"] ?? "") !== "string") report(["name"], `a name without quotes ${REPLACES}`);
            checkEmptyValues(host, ["labels", "environment"], report);
        } else if (isK0sctl(document.value)) {
            for (const field of NODE_SETTINGS) {
                if (!isDeepStrictEqual(valueAt(written?.value, [...yamlPath, ...field]), valueAt(entry, field)))
                    report(field, "a variable or $$ is substituted, which can restart or replace the node");
            }
            checkEmptyValues(host, ["environment"], report);
            checkFlags(host, report);
            checkUploads(host, options, report);
        }
    }
    const keptHosts = new Set(hostList.hosts.map(({ yamlPath }) => yamlPath.at(-1)));
    for (const index of asArray(valueAt(document.value, ["spec", "hosts"])).keys()) {
        if (isK0sctl(document.value) && !keptHosts.has(index))
            error(
                ["spec", "hosts", index, "reset"],
                "reset: true leaves the host out, which drains and erases its node",
            );
    }

    if (diagnostics.errors.length === 0) return;
    throw new InputError({
        stage: `reading ${options.name}`,
        what: "the file requires the option strict: true",
        // One line for each kind of setting, so that none is cut off.
        evidence: formatWarnings(options.name, diagnostics.errors),
        advice:
            "Pass { strict: true } to hostsFromFile, and read `pulumi preview` before you run `pulumi up`: without " +
            "the option, pulumi-mke 0.15.0 and older ignored or misread these settings. No host was contacted.",
    });
}

function checkEmptyValues({ entry }: Host, maps: readonly string[], report: Report): void {
    for (const map of maps) {
        for (const [key, value] of Object.entries(objectOrEmpty(entry[map])))
            if (value === null) report([map, key], `a key without a value is set to "", which ${RESTARTS}`);
    }
}

function checkFlags(host: Host, report: Report): void {
    const flags = asArray(host.entry["installFlags"]).map((flag) => (typeof flag === "string" ? flag : ""));
    const passedOn = asArray(host.inputs["installFlags"]);
    for (const [index, flag] of flags.entries()) {
        const [name = ""] = flag.trim().split(/[= ]/);
        const reportFlag = (message: string): void => report(["installFlags", index], message);
        if (Object.hasOwn(OVERRIDES, name)) {
            if (OVERRIDES[name]?.(host) === true) reportFlag(`${name} ${REPLACES}`);
        } else if (name === "--labels" || name === "--taints") {
            if (!flag.startsWith(`${name}=`)) reportFlag(`a flag with quotes or spaces ${RESTARTS}`);
        } else if (validateInstallFlag(name) === undefined && !passedOn.includes(flag)) {
            if (/--(node-ip|hostname-override)/.test(flag)) reportFlag(`--node-ip or --hostname-override ${REPLACES}`);
            else if (/--(node-labels|register-with)/.test(flag)) reportFlag(`a kubelet label or taint ${RESTARTS}`);
            else reportFlag(`a flag with quotes or spaces ${RESTARTS}`);
        }
    }
    // Only the spelling `true` added the flag, even if `installFlags` already had it.
    const hasFlag = flagNames(flags).includes("--no-taints");
    if (host.entry["noTaints"] === true ? hasFlag : !hasFlag && passedOn.includes("--no-taints"))
        report(["noTaints"], `noTaints, spelled other than true or repeated as a flag, ${RESTARTS}`);
}

function checkUploads({ entry, verbatim }: Host, { findFiles }: LocalFiles, report: Report): void {
    for (const [index, upload] of asArray(entry["files"]).entries()) {
        const { src, data, name, dst, dstDir, perm } = objectOrEmpty(upload);
        const source = typeof src === "string" ? src : "";
        if (source.includes("://")) continue;
        const found = source === "" ? [] : (findFiles?.(source, "**/*") ?? []);
        const isMisread = [
            /[*%?[\]{}]/.test(source) || found.some(({ path }) => path !== ""),
            Boolean(dst && dstDir) || Boolean(src && data),
            [src, data, name].some((value) => !isMissing(value) && typeof value !== "string"),
            typeof perm === "number" && valueAt(verbatim, ["files", index, "perm"]) !== `0${perm}`,
            !perm && found.some(({ mode }) => mode !== 0o644),
        ].includes(true);
        if (isMisread) report(["files", index], `this upload's files, destination, content or mode ${RESTARTS}`);
    }
}
