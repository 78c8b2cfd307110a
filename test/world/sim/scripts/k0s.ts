/** Simulates the provider's scripts for join tokens, backups, resets and pod network cleanup. */
import { posix } from "node:path";
import { JOIN_GUARD_PATH } from "../../../../provider/adapters/k0s/join-guard";
import { ControllerDaemon } from "../k0s/controller";
import { joinEndpoint } from "../k0s/node-config";
import type { TokenRole } from "../k0s/token";
import { sha256Hex } from "../model/checksum";
import { EtcdError, GRPC } from "../model/etcd";
import type { SimHost } from "../model/host";
import { k0sVersionAt, pathsIn, requireK0sBinary } from "./files";
import { type ScriptArguments, ScriptFailure, type ScriptHandlers } from "./handler";
import { kubeletRootDirOf, preserveFiles } from "./preserve";
import { listOldBundles, createArchive } from "./restore";
import { K0S_USERS } from "./service";

/** Every `k0s reset` prints this line on stderr. */
const REBOOT_ADVICE = 'level=warning msg="To ensure a full reset, a node reboot is recommended."';
const CNI_FILES = ["10-kuberouter.conflist", "10-calico.conflist", "calico-kubeconfig"];

export const K0S_SCRIPTS = {
    async "token-create"(host, args) {
        const { cluster, config } = await requireHealthyController(host, args);
        if (cluster === undefined) throw new ScriptFailure("Error: failed to get k0s status");
        const role = args.get("ROLE") as TokenRole;
        return [cluster.createToken(role, joinEndpoint(config, role), Number(args.get("EXPIRY")))];
    },

    async "token-invalidate"(host, args) {
        const { cluster } = await requireHealthyController(host, args);
        cluster?.invalidateToken(args.get("ID"));
        return [`token ${args.get("ID")} deleted successfully`];
    },

    /** Keeps the newest `KEEP` archives and the archive `SPARE`. With a `KEEP` of 0, the archive is only for download. */
    async backup(host, args) {
        // etcd serves a snapshot without quorum.
        const daemon = await requireHealthyController(host, args, { needsQuorum: false });
        const content = createArchive(daemon, args);
        const { files } = host;
        const directory = args.get("DIRECTORY");
        const keep = Number(args.get("KEEP"));
        const timestamp = new Date().toISOString().replace(/\.\d+|[-:]/g, "");
        const archive =
            keep === 0 ? `${directory}/.outgoing-1` : `${directory}/${timestamp}-${args.get("NAME")}.tar.gz`;
        files.write(archive, content, 0o600);
        const older = pathsIn(files, directory).filter(
            (path) => path !== archive && /-(add|remove)\.tar\.gz$/.test(path),
        );
        const expired = keep === 0 ? [] : older.reverse().slice(keep - 1);
        for (const path of expired) if (path !== args.get("SPARE")) files.remove(path);
        const missing = args.lines("FILES").filter((path) => !files.isFile(path));
        const summary = [`archive ${archive}`, `size ${content.length}`, `sha256 ${sha256Hex(content)}`];
        for (const bundle of args.get("BUNDLES") === "copy" ? listOldBundles(daemon, args) : []) {
            const path = `${directory}/bundles/${bundle.sha256}.tar`;
            files.write(path, bundle.content, 0o600);
            summary.push(`bundle ${bundle.sha256} ${bundle.content.length} ${path}`);
        }
        return [...missing.map((path) => `without ${path}`), ...summary];
    },

    /** Prints the report of preserved files, a line with the exit code of `k0s reset`, and the output of that command. */
    reset(host, args) {
        if (host.units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
        const report = preserveFiles(host, args);
        const k0sPath = args.get("K0S");
        if (k0sVersionAt(host.files, k0sPath) === undefined) return `${report}127\nsh: ${k0sPath}: not found`;
        resetHost(host, args.get("DATA_DIR"), kubeletRootDirOf(args));
        return `${report}0\n${REBOOT_ADVICE}`;
    },

    /** Resets the host without `k0s reset`, and also removes the configuration and logs that a reset leaves behind. */
    "clean-up"(host, args) {
        if (host.units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
        const { files } = host;
        const report = preserveFiles(host, args);
        resetHost(host, args.get("DATA_DIR"), kubeletRootDirOf(args));
        for (const path of ["/etc/k0s/k0s.yaml", "/etc/k0s/k0stoken", "/etc/k0s/containerd.toml", JOIN_GUARD_PATH])
            files.remove(path);
        for (const path of ["/var/log/containers", "/var/log/pods", "/var/lib/kubelet/device-plugins"])
            files.removeTree(path);
        for (const path of [posix.dirname(JOIN_GUARD_PATH), "/etc/k0s/containerd.d", "/etc/k0s", "/var/lib/kubelet"])
            files.rmdirIfEmpty(path);
        if (args.get("K0S") !== "") files.remove(args.get("K0S"));
        return report;
    },

    "stop-pods"(host): undefined {
        if (host.units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
        for (const cluster of host.world.clusters) cluster.apps.stopContainersOn(host);
    },

    "release-pod-addresses"(host, args): undefined {
        host.bridgeAddresses = host.bridgeAddresses.filter((gateway) => !args.lines("GATEWAYS").includes(gateway));
    },

    "delete-pod-routes"(host, args): undefined {
        host.routes = host.routes.filter((cidr) => !args.lines("CIDRS").includes(cidr));
    },
} satisfies ScriptHandlers;

/** Removes everything that `k0s reset` removes. A mount point is emptied but remains. */
export function resetHost(host: SimHost, dataDir: string, kubeletRootDir: string): void {
    const { files } = host;
    for (const directory of [kubeletRootDir, dataDir]) {
        if (host.mounts.includes(directory)) files.removeContent(directory);
        else files.removeTree(directory);
    }
    host.kubeletName = undefined;
    host.bridgeAddresses = [];
    files.removeTree("/run/k0s");
    host.units.remove("k0scontroller");
    host.units.remove("k0sworker");
    for (const name of CNI_FILES) files.remove(`/etc/cni/net.d/${name}`);
    for (const user of K0S_USERS) host.users.delete(user);
    host.recordEvent("reset");
}

/** Fails as the `k0s` command does unless the host runs a controller whose etcd member can commit a write. */
async function requireHealthyController(
    host: SimHost,
    args: ScriptArguments,
    { needsQuorum } = { needsQuorum: true },
): Promise<ControllerDaemon> {
    requireK0sBinary(host.files, args.get("K0S"));
    const { daemon } = host.units;
    if (!(daemon instanceof ControllerDaemon) || !daemon.isStatusAvailable || daemon.member === undefined) {
        throw new ScriptFailure(
            'Error: failed to get k0s status: status: can\'t get "status" via "/run/k0s/status.sock": no such file or directory',
        );
    }
    try {
        if (!daemon.alive) throw new EtcdError(GRPC.unavailable, "request timed out");
        if (needsQuorum) await daemon.cluster?.etcd.waitForCommit(daemon.member.id);
    } catch (error) {
        throw error instanceof EtcdError ? new ScriptFailure(`Error: ${error.message}`) : error;
    }
    return daemon;
}
