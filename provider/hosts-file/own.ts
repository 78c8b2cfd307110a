import type { Path, YamlDocument } from "../adapters/local/yaml-text";
import { checkedBy } from "../inputs/check";
import { type Bag, bagOf, isBag, isMissing } from "../model/bag";
import type { NodeKind } from "../model/inputs";
import { withoutHostKey } from "./complete";
import type { Reporter } from "./diagnostics";
import { type Listed, type ListedHost, valueAt } from "./listed";
import { HOSTS_FILE } from "./schema";
import { stepsOf } from "./validate";

/** Reads pulumi-mke's own format: shared settings, then each host with its own inputs. */
export function listOwn(document: YamlDocument, report: Reporter): Listed {
    const listed = listOwnEntries(bagOf(document.value), report);
    for (const at of [["connection"], ["cluster", "connection"]]) checkKeyPath(document, at, report);
    return { ...listed, hosts: listed.hosts.map((host) => checkedHost(host, document, report)) };
}

/**
 * Merges each host entry with the shared connection. `readLegacy`, which reproduces release 0.2.0, calls this too, so
 * the result must not change.
 */
export function listOwnEntries(file: Bag, report: Reporter): Listed {
    for (const { property, reason } of checkedBy(HOSTS_FILE, file, () => undefined).failures) {
        report.error(stepsOf(property), `${property} ${reason}`);
    }
    const { connection, cluster } = file;
    return {
        cluster: { ...(isBag(connection) && { connection: withoutHostKey(connection) }), ...bagOf(cluster) },
        hosts: [...hostsOf("controller", file), ...hostsOf("worker", file)],
        originsOf: (host, input) => [[...host, ...input], input],
        resolvesBinaryPath: false,
    };
}

function hostsOf(kind: NodeKind, file: Bag): ListedHost[] {
    const section = `${kind}s`;
    const entries: unknown = file[section];
    if (!Array.isArray(entries)) return [];
    return entries.map((entry: unknown, i) => {
        const { name, ...own } = isBag(entry) ? entry : { host: entry };
        const connection = { ...bagOf(file["connection"]), ...bagOf(own["connection"]) };
        return {
            at: [section, i],
            kind,
            name: typeof name === "string" ? name : undefined,
            inputs: { ...own, connection },
        };
    });
}

/**
 * Handles fields that would otherwise be dropped silently. For example, it rejects `cluster` on a host, and keeps a
 * label without a value as "".
 */
function checkedHost(host: ListedHost, document: YamlDocument, report: Reporter): ListedHost {
    const entry = bagOf(valueAt(document.verbatim, host.at));
    const { name, connection } = entry;
    const reject = (field: string, reason: string): void => {
        if (!isMissing(entry[field])) report.error([...host.at, field], `${field} ${reason}`);
    };
    reject("cluster", "cannot be set on a host; move it to the top level");
    reject("owner", "cannot be set in a file");
    if (typeof name !== "string" || name === "") reject("name", "must be a non-empty string");
    if (!isBag(connection)) reject("connection", "must be a map");
    checkKeyPath(document, [...host.at, "connection"], report);

    const inputs = { ...host.inputs };
    for (const field of ["labels", "environment"]) {
        const map = inputs[field];
        if (isBag(map))
            inputs[field] = Object.fromEntries(Object.entries(map).map(([key, value]) => [key, value ?? ""]));
    }
    // The host's own `privateKey` overrides the `keyPath` of the shared connection.
    if (!isMissing(bagOf(connection)["privateKey"])) {
        const { keyPath: _shared, ...own } = bagOf(inputs["connection"]);
        inputs["connection"] = own;
    }
    return { ...host, name: typeof name === "string" ? name : undefined, inputs };
}

function checkKeyPath(document: YamlDocument, at: Path, report: Reporter): void {
    const { keyPath, privateKey, proxy } = bagOf(valueAt(document.value, at));
    if (isBag(proxy)) checkKeyPath(document, [...at, "proxy"], report);
    if (isMissing(keyPath)) return;
    if (typeof keyPath !== "string") report.error([...at, "keyPath"], "keyPath must be a string");
    if (!isMissing(privateKey)) report.error([...at, "keyPath"], "keyPath cannot be combined with privateKey");
}
