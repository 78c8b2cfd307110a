/** Simulates the provider's scripts for join tokens, backups, resets and pod network cleanup. */
import { posix } from "node:path";
import { JOIN_GUARD_PATH } from "../../../../provider/adapters/k0s/join-guard";
import { ControllerDaemon } from "../k0s/controller";
import { tokenServer } from "../k0s/node-config";
import type { TokenRole } from "../k0s/token";
import { sha256Hex } from "../model/checksum";
import { EtcdError } from "../model/etcd";
import type { SimHost } from "../model/host";
import { preserveFiles } from "./preserve";
import { createArchive } from "./restore";
import { type ScriptHandler, ScriptFailure } from "./handler";
import { K0S_USERS, requireK0sBinary } from "./service";

const UNIT_NAMES = ["k0scontroller", "k0sworker"] as const;
/** Every `k0s reset` prints this line on stderr. */
const REBOOT_ADVICE = 'level=warning msg="To ensure a full reset, a node reboot is recommended."';
const CNI_FILES = ["10-kuberouter.conflist", "10-calico.conflist", "calico-kubeconfig"];

export const tokenCreate: ScriptHandler = async (host, values) => {
    requireK0sBinary(host, values.get("K0S"));
    const daemon = await requireHealthyController(host);
    const { cluster, config } = daemon;
    if (cluster === undefined) throw new ScriptFailure("Error: failed to get k0s status");
    const role = values.get("ROLE") as TokenRole;
    return `${cluster.createToken(role, tokenServer(config, role), Number(values.get("EXPIRY")))}\n`;
};

export const tokenInvalidate: ScriptHandler = async (host, values) => {
    requireK0sBinary(host, values.get("K0S"));
    const { cluster } = await requireHealthyController(host);
    cluster?.invalidateToken(values.get("ID"));
    return `token ${values.get("ID")} deleted successfully\n`;
};

/** Keeps the newest `KEEP` archives and the archive `SPARE`. With a `KEEP` of 0, the archive is only for download. */
export const backup: ScriptHandler = async (host, values) => {
    requireK0sBinary(host, values.get("K0S"));
    const daemon = await requireHealthyController(host);
    const directory = values.get("DIRECTORY");
    const keep = Number(values.get("KEEP"));
    const content = createArchive(daemon, values);
    const time = new Date().toISOString().replace(/\.\d+/, "").replace(/[-:]/g, "");
    const name = keep === 0 ? ".outgoing-1" : `${time}-${values.get("NAME")}.tar.gz`;
    host.files.write(`${directory}/${name}`, content, 0o600);
    const older = host.files.list(directory).filter((file) => file !== name && /-(add|remove)\.tar\.gz$/.test(file));
    const expired =
        keep === 0
            ? []
            : older
                  .reverse()
                  .slice(keep - 1)
                  .map((old) => `${directory}/${old}`);
    for (const path of expired) if (path !== values.get("SPARE")) host.files.remove(path);
    const missing = values.lines("FILES").filter((path) => !host.files.isFile(path));
    return [
        ...missing.map((path) => `without ${path}\n`),
        `archive ${directory}/${name}\nsize ${content.length}\nsha256 ${sha256Hex(content)}\n`,
    ].join("");
};

/** Prints the report of preserved files, a line with the exit code of `k0s reset`, and the output of that command. */
export const reset: ScriptHandler = (host, values) => {
    if (host.units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
    const report = preserveFiles(host, values);
    try {
        requireK0sBinary(host, values.get("K0S"));
    } catch (error) {
        if (error instanceof ScriptFailure) return `${report}${error.exitCode}\n${error.message}`;
        throw error;
    }
    resetHost(host, values.get("DATA_DIR"), values.get("KUBELET_ROOT_DIR") || `${values.get("DATA_DIR")}/kubelet`);
    return `${report}0\n${REBOOT_ADVICE}`;
};

/** Resets the host without `k0s reset`, and also removes the configuration and logs that a reset leaves behind. */
export const cleanUp: ScriptHandler = (host, values) => {
    if (host.units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
    const { files } = host;
    const report = preserveFiles(host, values);
    resetHost(host, values.get("DATA_DIR"), values.get("KUBELET_ROOT_DIR") || `${values.get("DATA_DIR")}/kubelet`);
    for (const path of ["/etc/k0s/k0s.yaml", "/etc/k0s/k0stoken", "/etc/k0s/containerd.toml"]) files.remove(path);
    files.remove(JOIN_GUARD_PATH);
    files.rmdirIfEmpty(posix.dirname(JOIN_GUARD_PATH));
    files.rmdirIfEmpty("/etc/k0s/containerd.d");
    files.rmdirIfEmpty("/etc/k0s");
    for (const path of ["/var/log/containers", "/var/log/pods", "/var/lib/kubelet/device-plugins"])
        files.removeTree(path);
    files.rmdirIfEmpty("/var/lib/kubelet");
    if (values.get("K0S") !== "") files.remove(values.get("K0S"));
    return report;
};

export const releasePodAddresses: ScriptHandler = (host, values) => {
    host.gateways = host.gateways.filter((gateway) => !values.lines("GATEWAYS").includes(gateway));
    return "";
};

export const deletePodRoutes: ScriptHandler = (host, values) => {
    host.routes = host.routes.filter((cidr) => !values.lines("CIDRS").includes(cidr));
    return "";
};

/** Removes everything that `k0s reset` removes. A mount point is emptied but remains. */
export function resetHost(host: SimHost, dataDir: string, kubeletRootDir: string): void {
    for (const directory of [kubeletRootDir, dataDir]) removeDirectory(host, directory);
    removeRuntimeState(host);
}

function removeDirectory({ files, mounts }: SimHost, directory: string): void {
    if (mounts.includes(directory)) files.removeContent(directory);
    else files.removeTree(directory);
}

function removeRuntimeState(host: SimHost): void {
    const { files } = host;
    host.kubeletName = undefined;
    host.gateways = [];
    files.removeTree("/run/k0s");
    for (const name of UNIT_NAMES) host.units.remove(name);
    for (const name of CNI_FILES) files.remove(`/etc/cni/net.d/${name}`);
    for (const user of K0S_USERS) host.users.delete(user);
    host.recordEvent("reset");
}

async function requireHealthyController(host: SimHost): Promise<ControllerDaemon> {
    const { daemon } = host.units;
    if (!(daemon instanceof ControllerDaemon) || !daemon.isStatusAvailable || daemon.member === undefined) {
        throw new ScriptFailure(
            'Error: failed to get k0s status: status: can\'t get "status" via "/run/k0s/status.sock": no such file or directory',
        );
    }
    try {
        if (!daemon.alive) throw new EtcdError(14, "request timed out");
        await daemon.cluster?.etcd.waitForCommit(daemon.member.id);
    } catch (error) {
        if (error instanceof EtcdError) throw new ScriptFailure(`Error: ${error.message}`);
        throw error;
    }
    return daemon;
}
