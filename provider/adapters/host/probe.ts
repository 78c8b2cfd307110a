/**
 * The "probe" is `scripts/probe.sh`, which inspects a host over SSH and prints one key and value per line. This file
 * converts those lines (a `ProbeRecord`) into `HostFacts`. The fields are documented in model/host.ts.
 */
import { X509Certificate } from "node:crypto";
import { sha256Hex } from "../../basics/hash";
import { omitUndefined } from "../../basics/omit-undefined";
import { CommandError, messageOf } from "../../basics/errors";
import { deepPrintable } from "../../basics/text";
import { isNodeHealth } from "../../model/checks/health";
import type { NodeKind } from "../../model/inputs";
import { isStringArray } from "../../model/raw-object";
import { parseCertificates } from "./certificate-expiry";
import { parseEtcdIds } from "./etcd-wal";
import {
    type CaFacts,
    type DataFacts,
    type HostFacts,
    type HostMarker,
    isAppliedInputs,
    isOperationRecord,
    type K0sBinary,
    type K0sStatus,
    type CreatedOnHost,
    type UnitFacts,
    type SupervisedProcess,
} from "../../model/host";
import { isLoadedKeysRecord } from "../../model/settings/key-change";
import { isMaintenanceRecord } from "../../model/rollout/maintenance";
import { isCidr, type PodNetwork } from "../../model/checks/pod-network";
import { ProbeRecord } from "./probe-record";
import {
    KUBELET_ENTRIES,
    topLevelEntryNames,
    K0S_DATA_DIR_ENTRIES,
    TEMPORARY_PREFIX,
} from "../../model/machine/directory-entries";
import { findEtcdDirectories } from "../k0s/host-specific-config";
import { parseRouterConfig } from "../k0s/router-config";
import { tryParseK0sYaml } from "../k0s/yaml";
import { parseNextStart } from "./next-start";
import { parseRedactedCommand, unescapeDoubleQuoted } from "./unit-command";
import { compareMachineIds } from "../../model/membership/machine-id";

type MachineFacts = Pick<
    HostFacts,
    | "machineId"
    | "runsCloudInit"
    | "bootId"
    | "hostName"
    | "addresses"
    | "os"
    | "arch"
    | "cpus"
    | "memoryMiB"
    | "cgroupVersion"
    | "diskFreeMiB"
    | "clock"
    | "selinux"
    | "hasCloudInitFailed"
    | "isCloudInitDegraded"
    | "missingSelinuxTools"
    | "lacksContainerPolicy"
>;

/** What each scope of the probe reads. A narrower scope leaves more CPU time to k0s, above all while it starts. */
export interface ProbedFacts {
    readonly all: HostFacts;
    /**
     * Identifies a host and its installation, but not their health. It does not validate k0s.yaml, and reads the
     * binary's version only from a running k0s.
     */
    readonly peer: Omit<HostFacts, "processes" | "podNetwork" | "otherTokenSource" | "isTokenFlagUnloaded">;
    readonly machine: MachineFacts & Pick<HostFacts, "address">;
    readonly status: Pick<HostFacts, "machineId" | "status">;
    readonly processes: Pick<HostFacts, "machineId" | "units" | "processes">;
}

export type ProbeScope = keyof ProbedFacts;

/** The file that holds the `HostMarker`. This path survives `k0s reset`. */
export const MARKER_PATH = "/etc/pulumi-mke/node.json";

/** k0sctl touches its lock every 10 s, and treats a lock older than this as abandoned (v0.32). */
const K0SCTL_LOCK_SECONDS = 30;

/** Maps the output of `uname -m` to GOARCH values. Other architectures keep their names. */
const GO_ARCH: Readonly<Record<string, string>> = {
    x86_64: "amd64",
    aarch64: "arm64",
    arm64: "arm64",
    armv6l: "arm",
    armv7l: "arm",
    armv8l: "arm",
    i686: "386",
};

/**
 * Parses the output of `scripts/probe.sh` for the given address and directories. Throws a CommandError for an unknown
 * line or an invalid value, so that no decision rests on partly understood facts. Strips control characters, because
 * facts appear in messages and outputs.
 */
