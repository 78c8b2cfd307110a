import type { Path, YamlDocument } from "../adapters/local/yaml-text";
import { checkAgainstShape } from "../inputs/check";
import { type RawObject, objectOrEmpty, isObject, isMissing } from "../model/raw-object";
import type { NodeKind } from "../model/inputs";
import { withoutHostKey } from "./complete-inputs";
import type { Reporter } from "./diagnostics";
import { type HostList, type HostEntry, valueAt } from "./host-list";
import { HOSTS_FILE_SHAPE } from "./schema";
import { parsePropertyPath } from "./validate";

/** Reads a hosts file in pulumi-mke's own format: shared settings, then each host with its own inputs. */
export function readNativeFormat(document: YamlDocument, report: Reporter): HostList {
    const file = objectOrEmpty(document.value);
    // The empty callback skips the checks that involve several fields.
    for (const { property, reason } of checkAgainstShape(HOSTS_FILE_SHAPE, file, () => undefined).failures) {
        report.error(parsePropertyPath(property), `${property} ${reason}`);
    }
    for (const path of [["connection"], ["cluster", "connection"]]) checkKeyPath(document, path, report);
    const { connection, cluster } = file;
    const hosts = [...readHostSection("controller", file), ...readHostSection("worker", file)];
    return {
        cluster: { ...(isObject(connection) && { connection: withoutHostKey(connection) }), ...objectOrEmpty(cluster) },
        hosts: hosts.map((host) => validateHostEntry(host, document, report)),
        // An input comes from the host's own entry, or else from the top level of the file.
        findSourcePaths: (host, input) => [[...host, ...input], input],
        // In this format, `k0s.localPath` is relative to the Pulumi project, not to the hosts file.
        resolvesBinaryPath: false,
    };
}

/** Merges each host entry with the shared connection. */
function readHostSection(kind: NodeKind, file: RawObject): Omit<HostEntry, "name">[] {
    const section = `${kind}s`;
    const entries: unknown = file[section];
    if (!Array.isArray(entries)) return [];
    return entries.map((entry: unknown, i) => {
        const { name: _, ...hostInputs } = isObject(entry) ? entry : { host: entry };
        const connection = { ...objectOrEmpty(file["connection"]), ...objectOrEmpty(hostInputs["connection"]) };
        return { yamlPath: [section, i], kind, inputs: { ...hostInputs, connection } };
    });
}

/**
 * Handles fields that would otherwise be dropped silently. For example, it rejects `cluster` on a host, and keeps a
 * label without a value as "".
 */
function validateHostEntry(host: Omit<HostEntry, "name">, document: YamlDocument, report: Reporter): HostEntry {
    // `verbatim` holds scalars as their source text, so `name: 01` is the string "01".
    const entry = objectOrEmpty(valueAt(document.verbatim, host.yamlPath));
    const { name, connection } = entry;
    const reject = (field: string, reason: string): void => {
        if (!isMissing(entry[field])) report.error([...host.yamlPath, field], `${field} ${reason}`);
    };
    reject("cluster", "cannot be set on a host; move it to the top level");
    reject("owner", "cannot be set in a file");
    if (typeof name !== "string" || name === "") reject("name", "must be a non-empty string");
    if (!isObject(connection)) reject("connection", "must be a map");
    checkKeyPath(document, [...host.yamlPath, "connection"], report);

    const inputs = { ...host.inputs };
    for (const field of ["labels", "annotations", "environment"]) {
        const map = inputs[field];
        if (isObject(map))
            inputs[field] = Object.fromEntries(Object.entries(map).map(([key, value]) => [key, value ?? ""]));
    }
    // The host's own `privateKey` overrides the `keyPath` of the shared connection.
    if (!isMissing(objectOrEmpty(connection)["privateKey"])) {
        const { keyPath: _shared, ...hostConnection } = objectOrEmpty(inputs["connection"]);
        inputs["connection"] = hostConnection;
    }
    return { ...host, name: typeof name === "string" ? name : undefined, inputs };
}

function checkKeyPath(document: YamlDocument, path: Path, report: Reporter): void {
    const { keyPath, privateKey, proxy } = objectOrEmpty(valueAt(document.value, path));
    if (isObject(proxy)) checkKeyPath(document, [...path, "proxy"], report);
    if (isMissing(keyPath)) return;
    if (typeof keyPath !== "string") report.error([...path, "keyPath"], "keyPath must be a string");
    if (!isMissing(privateKey)) report.error([...path, "keyPath"], "keyPath cannot be combined with privateKey");
}
