/**
 * pulumi-mke reaches a cluster's Kubernetes API and etcd over SSH, through a running controller called the "helper".
 * For example, c1 can be the helper while w1 joins or c2 is removed.
 *
 * This module inspects a candidate for that role, after its host has been probed:
 * 1. `openController` reads the credentials from the host and creates the clients (an `OpenController`).
 * 2. `describeController` uses the clients to check that the controller works, and to identify its cluster.
 * shared-controller.ts caches both results, and combines them into a `ClusterConnection` for each operation.
 *
 * The "effective configuration" is the configuration that the running k0s uses: k0s.yaml with all defaults applied.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { recover } from "../basics/errors";
import { reportedElsewhere } from "../basics/best-effort";
import {
    type EtcdCredentials,
    type EtcdOptions,
    loadEtcd,
    openEtcd,
    readEtcdCredentials,
} from "../adapters/etcd/client";
import type { Etcd } from "../adapters/etcd";
import type { Host, HostView } from "../adapters/host";
import { CONFIG_PATH } from "../adapters/k0s/paths";
import type { Kube } from "../adapters/kube";
import { loadKubeLibrary } from "../adapters/kube/apis";
import { type KubeOptions, openKube } from "../adapters/kube/client";
import { type AdminConf, type KubeCredentials, readKubeCredentials } from "../adapters/kube/credentials";
import { resolveLocalApiServer, RUNTIME_CONFIG } from "../adapters/kube/local-api-server";
import type { Deadline } from "../basics/deadline";
import { type HostFacts, registeredNodeName } from "../model/host";
import type { HelperFacts } from "../model/cluster";
import type { EtcdReading } from "../model/membership/etcd-reading";
import { caFingerprint } from "../adapters/host/probe";
import { readConfig, readYaml, type RuntimeConfig } from "./config-files";
import { serviceCommandOf } from "./helper-binary";
import { requireK0sManagedEtcd } from "./storage";
import { NoLeader, UnusableHelper } from "./unusable-helper";
import { keepsMachineId } from "../model/membership/machine-id";

/** Milliseconds to wait for etcd's error after the API server has failed, because etcd's error is more specific. */
const ETCD_ERROR_WAIT = 1000;

/** One operation's connection to a cluster. The clients are shared with other operations that use the same helper. */
export interface ClusterConnection {
    readonly helperController: Host;
    readonly helperControllerFacts: HelperFacts;
    /** The helper's own API server. */
    readonly kube: Kube;
    /** The helper's own etcd. */
    readonly etcd: Etcd;
    /**
     * The helper's parsed k0s.yaml, with the effective addresses and ports filled in. If that file has been deleted or
     * its path is unknown, this is the effective configuration.
     */
    readonly config: unknown;
    /**
     * The path of the helper's k0s.yaml, if that file has since been deleted. `config` is then the effective
     * configuration.
     */
    readonly missingConfigPath?: string;
    /** The port of the helper's API server, which is assumed for all controllers. */
    readonly apiPort: number;
    /**
     * A client for another API server, tunnelled through the helper and using its certificate. It is cached, and closed
     * with the helper's clients.
     */
    kubeAt(address: string, timeout: number): Kube;
    /**
     * A client for another controller's etcd, through that controller's SSH connection. It uses the helper's
     * certificate, because all members share a CA. `timeout`: milliseconds per call. The caller must close it.
     */
    etcdAt(host: HostView, timeout: number): Promise<Etcd>;
    /** The helper's `k0sPath` as of now. Call it just before each use of the binary. */
    locateBinary(deadline: Deadline): Promise<string>;
    /** Receives the result of each `readCluster` and `readMembers`. */
    readonly onRead?: (reading: EtcdReading) => void;
    /** Call after a failure. Read-only operations reuse a recent inspection of the helper; this forces a new one. */
    invalidateCache(): void;
    /** Releases the helper's shared clients, which close soon after their last user has released them. */
    close(): void;
}

/** How a controller's API and etcd are reached; replaced in tests. */
export interface ControllerClientFactory {
    kube(via: HostView, credentials: KubeCredentials, options: KubeOptions): Kube;
    etcdCredentials(host: HostView, dataDir: string, deadline: Deadline): Promise<EtcdCredentials>;
    etcd(host: HostView, credentials: EtcdCredentials, options: EtcdOptions): Promise<Etcd>;
    /** Preloads the client libraries, which takes about 0.1 s. */
    load?(): Promise<unknown>;
}

const realClients: ControllerClientFactory = {
    kube: openKube,
    etcdCredentials: readEtcdCredentials,
    etcd: openEtcd,
    load: () => Promise.all([loadEtcd(), loadKubeLibrary()]),
};

