/** Simulates `probe.sh`, the script that collects a host's facts. */
import { parse } from "yaml";
import { ControllerDaemon } from "../k0s/controller";
import { K0sDaemon } from "../k0s/daemon";
import { databasePath, etcdWalPath } from "../k0s/pki-files";
import { KUBE_ROUTER_CNI_FILE } from "../k0s/pod-network";
import { describeProcesses } from "../k0s/processes";
import { NLLB_KUBECONFIG } from "../k0s/worker";
import { sha256Hex } from "../model/checksum";
import type { SimHost } from "../model/host";
import { k0sVersionAt, pathsIn } from "./files";
import type { ScriptHandler } from "./handler";
import { nextStartFacts } from "./next-start";
import { memoized } from "../model/memoized";

/** The output of `uname -m` for each of Go's architecture names. */
const UNAME_MACHINES = { amd64: "x86_64", arm64: "aarch64", arm: "armv7l" };
/** A simulated lock file of k0sctl starts with its age in seconds, followed by a space. */
const K0SCTL_LOCK_FILES = ["/run/lock/k0sctl", "/tmp/k0sctl.lock"];
const ENVIRONMENT_FILE = "/etc/pulumi-mke/k0s.env";
const ARBITRARY_OWNER_ID = 7;

/** The keys that the probe's narrower scopes print. */
const SCOPE_KEYS: Readonly<Record<string, RegExp>> = {
    peer: /^(?!process$|router-|start-token)/,
    machine:
        /^(boot-id|host-name|address|os-release-b64|cloud-init|arch|cpus|memory-kib|cgroup|disk-free-kib|clock|selinux.*)$/,
    status: /^(unit|status)-/,
    processes: /^(unit|status)-|^(process|running-command-b64)$/,
};

/** Each fact is printed as a line `<key>\t<value>`. An array gives one line per item, and undefined gives no line. */
export type Facts = Record<string, FactValue | readonly FactValue[]>;
type FactValue = string | number | undefined;

/** `MARKER` is the path of the JSON file in which the provider records the host's node and the uploaded files. */
export const probe: ScriptHandler = (host, args) => {
    const { files } = host;
    const dataDir = args.get("DATA_DIR");
    const cloudMetadata = files.text("/run/cloud-init/instance-data.json") ?? "";
    const facts: Facts = {
        format: 1,
        ...machineFacts(host, dataDir),
        ...unitFacts(host, "controller"),
        ...unitFacts(host, "worker"),
        ...statusFacts(host),
        process: host.units.daemon instanceof ControllerDaemon ? describeProcesses(host.units.daemon) : undefined,
        ...binaryFacts(host, args.get("K0S")),
        // The probe of an earlier release lacks this check, and its parser rejects unknown facts.
        ...(args.all["SKIP_VERSION"] !== "yes" && args.body.includes("next_start") && nextStartFacts(host, dataDir)),
        "run-lock": host.units.daemon === undefined ? "free" : "held",
        ...dataDirFacts(host, dataDir),
        "kubelet-entries-b64": listingBase64(host, args.get("KUBELET_ROOT_DIR")),
        "token-file": tokenFileState(host),
        "marker-b64": fileBase64(host, args.get("MARKER")),
        environment: environmentChecksum(host),
        file: describeUploadedFiles(host, args.get("MARKER")),
        "router-config-b64": fileBase64(host, KUBE_ROUTER_CNI_FILE),
        "router-gateway": host.bridgeAddresses,
        "router-route": host.routes,
        "cloud-init": [
            host.runsCloudInit ? "running" : undefined,
            host.hasCloudInitFailed ? "failed" : undefined,
            files.text("/run/cloud-init/status.json")?.includes("WARNING") ? "degraded" : undefined,
        ],
        "drop-in": pathsIn(files, "/etc/k0s/containerd.d").filter((path) => path.endsWith(".toml")),
        manifest: args.body.includes("emit manifest") ? listManifests(host, dataDir) : undefined,
        "public-address": [...cloudMetadata.matchAll(/"public-(?:ipv4|hostname)": "(.+)"/g)].map(([, name]) => name),
        "k0sctl-lock": K0SCTL_LOCK_FILES.map((path) => files.text(path)?.trim()),
        end: "",
    };
    // An earlier release has `ONLY_STATUS` instead.
    const scope = args.all["SCOPE"] ?? (args.all["ONLY_STATUS"] === "yes" ? "status" : "all");
    if (scope === "peer") omitHealth(facts);
    const isPrinted = (key: string) =>
        /^(format|machine-id|init|end)$/.test(key) || (SCOPE_KEYS[scope]?.test(key) ?? true);
    return Object.entries(facts)
        .filter(([key]) => isPrinted(key))
        .flatMap(([key, values]) =>
            [values].flat().flatMap((value) => (value === undefined ? [] : [`${key}\t${value}`])),
        );
};

