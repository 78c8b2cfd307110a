/** Simulates `probe.sh`, the script that collects a host's facts. */
import { createHash } from "node:crypto";
import { ControllerDaemon } from "../k0s/controller";
import { databasePath, etcdLogPath } from "../k0s/pki-files";
import { K0sDaemon } from "../k0s/daemon";
import { ROUTER_CONFIG } from "../k0s/pod-network";
import { NLLB_KUBECONFIG } from "../k0s/worker";
import type { SimHost } from "../model/host";
import { versionOfBinary } from "../model/k0s-binary";
import { parse } from "yaml";
import type { ScriptHandler, ScriptArguments } from "./handler";

const MACHINES = { amd64: "x86_64", arm64: "aarch64", arm: "armv7l" } as const;
const LOCK_FILES = ["/run/lock/k0sctl", "/tmp/k0sctl.lock"];

type Line = readonly [key: string, value: string | number];

/**
 * Returns the output that `probe.sh` would print on the host. `MARKER` is the path of the JSON file in which the
 * provider records the host's node and the files that it has uploaded.
 */
export const probe: ScriptHandler = (host, values) => {
    const lines: Line[] = [
        ["format", 1],
        ...machine(host, values),
        ...unit(host, "controller"),
        ...unit(host, "worker"),
        ...status(host),
        ...binary(host, values),
        ["run-lock", host.units.daemon === undefined ? "free" : "held"],
        ...certificates(host, values),
        ...data(host, values),
        ["token-file", tokenFile(host)],
        ...file(host, "marker-b64", values.get("MARKER")),
        ...environment(host),
        ...managedFiles(host, values.get("MARKER")),
        ...file(host, "router-config-b64", ROUTER_CONFIG),
        ...host.gateways.map((gateway): Line => ["router-gateway", gateway]),
        ...host.routes.map((cidr): Line => ["router-route", cidr]),
        ...(host.runsCloudInit ? [["cloud-init", "running"] as Line] : []),
        ...(host.hasCloudInitFailed ? [["cloud-init", "failed"] as Line] : []),
        ...dropIns(host),
        ...publicAddresses(host),
        ...lock(host),
        ["end", ""],
    ];
    return lines.map(([key, value]) => `${key}\t${value}\n`).join("");
};

function dropIns({ files }: SimHost): Line[] {
    const names = files.list("/etc/k0s/containerd.d").filter((name) => name.endsWith(".toml"));
    return names.map((name) => ["drop-in", `/etc/k0s/containerd.d/${name}`]);
}

function publicAddresses({ files }: SimHost): Line[] {
    const data = files.text("/run/cloud-init/instance-data.json") ?? "";
    return [...data.matchAll(/"public-(?:ipv4|hostname)": "(.+)"/g)].map(([, name = ""]) => ["public-address", name]);
}

function environment({ files, units }: SimHost): Line[] {
    const content = files.read("/etc/pulumi-mke/k0s.env");
    const dropIn = `/etc/systemd/system/${units.installed?.name}.service.d/pulumi-mke.conf`;
    if (content === undefined || files.text(dropIn)?.includes("/etc/pulumi-mke/k0s.env") !== true) return [];
    return [["environment", createHash("sha256").update(content).digest("hex")]];
}

/** Reports each uploaded file. The recorded checksum is reused if the file's size and mtime match the record. */
function managedFiles({ files }: SimHost, marker: string): Line[] {
    const { files: recorded = {} } = JSON.parse(files.text(marker) ?? "{}") as { files?: Record<string, string> };
    return Object.entries(recorded).flatMap(([path, line]): Line[] => {
        const content = files.read(path);
        if (content === undefined) return [];
        const [sum = "", size] = line.split(" ");
        const matchesRecord = line === `${sum} ${files.sizeAndMtime(path)}`;
        const found = matchesRecord ? sum : createHash("sha256").update(content).digest("hex");
        const { mode, user, group } = files.owner(path);
        // Each 7 is an arbitrary numeric ID of the user or group.
        const access = `${mode.toString(8)} ${user} 7 ${group} 7`;
        return [["file", `${Number(size) === content.length ? found : "changed"} ${access} ${path}`]];
    });
}

function machine(host: SimHost, values: ScriptArguments): Line[] {
    const { arch = "amd64", cpus = 4, memoryMiB = 8192, diskFreeMiB = 100_000 } = host.options;
    const { cgroup = 2, selinux = "disabled", init = "systemd", clockSkew = 0 } = host.options;
    return [
        ["machine-id", host.machineId],
        ["boot-id", `${host.machineId}-${host.bootCount}`],
        ["host-name", host.hostName],
        ...host.addresses.map((address): Line => ["address", address]),
        ...file(host, "os-release-b64", "/etc/os-release"),
        ["arch", MACHINES[arch]],
        ["cpus", cpus],
        ["memory-kib", memoryMiB * 1024],
        ["cgroup", cgroup],
        ["disk-free-kib", (host.volumes.get(values.get("DATA_DIR")) ?? diskFreeMiB) * 1024],
        ["clock", Math.floor(Date.now() / 1000) + host.world.clockSkew + clockSkew],
        ["selinux", selinux],
        ...(selinux === "disabled" ? [] : [["selinux-tool-missing", "semanage"] as const]),
        ["init", init],
    ];
}

function unit(host: SimHost, role: "controller" | "worker"): Line[] {
    const found = host.units.get(`k0s${role}`);
    if (found === undefined) return [];
    const { enabled, active, subState: sub, restarts, command } = found;
    return [
        [`unit-${role}`, `${enabled ? "yes" : "no"} ${active} ${sub} ${restarts}`],
        [`unit-${role}-command-b64`, base64(command)],
    ];
}