export function parseHostProbe(output: string, address: string, dataDir: string, kubeletRootDir?: string): HostFacts {
    const record = ProbeRecord.parse(output, address);
    if (record.required("format") !== "1") throw record.malformedOutputError(`format ${record.required("format")}`);
    const nextStart = parseNextStart(record);
    const status = parseK0sStatus(record);
    const publicAddresses = [...new Set(record.all("public-address"))];
    const dropIns = record.all("drop-in");
    const manifests = record.all("manifest");
    return deepPrintable({
        address,
        ...parseMachineFacts(record),
        ...(publicAddresses.length > 0 && { publicAddresses }),
        init: record.oneOf("init", ["systemd", "openrc", "other"]),
        binary: parseK0sBinary(record, status),
        ...parseServiceFacts(record),
        ...omitUndefined({ nextStart }),
        status,
        isDaemonLockHeld: record.oneOf("run-lock", ["held", "free"]) === "held",
        ca: parseCaFacts(record),
        data: parseDataFacts(record, dataDir, kubeletRootDir),
        tokenFile: record.oneOf("token-file", ["absent", "blank", "token"]),
        ...(record.optional("start-token") !== undefined && {
            otherTokenSource: record.oneOf("start-token", ["argument", "variable"]),
        }),
        ...(record.optional("start-token-unloaded") !== undefined && { isTokenFlagUnloaded: true }),
        apiServer: record.optional("api-server") || undefined,
        marker: readMarker(record),
        ...omitUndefined({ environment: record.optional("environment"), certificates: parseCertificates(record) }),
        ...omitUndefined({ podNetwork: parsePodNetwork(record) }),
        files: parseManagedFiles(record),
        ...(dropIns.length > 0 && { dropIns }),
        ...(manifests.length > 0 && { manifests }),
        k0sctlLock: findActiveK0sctlLock(record),
    });
}

/** Parses the output of `scripts/probe.sh` for one scope. */
export function parseScopedProbe<S extends ProbeScope>(
    scope: S,
    output: string,
    address: string,
    dataDir: string,
    kubeletRootDir?: string,
): ProbedFacts[S] {
    const parsePart = <T>(parse: (record: ProbeRecord) => T): T & Pick<HostFacts, "machineId"> => {
        const record = ProbeRecord.parse(output, address, ["end"]);
        return deepPrintable({ machineId: record.required("machine-id"), ...parse(record) });
    };
    const parseAll = (): HostFacts => parseHostProbe(output, address, dataDir, kubeletRootDir);
    const parsers: { [Scope in ProbeScope]: () => ProbedFacts[Scope] } = {
        all: parseAll,
        peer: parseAll,
        machine: () => parsePart((record) => ({ address, ...parseMachineFacts(record) })),
        status: () => parsePart((record) => ({ status: parseK0sStatus(record) })),
        processes: () => parsePart(parseServiceFacts),
    };
    return parsers[scope]();
}

function parseMachineFacts(record: ProbeRecord): MachineFacts {
    const missingSelinuxTools = record.all("selinux-tool-missing");
    return {
        machineId: record.required("machine-id"),
        ...(record.optional("cloud-init") === "running" && { runsCloudInit: true }),
        ...(record.optional("cloud-init") === "failed" && { hasCloudInitFailed: true }),
        ...(record.optional("cloud-init") === "degraded" && { isCloudInitDegraded: true }),
        ...omitUndefined({ bootId: record.optional("boot-id") || undefined }),
        hostName: record.required("host-name"),
        addresses: [...new Set(record.all("address"))],
        os: parseOsFacts(record),
        arch: GO_ARCH[record.required("arch")] ?? record.required("arch"),
        cpus: record.number("cpus"),
        memoryMiB: Math.floor(record.number("memory-kib") / 1024),
        cgroupVersion: parseCgroupVersion(record),
        diskFreeMiB: Math.floor(record.number("disk-free-kib") / 1024),
        clock: record.number("clock"),
        selinux: record.oneOf("selinux", ["enforcing", "permissive", "disabled"]),
        ...(missingSelinuxTools.length > 0 && { missingSelinuxTools }),
        ...(record.optional("selinux-policy") === "missing" && { lacksContainerPolicy: true }),
    };
}

