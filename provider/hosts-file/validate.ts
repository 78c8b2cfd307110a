/**
 * Validates a hosts file, a YAML list of machines such as k0sctl.yaml, with the same rules as the node resources'
 * inputs. Those rules skip `UNKNOWN`, Pulumi's placeholder for an unresolved value. This file therefore substitutes
 * `UNKNOWN` for every value that is unavailable or is validated separately.
 */
import type { Path, YamlDocument } from "../adapters/local/yaml-text";
import { check } from "../inputs/check";
import type { Problem } from "../inputs/shape";
import { normalizeAddress } from "../model/addresses";
import { type RawObject, isObject, UNKNOWN } from "../model/raw-object";
import { buildClusterInput, type Overrides, resolveLocalFiles } from "./complete-inputs";
import type { Reporter } from "./diagnostics";
import { type NodeDefinition, type HostList, type HostEntry, type LocalFiles, valueAt } from "./host-list";
import type { FieldSource } from "./k0sctl/field";
import type { Variables } from "./variables";

const MAX_HOSTS = 20_000;

/** Reports an error and returns false if there are no hosts or too many. */
export function checkHostCount(count: number, report: Reporter): boolean {
    if (count === 0) report.error([], "the file lists no hosts");
    if (count > MAX_HOSTS) report.error([], `the file lists ${count} hosts; the limit is ${MAX_HOSTS}`);
    return count > 0 && count <= MAX_HOSTS;
}

/**
 * Reads the private keys, then runs the node resources' input validation on every host. Each error is reported at the
 * field of the hosts file that caused it.
 */
export function validateNodes(
    hostList: HostList,
    source: FieldSource,
    options: LocalFiles & Overrides,
): NodeDefinition[] {
    const resolved = readKeysAndResolvePaths(hostList, source, options);
    // All hosts share the input `cluster`, so it is validated only once, below.
    const invalidHosts = resolved.hosts.filter(
        ({ kind, inputs, yamlPath }) =>
            !validateInputs({ kind, inputs: { ...inputs, cluster: UNKNOWN }, yamlPath }, hostList, source),
    );
    const cluster = buildClusterInput(resolved, options);
    if (Array.isArray(cluster["controllers"]) && cluster["controllers"].length === 0) {
        source.report.error(
            [],
            "the file lists no controller; add one, or pass its address with --controller (hostsFromFile: the option controllers)",
        );
    } else if (invalidHosts.length === 0) {
        // `cluster` repeats the hosts' addresses and connections, so with invalid hosts it would repeat their errors.
        // The rules apply to whole nodes, so wrap `cluster` in a dummy worker. `[]` is the root of the YAML document.
        validateInputs({ kind: "worker", inputs: { host: UNKNOWN, cluster }, yamlPath: [] }, hostList, source);
    }
    checkUniqueAddresses(hostList, source);
    checkUniqueNames(hostList, source);
    return resolved.hosts.map(({ kind, name, inputs }) => {
        const host = inputs["host"] as string;
        return { kind, name: name ?? host, args: { ...inputs, host, cluster } };
    });
}

function readKeysAndResolvePaths(
    hostList: HostList,
    { document, report }: FieldSource,
    localFiles: LocalFiles,
): HostList {
    return resolveLocalFiles(hostList, (entry) => ({
        resolvePath: localFiles.resolvePath,
        resolveKey: (path, input) => {
            try {
                return localFiles.readKey(path) ?? UNKNOWN;
            } catch (error) {
                report.error(findSourceField(hostList, document, entry, input), describeUnreadableKey(path, error));
                return UNKNOWN;
            }
        },
    }));
}

/** Reports each invalid input of one host. Returns true if all inputs are valid. */
function validateInputs(
    { kind, inputs, yamlPath }: Omit<HostEntry, "name">,
    hostList: HostList,
    { document, report, variables }: FieldSource,
): boolean {
    // `owner` identifies the Pulumi resource. The SDK sets that input later.
    const problems = check(kind, { ...(maskVariables(inputs, variables) as RawObject), owner: UNKNOWN }).failures;
    for (const problem of problems) {
        const input = parsePropertyPath(problem.property);
        // Each error takes one line, so the lines of a reason become sentences.
        const reason = problem.reason.replace(/([.:])?\n\s*/g, (_, mark: string = ".") => `${mark} `);
        report.error(
            findSourceField(hostList, document, yamlPath, input),
            `${problem.property} ${reason}${hintFor(problem, valueAt(inputs, input))}`.trimStart(),
        );
    }
    return problems.length === 0;
}