/** A controller's API and etcd clients, shared by all operations that use it as their helper. */
export interface OpenController extends Omit<
    ClusterConnection,
    keyof ControllerDescription | "locateBinary" | "invalidateCache" | "close"
> {
    readonly caFingerprint: string;
    /**
     * True if k0s has not restarted since the clients were created, so that their credentials and ports are still
     * valid.
     */
    isStillValid(facts: HostFacts): boolean;
    close(): void;
    readonly runtimeConfig: RuntimeConfig | undefined;
}

/** The configuration and credentials that are read from a controller's files. */
export interface ControllerFiles {
    readonly dataDir: string;
    readonly credentials: AdminConf;
    readonly runtimeConfig: RuntimeConfig | undefined;
    readonly pendingEtcdCredentials: Promise<EtcdCredentials>;
    /** The k0s.yaml at the default path. It applies only if k0s was started with that file. */
    readonly defaultPathConfig: Promise<unknown>;
}

async function readControllerFiles(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
    clients: ControllerClientFactory,
): Promise<ControllerFiles> {
    const pendingEtcdCredentials = clients.etcdCredentials(host, dataDir, deadline);
    const defaultPathConfig = readYaml(host, CONFIG_PATH, deadline);
    // Prevent unhandled rejections. `pendingEtcdCredentials` is never awaited if the storage type is unsupported, and
    // `defaultPathConfig` is never awaited if k0s uses a different configuration file.
    for (const promise of [pendingEtcdCredentials, defaultPathConfig]) void reportedElsewhere(promise);
    const [credentials, runtimeConfig] = await Promise.all([
        readKubeCredentials(host, dataDir, deadline),
        readYaml(host, RUNTIME_CONFIG, deadline) as Promise<RuntimeConfig | undefined>,
    ]);
    return { dataDir, credentials, runtimeConfig, pendingEtcdCredentials, defaultPathConfig };
}

/**
 * Reads the controller's files and loads the client libraries while the host is being probed, which saves a round trip.
 * Returns undefined on any failure, because the host may not be a controller.
 */
export async function prefetchControllerFiles(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
    clients: ControllerClientFactory = realClients,
): Promise<ControllerFiles | undefined> {
    try {
        const files = await readControllerFiles(host, dataDir, deadline, clients);
        await files.pendingEtcdCredentials;
        await clients.load?.();
        return files;
    } catch {
        return undefined;
    }
}

/**
 * Creates the clients for a probed controller, without sending a request. Reads the credentials unless `prefetched` has
 * them. Throws `UnusableHelper` if the host is not a running controller.
 */
export async function openController(
    host: HostView,
    facts: HostFacts,
    prefetched: ControllerFiles | undefined,
    deadline: Deadline,
    clients: ControllerClientFactory = realClients,
): Promise<OpenController> {
    const { dataDir, invocationId } = requireControllerStatus(facts);
    const files =
        prefetched?.dataDir === dataDir ? prefetched : await readControllerFiles(host, dataDir, deadline, clients);
    const { credentials, runtimeConfig, pendingEtcdCredentials } = files;
    requireK0sManagedEtcd(host.address, facts.status, runtimeConfig?.spec?.nodeConfig);
    const etcdCredentials = await pendingEtcdCredentials;
    const localServer = resolveLocalApiServer(runtimeConfig?.spec?.nodeConfig, credentials.server);
    const clientsByAddress = new Map<string, Kube>();
    const openKubeClient = (address: string, options: Omit<KubeOptions, "server">): Kube =>
        clients.kube(host, credentials, {
            server: { host: address, port: localServer.port },
            ...options,
        });
    const etcd = await clients.etcd(host, etcdCredentials, { waitsForRecovery: true });
    const kube = openKubeClient(localServer.host, { waitsForRecovery: true });
    return {
        // Each command on the helper first verifies the machine ID. Commands do not verify pulumi-mke's ownership file
        // on the host, because a concurrent operation on the helper may rewrite that file.
        helperController: host.bindToMachine({ machineId: facts.machineId }),
        kube,
        etcd,
        runtimeConfig,
        apiPort: localServer.port,
        caFingerprint: caFingerprint(credentials.ca),
        kubeAt(address, timeout) {
            const key = `${address} ${timeout}`;
            return clientsByAddress.getOrInsertComputed(key, () => openKubeClient(address, { timeout }));
        },
        etcdAt: (otherHost, timeout) => clients.etcd(otherHost, etcdCredentials, { timeout }),
        isStillValid: ({ machineId, status }) =>
            keepsMachineId(facts.machineId, machineId) &&
            status.state === "responding" &&
            status.dataDir === dataDir &&
            // The invocation ID changes whenever the service starts. Without an ID, a restart cannot be ruled out.
            invocationId !== "" &&
            status.invocationId === invocationId,
        close() {
            for (const client of [kube, etcd, ...clientsByAddress.values()]) client.close();
        },
    };
}