function parseServiceFacts(record: ProbeRecord): Pick<HostFacts, "units" | "processes"> {
    const [controller, worker] = (["controller", "worker"] as const).map((role) =>
        parseUnitFacts(record, role, parseNextStart(record)?.runningArgs),
    );
    const processes = record.all("process").map((line) => parseProcess(record, line));
    return { units: { controller, worker }, ...(processes.length > 0 && { processes }) };
}

function parseProcess(record: ProbeRecord, line: string): SupervisedProcess {
    const [, name, state, seconds] = /^(\S+) (running|unhealthy|exited) (-?\d+)$/.exec(line) ?? [];
    if (name === undefined) throw record.malformedOutputError(`process ${line}`);
    // The age is negative if the host's clock was set back after the process started.
    return { name, state: state as SupervisedProcess["state"], ageSeconds: Math.abs(Number(seconds)) };
}

/**
 * Fingerprints are cached, because all nodes of a cluster have the same CA and OpenSSL takes a millisecond to parse it.
 */
const CACHE_SIZE = 16;
const fingerprintCache = new Map<string, string>();

/**
 * `sha256:<hex>` of a certificate's public key, as in `cluster.caFingerprint`. Throws if the text is not a PEM
 * certificate.
 */
export function caFingerprint(pem: string | Buffer): string {
    const text = pem.toString();
    const cached = fingerprintCache.get(text);
    if (cached !== undefined) return cached;
    const key = new X509Certificate(text).publicKey.export({ type: "spki", format: "der" });
    const fingerprint = `sha256:${sha256Hex(key)}`;
    if (fingerprintCache.size === CACHE_SIZE) fingerprintCache.clear();
    fingerprintCache.set(text, fingerprint);
    return fingerprint;
}

/** Throws unless the text is a valid marker of version 1. */
function parseMarker(text: string): HostMarker {
    const marker = JSON.parse(text) as Partial<HostMarker> | null;
    if (marker?.version !== 1) throw new Error("not a marker of version 1");
    for (const field of ["owner", "token", "role", "nodeName", "clusterId", "machineId"] as const) {
        if (typeof marker[field] !== "string") throw new Error(`${field} is missing`);
    }
    if (marker.operation !== undefined && !isOperationRecord(marker.operation)) throw new Error("operation is missing");
    if (marker.put !== undefined) validateCreatedItems(marker.put);
    if (marker.flags !== undefined) requireStringList("flags", marker.flags);
    if (marker.deletedFiles !== undefined) requireStringList("deletedFiles", marker.deletedFiles);
    if (marker.lacking !== undefined) requireStringList("lacking", marker.lacking);
    if (marker.environment !== undefined) requireStringList("environment", [marker.environment]);
    if (marker.applied !== undefined && !isAppliedInputs(marker.applied)) throw new Error("applied is malformed");
    if (marker.files !== undefined) requireStringList("files", Object.values(marker.files));
    if (marker.maintenance !== undefined && !isMaintenanceRecord(marker.maintenance))
        throw new Error("maintenance is malformed");
    if (marker.baseline !== undefined && !isNodeHealth(marker.baseline)) throw new Error("baseline is malformed");
    if (marker.loadedKeys !== undefined && !isLoadedKeysRecord(marker.loadedKeys))
        throw new Error("loadedKeys is malformed");
    return marker as HostMarker;
}

/** Validates the marker's `put` field, which lists what pulumi-mke created on the host besides k0s. */
function validateCreatedItems(createdItems: Partial<CreatedOnHost>): void {
    for (const field of ["files", "directories", "selinux", "units"] as const) {
        requireStringList(field, createdItems[field]);
    }
    const relativePath = [...(createdItems.files ?? []), ...(createdItems.directories ?? [])].find(
        (path) => !path.startsWith("/"),
    );
    if (relativePath !== undefined) throw new Error(`${JSON.stringify(relativePath)} is not an absolute path`);
}

function requireStringList(field: string, list: unknown): void {
    if (!isStringArray(list)) throw new Error(`${field} is not a list`);
}