function checkUniqueAddresses(hostList: HostList, { document, report }: FieldSource): void {
    const addressFieldOf = ({ yamlPath }: HostEntry): Path => findSourceField(hostList, document, yamlPath, ["host"]);
    for (const [duplicate, first] of findDuplicates(hostList.hosts, addressOf)) {
        const { line } = document.textPositionOf(addressFieldOf(first));
        report.error(
            addressFieldOf(duplicate),
            `host is already listed on line ${line}; hosts are identified by address, not by SSH port`,
        );
    }
}

function checkUniqueNames({ hosts }: HostList, { document, report }: FieldSource): void {
    for (const [host, first] of findDuplicates(hosts, ({ name, inputs }) => name ?? inputs["host"])) {
        // `checkUniqueAddresses` already reports a repeated address.
        if (addressOf(host) === addressOf(first)) continue;
        report.error(
            [...host.yamlPath, "name"],
            `name is already used on line ${document.textPositionOf(first.yamlPath).line}`,
        );
    }
}

/**
 * Returns the YAML path that an input was read from. `entry` is the YAML path of the host's entry. `input` is a path
 * within the node's inputs, such as `["connection", "port"]`.
 */
function findSourceField({ findSourcePaths }: HostList, { value }: YamlDocument, entry: Path, input: Path): Path {
    const inputPaths = [input, input.map((step) => (step === "privateKey" ? "keyPath" : step))];
    const candidates = inputPaths.flatMap((inputPath) => findSourcePaths(entry, inputPath));
    return candidates.find((path) => valueAt(value, path) !== undefined) ?? candidates[0] ?? entry;
}

/** Splits a property path into keys and indexes: `controllers[0].host` becomes `["controllers", 0, "host"]`. */
export function parsePropertyPath(property: string): Path {
    const steps = property.matchAll(/\[(?<index>\d+)\]|\["(?<key>[^"]*)"\]|(?<name>[^.[\]]+)/g);
    return [...steps].map(({ groups = {} }) =>
        groups["index"] === undefined ? (groups["key"] ?? groups["name"] ?? "") : Number(groups["index"]),
    );
}

function addressOf({ inputs: { host } }: HostEntry): unknown {
    return typeof host === "string" ? normalizeAddress(host) : host;
}

/** Yields `[duplicate, first occurrence]` for each host whose `keyOf` value repeats. Ignores undefined values. */
function* findDuplicates(
    hosts: readonly HostEntry[],
    keyOf: (host: HostEntry) => unknown,
): Generator<[HostEntry, HostEntry]> {
    const firstHostByKey = new Map<unknown, HostEntry>();
    for (const host of hosts) {
        const key = keyOf(host);
        const first = firstHostByKey.get(key);
        if (first !== undefined) yield [host, first];
        else if (key !== undefined) firstHostByKey.set(key, host);
    }
}

/**
 * Replaces values that contain an unresolved environment variable with `UNKNOWN`, so that validation skips them. They
 * are checked when the program that `pulumi-mke convert` generates is run.
 */
function maskVariables(value: unknown, variables: Variables): unknown {
    if (Array.isArray(value)) return value.map((item) => maskVariables(item, variables));
    if (!isObject(value)) return variables.findIn(value).length > 0 ? UNKNOWN : value;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, maskVariables(item, variables)]));
}

function describeUnreadableKey(path: string, error: unknown): string {
    const { code = "unknown error" } = error as NodeJS.ErrnoException;
    const mayBeKey = path.length > 150 || /\n|PRIVATE KEY/.test(path);
    return `keyPath cannot be read: ${code} (${mayBeKey ? "expected a path, not the key itself" : path})`;
}

/** A suffix for the error message that explains how to correct a common YAML mistake, or "" if none applies. */
function hintFor({ property, reason }: Problem, value: unknown): string {
    const isUnquoted = typeof value === "number" || typeof value === "boolean";
    if (isUnquoted && reason.startsWith("must be a string")) return "; put the value in quotes";
    if (typeof value !== "string") return "";
    if (/^[^\S\n]|[^\S\n]$/.test(value)) return "; remove the leading or trailing space";
    if (!reason.startsWith("must be a number")) return "";
    if (/^\d+$/.test(value)) return "; remove the quotes";
    return /timeout|period|skew/i.test(property) ? "; give seconds without a unit, such as 300" : "";
}