/** Removes the facts for which the scope `peer` would have to start k0s. */
function omitHealth(facts: Facts): void {
    if (facts["binary-version"] !== undefined) facts["binary-version"] = "";
    const isResponding = facts["status-silent"] === undefined;
    if (!isResponding) facts["start-version"] = undefined;
    const unchecked = isResponding ? /^config-invalid/ : /^(config-invalid|binary-)/;
    facts["start-fault"] = [facts["start-fault"]].flat().filter((fault) => !unchecked.test(String(fault)));
}

function listManifests({ files }: SimHost, dataDir: string): string[] {
    const directory = `${dataDir}/manifests`;
    return files
        .list(directory)
        .flatMap((stack) => files.list(`${directory}/${stack}`).map((name) => `${stack}/${name}`))
        .filter((name) => name.endsWith(".yaml"));
}

function machineFacts(host: SimHost, dataDir: string): Facts {
    const { arch = "amd64", cpus, memoryMiB = 8192, diskFreeMiB = 100_000 } = host.options;
    const { cgroup = 2, selinux = "disabled", selinuxPackages, init = "systemd", clockSkew = 0 } = host.options;
    return {
        "machine-id": host.machineId,
        "boot-id": host.bootId,
        "host-name": host.hostName,
        address: host.addresses,
        "os-release-b64": fileBase64(host, "/etc/os-release"),
        arch: UNAME_MACHINES[arch],
        cpus,
        "memory-kib": memoryMiB * 1024,
        cgroup,
        "disk-free-kib": (host.volumes.get(dataDir) ?? diskFreeMiB) * 1024,
        clock: Math.floor(Date.now() / 1000) + host.world.clockSkew + clockSkew,
        selinux,
        "selinux-tool-missing": selinux === "disabled" || selinuxPackages ? undefined : "semanage",
        "selinux-policy": selinuxPackages === "tools" ? "missing" : undefined,
        init,
    };
}

function unitFacts({ units }: SimHost, role: "controller" | "worker"): Facts {
    const unit = units.get(`k0s${role}`);
    if (unit === undefined) return {};
    return {
        [`unit-${role}`]: `${yesOrNo(unit.enabled)} ${unit.active} ${unit.subState} ${unit.restarts}`,
        [`unit-${role}-command-b64`]: Buffer.from(unit.command).toString("base64"),
    };
}

/** Returns the facts from `k0s status`. */
function statusFacts({ units: { daemon } }: SimHost): Facts {
    if (!(daemon instanceof K0sDaemon) || !daemon.isStatusAvailable)
        return { "status-silent": "no socket /run/k0s/status.sock" };
    const { config } = daemon;
    return {
        "status-role": daemon instanceof ControllerDaemon ? "controller" : "worker",
        "status-workloads": String(config.enableWorker),
        "status-single-node": String(config.args.includes("--single=true")),
        "status-version": config.version,
        "status-data-dir": config.dataDir,
        "status-kubelet-root-dir": config.kubeletRootDir,
        "status-invocation-id": daemon.invocationId,
    };
}

function binaryFacts({ files, units }: SimHost, requestedPath: string): Facts {
    const servicePath = units.installed?.args[0] ?? "";
    const path = [requestedPath, servicePath].find((candidate) => files.isExecutable(candidate));
    if (path === undefined) return {};
    const isVersionInStatus = units.daemon?.isStatusAvailable === true && path === servicePath;
    return { "binary-path": path, "binary-version": isVersionInStatus ? undefined : (k0sVersionAt(files, path) ?? "") };
}