function parseOsFacts(record: ProbeRecord): HostFacts["os"] {
    const fields = new Map<string, string>();
    for (const line of (record.base64("os-release-b64") ?? Buffer.alloc(0)).toString().split("\n")) {
        const parts = /^([A-Z_]+)=(.*)$/.exec(line.trim());
        if (parts !== null) fields.set(parts[1] ?? "", (parts[2] ?? "").replace(/^(["'])(.*)\1$/, "$2"));
    }
    return {
        id: fields.get("ID") ?? "",
        idLike: (fields.get("ID_LIKE") ?? "").split(/\s+/).filter((word) => word !== ""),
        name: fields.get("PRETTY_NAME") ?? fields.get("NAME") ?? "",
    };
}

function parseCgroupVersion(record: ProbeRecord): 1 | 2 | undefined {
    const version = record.oneOf("cgroup", ["1", "2", ""]);
    if (version === "") return undefined;
    return version === "1" ? 1 : 2;
}

/** Accepts all of systemd's active states, and `unknown` if it reported none. */
const UNIT_STATE_PATTERN =
    /^(yes|no) (active|reloading|refreshing|inactive|failed|activating|deactivating|maintenance|unknown) ([a-z-]+) (\d+)$/;

function parseUnitFacts(
    record: ProbeRecord,
    role: NodeKind,
    runningArgs: readonly string[] = [],
): UnitFacts | undefined {
    const text = record.optional(`unit-${role}`);
    if (text === undefined) return undefined;
    const parts = UNIT_STATE_PATTERN.exec(text);
    if (parts === null) throw record.malformedOutputError(`unit-${role} "${text}"`);
    const command = record.base64(`unit-${role}-command-b64`)?.toString() ?? "";
    const commandLine = record.required("init") === "openrc" ? unescapeDoubleQuoted(command) : command;
    const args = commandLine === "" ? runningArgs : parseRedactedCommand(commandLine);
    const [, enabled, activeState = "", subState = "", restarts] = parts;
    return { enabled: enabled === "yes", activeState, subState, restarts: Number(restarts), args };
}

/** Parses the result of `k0s status`. If k0s gave no usable response, the key `status-silent` holds the reason. */
function parseK0sStatus(record: ProbeRecord): K0sStatus {
    const reason = record.optional("status-silent");
    if (reason !== undefined) return { state: "unresponsive", reason };
    // k0s always prints these fields, at the end of its status, so a missing one means truncated output.
    const isComplete = ["status-version", "status-data-dir", "status-invocation-id"].every(
        (key) => record.required(key) !== "",
    );
    if (!isComplete) return { state: "unresponsive", reason: "its output is incomplete" };
    return {
        state: "responding",
        role: record.oneOf("status-role", ["controller", "worker"]),
        workloads: record.oneOf("status-workloads", ["true", "false"]) === "true",
        singleNode: record.oneOf("status-single-node", ["true", "false"]) === "true",
        version: record.required("status-version"),
        dataDir: record.required("status-data-dir"),
        kubeletRootDir: record.required("status-kubelet-root-dir") || undefined,
        invocationId: record.required("status-invocation-id"),
    };
}

function parseK0sBinary(record: ProbeRecord, status: K0sStatus): K0sBinary | undefined {
    const path = record.optional("binary-path");
    if (path === undefined) return undefined;
    const runningVersion = status.state === "responding" ? status.version : undefined;
    return { path, version: (record.optional("binary-version") ?? runningVersion) || undefined };
}

function parseCaFacts(record: ProbeRecord): CaFacts {
    const pems = { pki: record.base64("ca-pki-b64"), kubelet: record.base64("ca-kubelet-b64") };
    const pki = readFingerprint(pems.pki);
    const kubelet = readFingerprint(pems.kubelet);
    const unreadable =
        (pems.pki !== undefined && pki === undefined) || (pems.kubelet !== undefined && kubelet === undefined);
    return { pki, kubelet, unreadable };
}

function readFingerprint(pem: Buffer | undefined): string | undefined {
    try {
        return pem === undefined ? undefined : caFingerprint(pem);
    } catch {
        return undefined;
    }
}

/**
 * The files and directories that pulumi-mke created, according to the marker. A marker with another machine ID came
 * from a cloned disk, and is ignored.
 */
function managedPaths(record: ProbeRecord): string[] {
    const hostMarker = readMarker(record);
    if (
        hostMarker?.put === undefined ||
        compareMachineIds(hostMarker.machineId, record.required("machine-id")) === "other"
    )
        return [];
    return [...hostMarker.put.files, ...hostMarker.put.directories];
}

function parseDataFacts(record: ProbeRecord, dir: string, kubeletRoot: string | undefined): DataFacts {
    const walStart = record.base64("etcd-log-b64");
    const expectedPaths = managedPaths(record);
    if (kubeletRoot !== undefined) expectedPaths.push(kubeletRoot);
    const managedNames = new Set(topLevelEntryNames(dir, expectedPaths));
    return {
        dir,
        ...omitUndefined({ kubeletRoot }),
        exists: record.boolean("data-dir"),
        pki: record.boolean("pki"),
        etcdDatabase: record.boolean("etcd-database"),
        etcdDirectories: tryParseEtcdDirectories(record.base64("k0s-config-b64")),
        ...omitUndefined({ etcdIds: walStart && parseEtcdIds(walStart) }),
        etcdMember: record.boolean("etcd-member"),
        kubeletConf: record.boolean("kubelet-conf"),
        // A "foreign" entry is a file or directory that belongs to neither k0s nor pulumi-mke.
        foreignEntries: parseDirectoryEntries(record, "data-entries-b64").filter(
            (name) => !K0S_DATA_DIR_ENTRIES.has(name) && !name.startsWith(TEMPORARY_PREFIX) && !managedNames.has(name),
        ),
        foreignKubeletEntries: parseDirectoryEntries(record, "kubelet-entries-b64").filter(
            (name) => !KUBELET_ENTRIES.has(name),
        ),
    };
}

/**
 * Returns the custom etcd directories that k0s.yaml sets, or undefined if the file is empty or cannot be parsed. The
 * rest of k0s.yaml is discarded, because it may contain secrets.
 */
function tryParseEtcdDirectories(config: Buffer | undefined): readonly string[] | undefined {
    if (config === undefined) return [];
    const parsed = config.length === 0 ? undefined : tryParseK0sYaml(config.toString());
    return parsed === undefined ? undefined : findEtcdDirectories(parsed);
}

function parseDirectoryEntries(record: ProbeRecord, key: string): string[] {
    return (record.base64(key)?.toString() ?? "").split("\n").filter((name) => name !== "");
}

function readMarker(record: ProbeRecord): HostMarker | undefined {
    const content = record.base64("marker-b64");
    if (content === undefined) return undefined;
    try {
        return parseMarker(content.toString());
    } catch (error) {
        throw new CommandError({
            stage: "probing",
            host: record.address,
            what: `cannot read the marker ${MARKER_PATH}: ${messageOf(error)}`,
            advice: "If no newer pulumi-mke manages this host, check which stack owns the node, then delete that file on the host.",
        });
    }
}

/** Parses lines of the form `<checksum> <mode> <owner> <UID> <group> <GID> <path>`. */
function parseManagedFiles(record: ProbeRecord): NonNullable<HostFacts["files"]> {
    const files = record.all("file").map((line) => {
        const parts = /^(\S+) ([0-7]+) (\S+ \d+) (\S+ \d+) (\/.*)$/.exec(line);
        if (parts === null) throw record.malformedOutputError(`file "${line}"`);
        const [, sum = "", mode = "", owner = "", group = "", path = ""] = parts;
        return [path, { sum, mode: parseInt(mode, 8), owner: owner.split(" "), group: group.split(" ") }] as const;
    });
    return Object.fromEntries(files);
}

/** The `router-*` keys describe kube-router, k0s's default CNI plugin. */
function parsePodNetwork(record: ProbeRecord): PodNetwork | undefined {
    const config = record.base64("router-config-b64");
    const routes = record.all("router-route").filter(isCidr);
    if (config === undefined) return routes.length > 0 ? { ranges: [], gateways: [], routes } : undefined;
    const { ranges = [] } = parseRouterConfig(config.toString()) ?? {};
    return { ranges, gateways: record.all("router-gateway").filter(isCidr), ...(routes.length > 0 && { routes }) };
}

function findActiveK0sctlLock(record: ProbeRecord): HostFacts["k0sctlLock"] {
    const locks = record.all("k0sctl-lock").map((text) => {
        const parts = /^(-?\d+) ?(.*)$/.exec(text);
        if (parts === null) throw record.malformedOutputError(`k0sctl-lock "${text}"`);
        return { ageSeconds: Math.max(0, Number(parts[1])), holder: parts[2] ?? "" };
    });
    return locks.find((lock) => lock.ageSeconds <= K0SCTL_LOCK_SECONDS);
}
