/** Installs and starts k0s on simulated hosts without the provider, to set up tests. */
import type { SimCluster } from "./k0s/cluster";
import { ControllerDaemon } from "./k0s/controller";
import { nodeConfigOf, joinEndpoint } from "./k0s/node-config";
import { writeEtcdData } from "./k0s/pki-files";
import type { SimHost } from "./model/host";
import { installK0sBinary, K0S_PATH } from "./model/k0s-binary";
import type { Unit } from "./model/units";

export type SimRole = "controller+worker" | "controller" | "worker";

/** The default k0s version of simulated clusters. */
export const K0S_VERSION = "v1.36.3+k0s.2";
const CONFIG_PATH = "/etc/k0s/k0s.yaml";
const TOKEN_PATH = "/etc/k0s/k0stoken";
const TOKEN_SECONDS = 1800;

/** A controller's k0s.yaml, as an object or as text. */
export type K0sConfig = Readonly<Record<string, unknown>> | string;

/**
 * Starts k0s on the host as an established member of `existing`, or of a new cluster, and returns the cluster. `flags`
 * are additional flags for `k0s install`. `configPath` is the path of k0s.yaml, or "none" for no file.
 */
export function startEstablishedNode(
    host: SimHost,
    role: SimRole,
    existing: SimCluster | undefined,
    config: K0sConfig,
    flags: readonly string[] = [],
    configPath = CONFIG_PATH,
): SimCluster {
    const unit = install(host, role, config, { hasToken: existing !== undefined, flags, configPath });
    return unit.spawnDaemon().startEstablished(existing);
}

/** Joins a host as an administrator would: creates a token on the controller, writes the configuration, installs k0s and starts it. */
export function startJoin(host: SimHost, role: SimRole, controller: SimHost, config: K0sConfig): void {
    const { daemon } = controller.units;
    if (!(daemon instanceof ControllerDaemon) || daemon.cluster === undefined) {
        throw new Error(`${controller.name} is not a running controller`);
    }
    const tokenRole = role === "worker" ? "worker" : "controller";
    const server = joinEndpoint(daemon.config, tokenRole);
    const unit = install(host, role, config, { hasToken: true });
    host.files.write(TOKEN_PATH, daemon.cluster.createToken(tokenRole, server, TOKEN_SECONDS), 0o600);
    unit.start();
}

/** Simulates a restore from a backup: stops k0s on all controllers, replaces the etcd data, and starts k0s again. */
export function restoreBackup(cluster: SimCluster): void {
    const units = [...cluster.daemons].map(({ unit }) => unit);
    units.forEach((unit) => unit.stop());
    cluster.etcd.restore();
    for (const unit of units) {
        const { dataDir, peerAddress } = nodeConfigOf(unit);
        const member = cluster.etcd.members.find((candidate) => candidate.peerAddress === peerAddress);
        const data = { clusterId: cluster.id, memberId: (member?.id ?? 0n).toString(16) };
        writeEtcdData(unit.host, dataDir, data, cluster.etcd.id);
        unit.start();
    }
}

/** Writes the binary, k0s.yaml and the systemd unit, as an administrator's `k0s install` does. */
function install(
    host: SimHost,
    role: SimRole,
    config: K0sConfig,
    options: { hasToken: boolean; flags?: readonly string[]; configPath?: string },
): Unit {
    const { hasToken, flags = [], configPath = CONFIG_PATH } = options;
    if (!host.files.isFile(K0S_PATH)) installK0sBinary(host.files, K0S_VERSION);
    const args = [K0S_PATH, role === "worker" ? "worker" : "controller"];
    if (role !== "worker" && configPath !== "none") {
        host.files.write(configPath, typeof config === "string" ? config : JSON.stringify(config), 0o600);
        args.push(`--config=${configPath}`);
    }
    if (hasToken) args.push(`--token-file=${TOKEN_PATH}`);
    if (role === "controller+worker") args.push("--enable-worker=true");
    return host.units.install(role === "worker" ? "k0sworker" : "k0scontroller", [...args, ...flags]);
}