function dataDirFacts(host: SimHost, dataDir: string): Facts {
    const { files, units } = host;
    const hasDatabase = files.isFile(databasePath(dataDir));
    const configPath = units.installed?.flag("config") ?? "/etc/k0s/k0s.yaml";
    const hasKubeletConf = files.isFile(`${dataDir}/kubelet.conf`);
    const kubeletCluster = kubeconfigCluster(host, `${dataDir}/kubelet.conf`);
    // With node-local load balancing (NLLB), the kubelet uses a kubeconfig that points to the local balancer.
    const apiServer = (kubeconfigCluster(host, NLLB_KUBECONFIG) ?? kubeletCluster)?.["server"] ?? "";
    return {
        "ca-pki-b64": fileBase64(host, `${dataDir}/pki/ca.crt`),
        "ca-etcd-b64": fileBase64(host, `${dataDir}/pki/etcd/ca.crt`),
        "server-cert-b64": fileBase64(host, `${dataDir}/pki/server.crt`),
        "ca-kubelet-b64": kubeletCluster?.["certificate-authority-data"] ?? fileBase64(host, "/run/k0s/kubelet/ca.crt"),
        "data-dir": yesOrNo(files.isDirectory(dataDir)),
        pki: yesOrNo(files.isDirectory(`${dataDir}/pki`)),
        "etcd-member": yesOrNo(files.isDirectory(`${dataDir}/etcd/member`)),
        "etcd-database": yesOrNo(hasDatabase),
        "k0s-config-b64": hasDatabase ? undefined : fileBase64(host, configPath),
        "etcd-log-b64": fileBase64(host, etcdWalPath(dataDir)),
        "kubelet-conf": yesOrNo(hasKubeletConf),
        "api-server": hasKubeletConf ? apiServer : undefined,
        "data-entries-b64": listingBase64(host, dataDir),
    };
}

/** Returns undefined unless a drop-in loads the provider's environment file. The service need not be installed. */
function environmentChecksum({ files }: SimHost): string | undefined {
    const content = files.read(ENVIRONMENT_FILE);
    const isLoaded = ["k0scontroller", "k0sworker"].some((unit) =>
        (files.text(`/etc/systemd/system/${unit}.service.d/pulumi-mke.conf`) ?? "").includes(ENVIRONMENT_FILE),
    );
    return content !== undefined && isLoaded ? sha256Hex(content) : undefined;
}

/** The marker records each file as `<checksum> <size> <mtime>`. The checksum is reused if the size and mtime match. */
function describeUploadedFiles({ files }: SimHost, markerPath: string): FactValue[] {
    const marker = JSON.parse(files.text(markerPath) ?? "{}") as { files?: Record<string, string> };
    return Object.entries(marker.files ?? {}).map(([path, record]) => {
        const content = files.read(path);
        if (content === undefined) return undefined;
        const [recordedChecksum = "", recordedSize] = record.split(" ");
        const isUnmodified = record === `${recordedChecksum} ${files.sizeAndMtime(path)}`;
        const checksum = isUnmodified ? recordedChecksum : sha256Hex(content);
        const { mode, user, group } = files.owner(path);
        const access = `${mode.toString(8)} ${user} ${ARBITRARY_OWNER_ID} ${group} ${ARBITRARY_OWNER_ID}`;
        return `${Number(recordedSize) === content.length ? checksum : "changed"} ${access} ${path}`;
    });
}

function kubeconfigCluster({ files }: SimHost, path: string): Record<string, string> | undefined {
    const text = files.text(path);
    return text === undefined ? undefined : firstClusterIn(text);
}

const firstClusterIn = memoized((text: string) => {
    const kubeconfig = parse(text) as { clusters?: { cluster?: Record<string, string> }[] } | null;
    return kubeconfig?.clusters?.[0]?.cluster;
});

/** A join token file is blank if it has only comments and empty lines. */
function tokenFileState({ files, units }: SimHost): "absent" | "blank" | "token" {
    const paths = [units.installed?.flag("token-file") ?? "", "/etc/k0s/k0stoken"];
    const lines = paths.flatMap((path) => files.text(path)?.split("\n") ?? []);
    if (lines.length === 0) return "absent";
    return lines.every((line) => /^\s*(#.*)?$/.test(line)) ? "blank" : "token";
}

function fileBase64({ files }: SimHost, path: string): string | undefined {
    return files.read(path)?.toString("base64");
}

function listingBase64({ files }: SimHost, directory: string): string | undefined {
    return files.isDirectory(directory) ? Buffer.from(files.list(directory).join("\n")).toString("base64") : undefined;
}

function yesOrNo(isTrue: boolean): string {
    return isTrue ? "yes" : "no";
}
