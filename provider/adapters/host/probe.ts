import { X509Certificate, createHash } from "node:crypto";
import { defined } from "../../basics/defined";
import { CommandError, messageOf } from "../../basics/errors";
import { allPrintable } from "../../basics/text";
import { isNodeHealth } from "../../model/health";
import type { NodeKind } from "../../model/inputs";
import { certificatesOf } from "./certificate-expiry";
import { etcdIdsIn } from "./etcd-data";
import {
    type CaFacts,
    type DataFacts,
    type HostFacts,
    type HostMarker,
    isOperationRecord,
    type K0sBinary,
    type K0sStatus,
    type CreatedOnHost,
    type UnitFacts,
} from "../../model/host";
import { isMaintenanceRecord } from "../../model/maintenance";
import { isCidr, type PodNetwork } from "../../model/pod-network";
import { ProbeRecord } from "./probe-record";
import { KUBELET_ENTRIES, namesBelow, OWN_ENTRIES, TEMPORARY_PREFIX } from "../../model/own-entries";
import { etcdDirectoriesIn } from "../k0s/host-parts";
import { parseRouterConfig } from "../k0s/router-config";
import { parseK0sYaml } from "../k0s/yaml";
import { splitCommandLine, unescaped } from "./unit-command";

/** The marker: a file that records a node's owning resource, cluster, machine and unfinished operation. This path survives `k0s reset`. */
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
 * Parses the output of `scripts/probe.sh` for the given address and directories. Throws a CommandError for an unknown line or an
 * invalid value, so that no decision rests on partly understood facts. Strips control characters, because facts appear in messages and
 * outputs.
 */
export function parseHostProbe(output: string, address: string, dataDir: string, kubeletRootDir?: string): HostFacts {
    const record = ProbeRecord.read(output, address);
    if (record.one("format") !== "1") throw record.malformedOutputError(`format ${record.one("format")}`);
    const units = { controller: unitFacts(record, "controller"), worker: unitFacts(record, "worker") };
    const status = k0sStatus(record);
    const missingSelinuxTools = record.all("selinux-tool-missing");
    return allPrintable({
        address,
        machineId: record.one("machine-id"),
        ...(record.optional("cloud-init") === "running" && { runsCloudInit: true }),
        ...(record.optional("cloud-init") === "failed" && { hasCloudInitFailed: true }),
        ...defined({ bootId: record.optional("boot-id") || undefined }),
        hostName: record.one("host-name"),
        addresses: [...new Set(record.all("address"))],
        os: osFacts(record),
        arch: GO_ARCH[record.one("arch")] ?? record.one("arch"),
        cpus: record.number("cpus"),
        memoryMiB: Math.floor(record.number("memory-kib") / 1024),
        cgroupVersion: cgroupVersion(record),
        diskFreeMiB: Math.floor(record.number("disk-free-kib") / 1024),
        clock: record.number("clock"),
        selinux: record.oneOf("selinux", ["enforcing", "permissive", "disabled"]),
        ...(missingSelinuxTools.length > 0 && { missingSelinuxTools }),
        init: record.oneOf("init", ["systemd", "openrc", "other"]),
        binary: binary(record, status),
        units,
        status,
        runLockHeld: record.oneOf("run-lock", ["held", "free"]) === "held",
        ca: caFacts(record),
        data: dataFacts(record, dataDir, kubeletRootDir),
        mounts: mountPoints(record),
        tokenFile: record.oneOf("token-file", ["absent", "blank", "token"]),
        apiServer: record.optional("api-server") || undefined,
        marker: marker(record),
        ...defined({ environment: record.optional("environment"), certificates: certificatesOf(record) }),
        ...defined({ podNetwork: podNetwork(record) }),
        files: parseManagedFiles(record),
        k0sctlLock: k0sctlLock(record),
    });
}

/** Fingerprints are cached, because all nodes of a cluster have the same CA and OpenSSL takes a millisecond to parse it. */
const CACHE_SIZE = 16;
const fingerprints = new Map<string, string>();

/** `sha256:<hex>` of a certificate's public key, as in `cluster.caFingerprint`. Throws if the text is not a PEM certificate. */
export function caFingerprint(pem: string | Buffer): string {
    const text = pem.toString();
    const known = fingerprints.get(text);
    if (known !== undefined) return known;
    const key = new X509Certificate(text).publicKey.export({ type: "spki", format: "der" });
    const fingerprint = `sha256:${createHash("sha256").update(key).digest("hex")}`;
    if (fingerprints.size === CACHE_SIZE) fingerprints.clear();
    fingerprints.set(text, fingerprint);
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
    if (marker.put !== undefined) checkInstalledItems(marker.put);
    if (marker.flags !== undefined) requireStringList("flags", marker.flags);
    if (marker.environment !== undefined) requireStringList("environment", [marker.environment]);
    if (marker.files !== undefined) requireStringList("files", Object.values(marker.files));
    if (marker.maintenance !== undefined && !isMaintenanceRecord(marker.maintenance))
        throw new Error("maintenance is malformed");
    if (marker.baseline !== undefined && !isNodeHealth(marker.baseline)) throw new Error("baseline is malformed");
    return marker as HostMarker;
}

