import { posix } from "node:path";
import type { FileReference } from "../../model/host";
import { asArray, asNonEmptyString, isObject, objectOrEmpty } from "../../model/raw-object";
import { parseYamlDocuments } from "../yaml-documents";
import { parseRawArgs } from "../../model/settings/raw-args";

/** Arguments that name a path which the component writes. */
const OUTPUT_ARG_PATTERN = /(^|-)(log-path|log-file|log-dir|cert-dir|data-dir|wal-dir)$/;
/** Arguments that name an input file, recognised by the suffixes that Kubernetes and etcd use. */
const INPUT_ARG_PATTERN =
    /(^|-)(file|config|kubeconfig|ca|cafile|cert|certfile|key|keyfile|certificate|authority|policy)$/;
/** Fields of k0s.yaml that name a file. k0s ignores their case: its docs have `keyFile`, and its CRD `keyfile`. */
const FILE_FIELD = /^((ca|cert|key|clientCert|clientKey)File|configTemplate(VRRP|VS))$/i;
/** Fields of a KubeletConfiguration that name a file. */
const KUBELET_FILE_FIELDS = ["tlsCertFile", "tlsPrivateKeyFile", "resolvConf", "authentication.x509.clientCAFile"];
/** Arguments whose values are etcd key prefixes or URL paths, not files. */
const NON_FILE_ARG_PATTERN = /(^|-)(prefix|paths?)$/;
/** This section configures kube-proxy and kube-router. They run in pods, so their arguments name no host paths. */
const POD_COMPONENTS_SECTION = "spec.network";

/** Fields that name a file in the configuration files of the API server, the controller manager and the scheduler. */
const COMPONENT_FILE_FIELDS = new Set([
    "kubeConfigFile",
    "kubeconfig",
    "certificate-authority",
    "client-certificate",
    "client-key",
    "tokenFile",
    "caBundle",
    "clientCert",
    "clientKey",
    "caFile",
    "certFile",
    "keyFile",
]);

/** Files in `<data-dir>/pki` that k0s fetches or generates during a join (from the source of k0s 1.36.3). */
const K0S_PKI =
    /^(etcd\/.*|(ca|front-proxy-ca|front-proxy-client|admin|konnectivity|ccm|scheduler|server|k0s-api|apiserver-[a-z-]+)\.(crt|key|conf)|sa\.(key|pub)|(admin|ccm|scheduler|konnectivity)\.conf)$/;