/** A controller's current report of itself and its cluster. */
export type ControllerDescription = Pick<ClusterConnection, "helperControllerFacts" | "config" | "missingConfigPath">;

/**
 * Reads the controller's identity and configuration. By default, throws `UnusableHelper` unless it is a voter and etcd
 * has a leader. Errors of its API server and etcd are passed on. `prefetched` must come from the current inspection,
 * because k0s.yaml may have changed since an earlier inspection.
 */
export async function describeController(
    controller: OpenController,
    facts: HostFacts,
    prefetched: ControllerFiles | undefined,
    deadline: Deadline,
    readIdentity: typeof readControllerIdentity = readControllerIdentity,
): Promise<ControllerDescription> {
    const { helperController, runtimeConfig } = controller;
    const { dataDir, version } = requireControllerStatus(facts);
    const service = serviceCommandOf(facts, version);
    const readConfigFile = (path: string): Promise<unknown> => {
        if (prefetched !== undefined && path === CONFIG_PATH) return prefetched.defaultPathConfig;
        return readYaml(helperController, path, deadline);
    };
    const [startupConfig, identity] = await Promise.all([
        readConfig(runtimeConfig, service.args ?? [], readConfigFile),
        readIdentity(controller),
    ]);
    const helperControllerFacts: HelperFacts = {
        address: helperController.address,
        addresses: facts.addresses,
        machineId: facts.machineId,
        arch: facts.arch,
        nodeName: registeredNodeName(facts),
        caFingerprint: controller.caFingerprint,
        ...identity,
        k0sVersion: version,
        dataDir,
        ...service,
        ...(facts.dropIns && { dropIns: facts.dropIns }),
        ...(facts.marker && { owner: facts.marker.owner }),
    };
    return { helperControllerFacts, ...startupConfig };
}

/** Identifies a controller's cluster and its etcd member. */
export type ControllerIdentity = Pick<HelperFacts, "clusterId" | "memberId" | "etcdClusterId">;

/** Returns k0s's status if k0s responds and is a controller. Otherwise throws the reason. */
function requireControllerStatus({
    status,
    units,
    data,
}: HostFacts): Extract<HostFacts["status"], { readonly state: "responding" }> {
    if (status.state === "responding") {
        if (status.role === "controller") return status;
        const reason = "it is a worker";
        throw new UnusableHelper(reason, units.controller === undefined ? "not-installed" : undefined);
    }
    if (units.controller === undefined) throw new UnusableHelper("no controller is installed on it", "not-installed");
    const reason = `its k0s does not respond (unit ${units.controller.activeState}): ${status.reason}`;
    // The database may also be in a custom directory. `etcdDirectories` is undefined if k0s.yaml cannot be read.
    const mayHaveData = data.etcdDatabase || data.etcdDirectories?.length !== 0;
    throw new UnusableHelper(reason, mayHaveData ? "k0s-unresponsive" : "never-joined");
}

export async function readControllerIdentity({
    kube,
    etcd,
}: Pick<OpenController, "kube" | "etcd">): Promise<ControllerIdentity> {
    // Listing the members is a linearizable read, so success also proves quorum. A learner cannot serve that read. The
    // status is therefore awaited first, so that a learner is reported as a learner.
    const pendingMembers = etcd.members();
    void reportedElsewhere(pendingMembers);
    const pendingStatus = requireVoterStatus(etcd);
    const pendingClusterId = kube.clusterId().catch(async (error: unknown) => {
        await Promise.race([pendingStatus, sleep(ETCD_ERROR_WAIT, undefined, { ref: false })]);
        throw error;
    });
    const [clusterId, status] = await Promise.all([pendingClusterId, pendingStatus]);
    const { members, clusterId: etcdClusterId } = await pendingMembers;
    if (!members.some(({ id }) => id === status.memberId))
        throw new UnusableHelper("its etcd is not in its own member list");
    return { clusterId, memberId: status.memberId, etcdClusterId };
}

async function requireVoterStatus(etcd: Etcd): ReturnType<Etcd["status"]> {
    const status = await etcd.status();
    if (status.learner) throw new UnusableHelper("its etcd member is still a learner");
    if (status.leaderId !== undefined) return status;
    const { members } = await recover(etcd.members({ linearizable: false }), "any", () => ({ members: [] }));
    const voters = members.filter(({ learner }) => !learner);
    throw new NoLeader(voters.flatMap(({ peerUrls }) => peerUrls.slice(0, 1)));
}