/** Validates the marker's `put` field, which lists what pulumi-mke created on the host besides k0s. */
function checkInstalledItems(put: Partial<CreatedOnHost>): void {
    for (const field of ["files", "directories", "selinux", "units"] as const) {
        requireStringList(field, put[field]);
    }
    const relative = [...(put.files ?? []), ...(put.directories ?? [])].find((path) => !path.startsWith("/"));
    if (relative !== undefined) throw new Error(`${JSON.stringify(relative)} is not an absolute path`);
}

function requireStringList(field: string, list: unknown): void {
    if (!Array.isArray(list) || list.some((item) => typeof item !== "string")) {
        throw new Error(`${field} is not a list`);
    }
}

function osFacts(record: ProbeRecord): HostFacts["os"] {
    const fields = new Map<string, string>();
    for (const line of (record.base64("os-release-b64") ?? Buffer.alloc(0)).toString().split("\n")) {
        const parts = /^([A-Z_]+)=(.*)$/.exec(line.trim());
        if (parts !== null) fields.set(parts[1] ?? "", (parts[2] ?? "").replace(/^(["'])(.*)\1$/, "$2"));
    }
    return {
        id: fields.get("ID") ?? "",
        idLike: (fields.get("ID_LIKE") ?? "").split(/\s+/).filter((word) => word !== ""),
        versionId: fields.get("VERSION_ID") ?? "",
        name: fields.get("PRETTY_NAME") ?? fields.get("NAME") ?? "",
    };
}

function cgroupVersion(record: ProbeRecord): 1 | 2 | undefined {
    const version = record.oneOf("cgroup", ["1", "2", ""]);
    return version === "" ? undefined : version === "1" ? 1 : 2;
}

/** Accepts all of systemd's active states, and `unknown` if it reported none. */
const UNIT =
    /^(yes|no) (active|reloading|refreshing|inactive|failed|activating|deactivating|maintenance|unknown) ([a-z-]+) (\d+)$/;

function unitFacts(record: ProbeRecord, role: NodeKind): UnitFacts | undefined {
    const text = record.optional(`unit-${role}`);
    if (text === undefined) return undefined;
    const parts = UNIT.exec(text);
    if (parts === null) throw record.malformedOutputError(`unit-${role} "${text}"`);
    const command = record.base64(`unit-${role}-command-b64`)?.toString() ?? "";
    return {
        enabled: parts[1] === "yes",
        active: parts[2] ?? "",
        sub: parts[3] ?? "",
        restarts: Number(parts[4]),
        args: splitCommandLine(record.one("init") === "openrc" ? unescaped(command) : command).flatMap(
            withoutRedactedValue,
        ),
    };
}

/** The probe writes `(cut)` in place of a secret. */
function withoutRedactedValue(arg: string): string[] {
    const name = arg.replace(/[= ]?\(cut\).*$/s, "");
    return name === "" && arg !== "" ? [] : [name];
}

/** Parses the result of `k0s status`. The state `silent` means that k0s gave no usable response. */
function k0sStatus(record: ProbeRecord): K0sStatus {
    const reason = record.optional("status-silent");
    if (reason !== undefined) return { state: "silent", reason };
    // k0s always prints these fields, at the end of its status, so a missing one means truncated output.
    const isWhole = ["status-version", "status-data-dir", "status-invocation-id"].every(
        (key) => record.one(key) !== "",
    );
    if (!isWhole) return { state: "silent", reason: "its output is incomplete" };
    return {
        state: "answers",
        role: record.oneOf("status-role", ["controller", "worker"]),
        workloads: record.oneOf("status-workloads", ["true", "false"]) === "true",
        singleNode: record.oneOf("status-single-node", ["true", "false"]) === "true",
        version: record.one("status-version"),
        dataDir: record.one("status-data-dir"),
        kubeletRootDir: record.one("status-kubelet-root-dir") || undefined,
        invocationId: record.one("status-invocation-id"),
    };
}

function binary(record: ProbeRecord, status: K0sStatus): K0sBinary | undefined {
    const path = record.optional("binary-path");
    if (path === undefined) return undefined;
    const reported = status.state === "answers" ? status.version : undefined;
    return { path, version: (record.optional("binary-version") ?? reported) || undefined };
}

function caFacts(record: ProbeRecord): CaFacts {
    const found = { pki: record.base64("ca-pki-b64"), kubelet: record.base64("ca-kubelet-b64") };
    const pki = readFingerprint(found.pki);
    const kubelet = readFingerprint(found.kubelet);
    const unreadable =
        (found.pki !== undefined && pki === undefined) || (found.kubelet !== undefined && kubelet === undefined);
    return { pki, kubelet, unreadable };
}

function readFingerprint(pem: Buffer | undefined): string | undefined {
    try {
        return pem === undefined ? undefined : caFingerprint(pem);
    } catch {
        return undefined;
    }
}

/** The files and directories that the marker lists, unless the marker came from a cloned disk. */
function managedPaths(record: ProbeRecord): string[] {
    const found = marker(record);
    if (found?.put === undefined || found.machineId !== record.one("machine-id")) return [];
    return [...found.put.files, ...found.put.directories];
}

function dataFacts(record: ProbeRecord, dir: string, kubeletRoot: string | undefined): DataFacts {
    const log = record.base64("etcd-log-b64");
    const managed = new Set(
        namesBelow(dir, [...managedPaths(record), ...(kubeletRoot === undefined ? [] : [kubeletRoot])]),
    );
    return {
        dir,
        ...defined({ kubeletRoot }),
        exists: record.yes("data-dir"),
        pki: record.yes("pki"),
        etcdDatabase: record.yes("etcd-database"),
        etcdDirectories: etcdDirectories(record.base64("k0s-config-b64")),
        ...defined({ etcdIds: log && etcdIdsIn(log) }),
        etcdMember: record.yes("etcd-member"),
        kubeletConf: record.yes("kubelet-conf"),
        foreign: entries(record, "data-entries-b64").filter(
            (name) => !OWN_ENTRIES.has(name) && !name.startsWith(TEMPORARY_PREFIX) && !managed.has(name),
        ),
        foreignKubelet: entries(record, "kubelet-entries-b64").filter((name) => !KUBELET_ENTRIES.has(name)),
    };
}

/** Extracts only the directories, because k0s.yaml may contain secrets. */
function etcdDirectories(config: Buffer | undefined): readonly string[] | undefined {
    if (config === undefined) return [];
    try {
        return config.length === 0 ? undefined : etcdDirectoriesIn(parseK0sYaml(config.toString()));
    } catch {
        return undefined;
    }
}

function entries(record: ProbeRecord, key: string): string[] {
    return (record.base64(key)?.toString() ?? "").split("\n").filter((name) => name !== "");
}

/** The kernel writes space, tab, newline and backslash as octal numbers. */
function mountPoints(record: ProbeRecord): string[] {
    const paths = record
        .all("mount")
        .map((path) => path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8))));
    return [...new Set(paths)].sort((a, b) => a.split("/").length - b.split("/").length || (a < b ? -1 : 1));
}

function marker(record: ProbeRecord): HostMarker | undefined {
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

/** Parses lines of the form `<sum> <mode> <owner> <UID> <group> <GID> <path>`. */
function parseManagedFiles(record: ProbeRecord): NonNullable<HostFacts["files"]> {
    const files = record.all("file").map((line) => {
        const parts = /^(\S+) ([0-7]+) (\S+ \d+) (\S+ \d+) (\/.*)$/.exec(line);
        if (parts === null) throw record.malformedOutputError(`file "${line}"`);
        const [, sum = "", mode = "", owner = "", group = "", path = ""] = parts;
        return [path, { sum, mode: parseInt(mode, 8), owner: owner.split(" "), group: group.split(" ") }] as const;
    });
    return Object.fromEntries(files);
}

function podNetwork(record: ProbeRecord): PodNetwork | undefined {
    const config = record.base64("router-config-b64");
    const routes = record.all("router-route").filter(isCidr);
    if (config === undefined) return routes.length > 0 ? { ranges: [], gateways: [], routes } : undefined;
    const { ranges = [] } = parseRouterConfig(config.toString()) ?? {};
    return { ranges, gateways: record.all("router-gateway").filter(isCidr), ...(routes.length > 0 && { routes }) };
}

function k0sctlLock(record: ProbeRecord): HostFacts["k0sctlLock"] {
    const locks = record.all("k0sctl-lock").map((text) => {
        const parts = /^(-?\d+) ?(.*)$/.exec(text);
        if (parts === null) throw record.malformedOutputError(`k0sctl-lock "${text}"`);
        return { ageSeconds: Math.max(0, Number(parts[1])), holder: parts[2] ?? "" };
    });
    return locks.find((lock) => lock.ageSeconds <= K0SCTL_LOCK_SECONDS);
}