function status(host: SimHost): Line[] {
    const { daemon } = host.units;
    if (!(daemon instanceof K0sDaemon) || !daemon.isStatusAvailable) {
        return [["status-silent", "no socket /run/k0s/status.sock"]];
    }
    const { config } = daemon;
    return [
        ["status-role", daemon instanceof ControllerDaemon ? "controller" : "worker"],
        ["status-workloads", String(config.enableWorker)],
        ["status-single-node", String(config.args.includes("--single=true"))],
        ["status-version", config.version],
        ["status-data-dir", config.dataDir],
        ["status-kubelet-root-dir", config.kubeletRootDir],
        ["status-invocation-id", daemon.invocationId],
    ];
}

function binary(host: SimHost, values: ScriptArguments): Line[] {
    const serviceBinary = host.units.installed?.args[0];
    const path = [values.get("K0S"), serviceBinary].find((one) => one !== undefined && host.files.isExecutable(one));
    if (path === undefined) return [];
    const { daemon } = host.units;
    const isVersionInStatus = daemon instanceof K0sDaemon && daemon.isStatusAvailable && path === serviceBinary;
    const version = versionOfBinary(host.files.read(path)) ?? "";
    return [["binary-path", path], ...(isVersionInStatus ? [] : [["binary-version", version] as const])];
}

function certificates(host: SimHost, values: ScriptArguments): Line[] {
    const dataDir = values.get("DATA_DIR");
    const inKubeconfig = kubeconfigCluster(host, dataDir)?.["certificate-authority-data"];
    return [
        ...file(host, "ca-pki-b64", `${dataDir}/pki/ca.crt`),
        ...file(host, "ca-etcd-b64", `${dataDir}/pki/etcd/ca.crt`),
        ...file(host, "server-cert-b64", `${dataDir}/pki/server.crt`),
        ...(inKubeconfig !== undefined
            ? [["ca-kubelet-b64", inKubeconfig] as const]
            : file(host, "ca-kubelet-b64", "/run/k0s/kubelet/ca.crt")),
    ];
}

function data(host: SimHost, values: ScriptArguments): Line[] {
    const { files } = host;
    const dataDir = values.get("DATA_DIR");
    const yesNo = (key: string, yes: boolean): Line => [key, yes ? "yes" : "no"];
    const entries = files.list(dataDir);
    const hasConf = files.isFile(`${dataDir}/kubelet.conf`);
    return [
        yesNo("data-dir", files.isDirectory(dataDir)),
        yesNo("pki", files.isDirectory(`${dataDir}/pki`)),
        yesNo("etcd-member", files.isDirectory(`${dataDir}/etcd/member`)),
        yesNo("etcd-database", files.isFile(databasePath(dataDir))),
        ...(files.isFile(databasePath(dataDir)) ? [] : file(host, "k0s-config-b64", configPath(host))),
        ...file(host, "etcd-log-b64", etcdLogPath(dataDir)),
        yesNo("kubelet-conf", hasConf),
        ...(hasConf ? [["api-server", apiServer(host, dataDir)] as const] : []),
        ...(files.isDirectory(dataDir) ? [["data-entries-b64", base64(entries.join("\n"))] as const] : []),
        ...kubeletEntries(host, values.get("KUBELET_ROOT_DIR")),
    ];
}

function configPath({ units }: SimHost): string {
    const flag = "--config=";
    return units.installed?.args.find((arg) => arg.startsWith(flag))?.slice(flag.length) ?? "/etc/k0s/k0s.yaml";
}

function kubeletEntries({ files }: SimHost, directory: string): Line[] {
    if (directory === "" || !files.isDirectory(directory)) return [];
    return [["kubelet-entries-b64", base64(files.list(directory).join("\n"))]];
}

function apiServer(host: SimHost, dataDir: string): string {
    const nodeLocal = clusterOf(host, NLLB_KUBECONFIG);
    return (nodeLocal ?? kubeconfigCluster(host, dataDir))?.["server"] ?? "";
}

function kubeconfigCluster(host: SimHost, dataDir: string): Readonly<Record<string, string>> | undefined {
    return clusterOf(host, `${dataDir}/kubelet.conf`);
}

function clusterOf(host: SimHost, kubeconfig: string): Readonly<Record<string, string>> | undefined {
    const text = host.files.text(kubeconfig);
    if (text === undefined) return undefined;
    const config = parse(text) as { clusters?: { cluster?: Record<string, string> }[] } | null;
    return config?.clusters?.[0]?.cluster;
}

function tokenFile(host: SimHost): "absent" | "blank" | "token" {
    const path = host.units.installed?.flag("token-file");
    const texts = [path, "/etc/k0s/k0stoken"].map((one) => (one === undefined ? undefined : host.files.text(one)));
    const found = texts.filter((text) => text !== undefined);
    if (found.length === 0) return "absent";
    return found.some((text) => text.split("\n").some((line) => !/^\s*(#.*)?$/.test(line))) ? "token" : "blank";
}

/** Reports k0sctl's lock files. A simulated lock file starts with its age in seconds, followed by a space. */
function lock({ files }: SimHost): Line[] {
    return LOCK_FILES.flatMap((path): Line[] => {
        const text = files.text(path);
        return text === undefined ? [] : [["k0sctl-lock", text.trim()]];
    });
}

function file({ files }: SimHost, key: string, path: string): Line[] {
    const content = files.read(path);
    return content === undefined ? [] : [[key, content.toString("base64")]];
}

function base64(text: string): string {
    return Buffer.from(text).toString("base64");
}