/** The absolute paths in the arguments and file fields of a parsed k0s.yaml, sorted, and once for each profile. */
export function referencesIn(config: unknown): FileReference[] {
    const referencesByPath = new Map<string, FileReference>();
    collectReferences(config, "", (reference) => {
        referencesByPath.getOrInsert(JSON.stringify([reference.path, reference.profile]), reference);
    });
    return [...referencesByPath.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** Like `referencesIn`, but without the files of worker profiles. */
export function controllerReferencesIn(config: unknown): FileReference[] {
    return referencesIn(config).filter(({ use }) => use !== "kubelet");
}

/** True for files that k0s creates during a join, and for runtime files. */
export function isCreatedByK0s(path: string, dataDir: string): boolean {
    if (/^\/(run|var\/run)\//.test(path)) return true;
    const pki = `${dataDir}/pki/`;
    return path === `${dataDir}/konnectivity.conf` || (path.startsWith(pki) && K0S_PKI.test(path.slice(pki.length)));
}

/**
 * Finds the files that a component's configuration file refers to, such as the plugins of an AdmissionConfiguration or
 * the certificates of a kubeconfig. Relative paths are resolved against the file's directory. Content that is not YAML
 * yields no references.
 */
export function findNestedFileReferences(file: string, content: string): FileReference[] {
    const paths = new Set<string>();
    for (const document of parseValidDocuments(content)) collectComponentPaths(document, paths);
    const directory = posix.dirname(file);
    return [...paths].map((path) => ({ path: posix.resolve(directory, path), from: file, use: "input" }));
}

function collectReferences(value: unknown, configPath: string, onReference: (reference: FileReference) => void): void {
    if (Array.isArray(value))
        value.forEach((item, index) => collectReferences(item, `${configPath}[${index}]`, onReference));
    if (!isObject(value)) return;
    for (const [key, child] of Object.entries(value)) {
        const childPath = configPath === "" ? key : `${configPath}.${key}`;
        if (/^(extra|raw)Args$/.test(key) && configPath.startsWith(POD_COMPONENTS_SECTION)) continue;
        if (key === "extraArgs" && isObject(child)) {
            for (const [name, argument] of Object.entries(child))
                collectArgReferences(childPath, name, argument, onReference);
        } else if (key === "rawArgs" && Array.isArray(child)) {
            for (const { name, value } of parseRawArgs(child))
                collectArgReferences(childPath, name, value, onReference);
        } else if (key === "workerProfiles" && Array.isArray(child)) {
            child.forEach((profile, index) => collectProfileReferences(profile, `${childPath}[${index}]`, onReference));
        } else if (FILE_FIELD.test(key)) {
            forEachAbsolutePath(child, (path) => onReference({ path, from: childPath, use: "input" }));
        } else {
            collectReferences(child, childPath, onReference);
        }
    }
}

function collectProfileReferences(
    profile: unknown,
    configPath: string,
    onReference: (reference: FileReference) => void,
): void {
    const { name, values } = objectOrEmpty(profile);
    for (const field of KUBELET_FILE_FIELDS) {
        const value = field.split(".").reduce((parent, key) => objectOrEmpty(parent)[key], values);
        const from = `${configPath}.values.${field}`;
        forEachAbsolutePath(value, (path) => onReference({ path, from, use: "kubelet", profile: String(name) }));
    }
}

function collectArgReferences(
    configPath: string,
    name: string,
    value: unknown,
    onReference: (reference: FileReference) => void,
): void {
    const use = inferUseFromArgName(name);
    // `audit-log-path` has a non-file suffix, but names a file.
    if (NON_FILE_ARG_PATTERN.test(name) && use !== "output") return;
    const files = name === "tls-sni-cert-key" && typeof value === "string" ? extractSniCertPaths(value) : value;
    forEachAbsolutePath(files, (path) => onReference({ path, from: `${configPath}.${name}`, use }));
}

function inferUseFromArgName(name: string): FileReference["use"] {
    if (OUTPUT_ARG_PATTERN.test(name)) return "output";
    return INPUT_ARG_PATTERN.test(name) ? "input" : "unknown";
}

/**
 * Extracts the file paths from `--tls-sni-cert-key`. Its value is a semicolon-separated list of `cert,key` or
 * `cert,key:name,*.name` (kube-apiserver 1.36, namedcertkey_flag.go).
 */
function extractSniCertPaths(value: string): string {
    return value
        .split(";")
        .map((pair) => pair.split(":", 1)[0])
        .join(",");
}

/** Some arguments take comma-separated lists. */
function forEachAbsolutePath(value: unknown, onPath: (path: string) => void): void {
    if (typeof value !== "string") return;
    for (const part of value.split(",")) if (part.startsWith("/")) onPath(posix.normalize(part));
}

function parseValidDocuments(content: string): unknown[] {
    try {
        return parseYamlDocuments(content)
            .filter((document) => document.errors.length === 0)
            .map((document) => document.toJS() as unknown);
    } catch {
        return [];
    }
}

function collectComponentPaths(value: unknown, paths: Set<string>): void {
    if (Array.isArray(value)) for (const item of value) collectComponentPaths(item, paths);
    if (!isObject(value)) return;
    if (value["kind"] === "AdmissionConfiguration") collectPluginPaths(value["plugins"], paths);
    for (const [key, child] of Object.entries(value)) {
        if (!COMPONENT_FILE_FIELDS.has(key)) collectComponentPaths(child, paths);
        // These fields can also hold inline PEM text, which is not a path.
        else if (typeof child === "string" && /^[^\s]+$/.test(child)) paths.add(child);
    }
}

function collectPluginPaths(plugins: unknown, paths: Set<string>): void {
    for (const plugin of asArray(plugins)) {
        const path = asNonEmptyString(objectOrEmpty(plugin)["path"]);
        if (path !== undefined) paths.add(path);
    }
}
