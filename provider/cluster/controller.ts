import { setTimeout as sleep } from "node:timers/promises";
import {
    type EtcdCredentials,
    type EtcdOptions,
    loadEtcd,
    openEtcd,
    readEtcdCredentials,
} from "../adapters/etcd/client";
import type { Etcd } from "../adapters/etcd";
import type { Host, HostView } from "../adapters/host";
import { handOnConfig } from "../adapters/k0s/config";
import { CONFIG_PATH } from "../adapters/k0s/paths";
import { parseK0sYaml } from "../adapters/k0s/yaml";
import type { Kube } from "../adapters/kube";
import { loadKube } from "../adapters/kube/apis";
import { type KubeOptions, openKube } from "../adapters/kube/client";
import { type AdminConf, type KubeCredentials, readKubeCredentials } from "../adapters/kube/credentials";
import { ownServer, RUNTIME_CONFIG } from "../adapters/kube/own-server";
import type { Deadline } from "../basics/deadline";
import { registeredName } from "../model/host";
import type { HelperFacts } from "../model/cluster";
import type { HostFacts } from "../model/host";
import { caFingerprint } from "../adapters/host/probe";
import { requireOwnEtcd } from "./storage";

const CONFIG_FLAG = /^(--config|-c)(=|$)/;
/** Milliseconds that etcd has to explain a failure of the API server. */
const ETCD_EXPLAINS_WITHIN = 1000;

/** A cluster, seen through one of its controllers. */
export interface ClusterConnection {
    readonly helper: Host;
    readonly helperFacts: HelperFacts;
    /** The helper's own API server. */
    readonly kube: Kube;
    /** The helper's own etcd. */
    readonly etcd: Etcd;
    /**
     * The helper's k0s.yaml as its administrator wrote it, with addresses and ports that are in force filled in; the
     * configuration in force where there is no such file to be read. Parsed.
     */
    readonly config: unknown;
    /** Path of the k0s.yaml that the helper was started with, where that file is gone: `config` is then what is in force. */
    readonly lostConfig?: string;
    /** Port of the API servers of this cluster, as the helper's listens. */
    readonly apiPort: number;
    /** The API server at another address, asked from the helper with its certificate. It is kept, and ends with the way itself. */
    kubeAt(address: string, timeout: number): Kube;
    /**
     * Another controller's etcd, through that one's own SSH connection, with the helper's certificate: in one cluster all have the
     * same CA. `timeout`: milliseconds for one call. Close it after use.
     */
    etcdAt(host: HostView, timeout: number): Promise<Etcd>;
    /** Something failed through it: whoever only looks does not take it for good any longer without asking. */
    doubt(): void;
    /** Others may work through the same controller: its clients end soon after the last of them. */
    close(): void;
}

/** How a controller's API and etcd are reached; replaced in tests. */
export interface ControllerClients {
    kube(via: HostView, credentials: KubeCredentials, options: KubeOptions): Kube;
    etcdCredentials(host: HostView, dataDir: string, deadline: Deadline): Promise<EtcdCredentials>;
    etcd(host: HostView, credentials: EtcdCredentials, options: EtcdOptions): Promise<Etcd>;
    /** Loads the code that they need, which takes a tenth of a second. */
    load?(): Promise<unknown>;
}

const realClients: ControllerClients = {
    kube: openKube,
    etcdCredentials: readEtcdCredentials,
    etcd: openEtcd,
    load: () => Promise.all([loadEtcd(), loadKube()]),
};

/** Why a host cannot be the helper, in words. */
export class Unusable extends Error {}

/** It serves, and not the cluster that is asked for. */
export class OtherCluster extends Unusable {}

/** It serves the pinned cluster ID with another CA than the pinned one. */
export class OtherCa extends OtherCluster {}

/** There is no cluster on it, or it is the target: not a sign that a cluster is out of reach. */
export class NoCluster extends Unusable {}

/** Its join ended before etcd had any data there: whatever its cluster is, it is no part of it yet. */
export class NeverJoined extends Unusable {}

/** Its k0s has data of a cluster, and does not answer. */
export class Silent extends Unusable {}

/** Its etcd responds, and has no leader. */
export class NoLeader extends Unusable {
    /** `peerUrls`: one for each voter that this member knows. */
    constructor(readonly peerUrls: readonly string[]) {
        super("its etcd has no leader");
    }
}

/** A host without a controller's service, such as one that is to become a controller. */
export class NotInstalled extends NoCluster {}

export interface RuntimeConfig {
    readonly spec?: {
        readonly nodeConfig?: unknown;
        readonly k0sVars?: { readonly StartupConfigPath?: string };
    };
}

/** The clients of a controller's servers, made once for all that work through it. */
export interface OpenController {
    readonly helper: Host;
    readonly kube: Kube;
    readonly etcd: Etcd;
    readonly apiPort: number;
    readonly caFingerprint: string;
    kubeAt(address: string, timeout: number): Kube;
    etcdAt(host: HostView, timeout: number): Promise<Etcd>;
    /** k0s has not been started anew since, so that its credentials and ports are those that were read. */
    fits(facts: HostFacts): boolean;
    close(): void;
    readonly runtime: RuntimeConfig | undefined;
}

/** What a controller's files say of its servers, and the keys to them. */
export interface Material {
    readonly dataDir: string;
    readonly credentials: AdminConf;
    readonly runtime: RuntimeConfig | undefined;
    readonly forEtcd: Promise<EtcdCredentials>;
    /** Its k0s.yaml, if it was started with the usual one. */
    readonly usualConfig: Promise<unknown>;
}

async function readMaterial(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
    clients: ControllerClients,
): Promise<Material> {
    const forEtcd = clients.etcdCredentials(host, dataDir, deadline);
    const usualConfig = readYaml(host, CONFIG_PATH, deadline);
    // Where k0s does not run etcd itself, that is the error; and its configuration may be another one.
    for (const one of [forEtcd, usualConfig]) one.catch(() => undefined);
    const [credentials, runtime] = await Promise.all([
        readKubeCredentials(host, dataDir, deadline),
        readYaml(host, RUNTIME_CONFIG, deadline) as Promise<RuntimeConfig | undefined>,
    ]);
    return { dataDir, credentials, runtime, forEtcd, usualConfig };
}

/**
 * The same while the host is looked at, which saves a round trip, and the time that its clients take to load. undefined: not all of it
 * is there, which may mean nothing yet.
 */
export async function readAhead(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
    clients: ControllerClients = realClients,
): Promise<Material | undefined> {
    try {
        const material = await readMaterial(host, dataDir, deadline, clients);
        await material.forEtcd;
        await clients.load?.();
        return material;
    } catch {
        return undefined;
    }
}

/**
 * Reads a probed controller's credentials, where `early` does not have them, and makes the clients; nothing is asked of its servers
 * yet. Fails with `Unusable` where it is no controller that runs.
 */
export async function openController(
    host: HostView,
    facts: HostFacts,
    early: Material | undefined,
    deadline: Deadline,
    clients: ControllerClients = realClients,
): Promise<OpenController> {
    const { dataDir, invocationId } = controllerStatus(facts);
    const material = early?.dataDir === dataDir ? early : await readMaterial(host, dataDir, deadline, clients);
    const { credentials, runtime, forEtcd } = material;
    requireOwnEtcd(host.address, facts.status, runtime?.spec?.nodeConfig);
    const etcdCredentials = await forEtcd;
    const own = ownServer(runtime?.spec?.nodeConfig, credentials.server);
    const others = new Map<string, Kube>();
    const open = (address: string, timeout?: number): Kube =>
        clients.kube(host, credentials, {
            server: { host: address, port: own.port },
            ...(timeout !== undefined && { timeout }),
        });
    const etcd = await clients.etcd(host, etcdCredentials, {});
    const kube = open(own.host);
    return {
        // Its own mark may change meanwhile, by an operation on it.
        helper: host.onMachine({ machineId: facts.machineId }),
        ...{ kube, etcd, runtime, apiPort: own.port, caFingerprint: caFingerprint(credentials.ca) },
        kubeAt(address, timeout) {
            const key = `${address} ${timeout}`;
            const known = others.get(key) ?? open(address, timeout);
            others.set(key, known);
            return known;
        },
        etcdAt: (other, timeout) => clients.etcd(other, etcdCredentials, { timeout }),
        fits: ({ machineId, status }) =>
            machineId === facts.machineId &&
            status.state === "answers" &&
            status.dataDir === dataDir &&
            invocationId !== "" &&
            status.invocationId === invocationId,
        close() {
            for (const one of [kube, etcd, ...others.values()]) one.close();
        },
    };
}

/** What a controller says of itself and its cluster, as it was asked just now. */
export type Described = Pick<ClusterConnection, "helperFacts" | "config" | "lostConfig">;

/**
 * Fails with `Unusable` when it is no voter of a cluster with a leader, with the errors of its servers when they cannot be asked.
 * `early`: what was read of it in the same look.
 */
export async function describeController(
    opened: OpenController,
    facts: HostFacts,
    early: Material | undefined,
    deadline: Deadline,
): Promise<Described> {
    const { helper, runtime } = opened;
    const { dataDir, version } = controllerStatus(facts);
    const service = serviceOf(facts);
    const [written, identity] = await Promise.all([
        readConfig(runtime, service.args ?? [], (path) =>
            early !== undefined && path === CONFIG_PATH ? early.usualConfig : readYaml(helper, path, deadline),
        ),
        identify(opened),
    ]);
    const helperFacts: HelperFacts = {
        ...{ address: helper.address, addresses: facts.addresses, machineId: facts.machineId, arch: facts.arch },
        ...{ nodeName: registeredName(facts), caFingerprint: opened.caFingerprint, ...identity },
        ...{ k0sVersion: version, dataDir, ...service },
    };
    return { helperFacts, ...written };
}

/** Which cluster it is of, and which of its members. */
export type Identity = Pick<HelperFacts, "clusterId" | "memberId" | "etcdClusterId">;

/** Program and arguments of its service. */
function serviceOf({ units: { controller }, binary }: HostFacts): Pick<HelperFacts, "k0sPath" | "args"> {
    const [program = binary?.path ?? "k0s", ...args] = controller?.args ?? [];
    return { k0sPath: program, args };
}

function controllerStatus({
    status,
    units,
    data,
}: HostFacts): Extract<HostFacts["status"], { readonly state: "answers" }> {
    if (status.state === "answers") {
        if (status.role === "controller") return status;
        throw new (units.controller === undefined ? NotInstalled : Unusable)("it is a worker");
    }
    if (units.controller === undefined) throw new NotInstalled("no controller is installed on it");
    const reason = `its k0s does not respond (unit ${units.controller.active}): ${status.reason}`;
    const mayHaveData = data.etcdDatabase || data.etcdDirectories?.length !== 0;
    throw mayHaveData ? new Silent(reason) : new NeverJoined(reason);
}

export async function identify({ kube, etcd }: Pick<OpenController, "kube" | "etcd">): Promise<Identity> {
    // linearizable, so it also proves a quorum; a learner could not answer it, and is told from its status
    const listed = etcd.members();
    listed.catch(() => undefined);
    const voter = statusOfVoter(etcd);
    const uid = kube.clusterId().catch(async (error: unknown) => {
        await Promise.race([voter, sleep(ETCD_EXPLAINS_WITHIN, undefined, { ref: false })]);
        throw error;
    });
    const [clusterId, status] = await Promise.all([uid, voter]);
    const { members, clusterId: etcdClusterId } = await listed;
    if (!members.some(({ id }) => id === status.memberId)) throw new Unusable("its etcd is not in its own member list");
    return { clusterId, memberId: status.memberId, etcdClusterId };
}

async function statusOfVoter(etcd: Etcd): ReturnType<Etcd["status"]> {
    const status = await etcd.status();
    if (status.learner) throw new Unusable("its etcd member is still a learner");
    if (status.leaderId !== undefined) return status;
    const { members } = await etcd.members({ linearizable: false }).catch(() => ({ members: [] }));
    throw new NoLeader(members.flatMap(({ learner, peerUrls }) => (learner ? [] : peerUrls.slice(0, 1))));
}

/** A missing file is as good as an empty one only where nobody named it: k0s then takes its defaults (k0s 1.36.3, cfgvars.go). */
async function readConfig(
    runtime: RuntimeConfig | undefined,
    args: readonly string[],
    read: (path: string) => Promise<unknown>,
): Promise<Pick<ClusterConnection, "config" | "lostConfig">> {
    const inForce = runtime?.spec?.nodeConfig;
    const path = runtime?.spec?.k0sVars?.StartupConfigPath;
    if (path === undefined || !path.startsWith("/")) return { config: inForce };
    const written = await read(path);
    const isNamed = path !== CONFIG_PATH || args.some((arg) => CONFIG_FLAG.test(arg));
    if (written === undefined && isNamed) return { config: inForce, lostConfig: path };
    return { config: handOnConfig(written ?? {}, inForce) };
}

/** undefined: no such file. The parser's own message would quote the file. */
export async function readYaml(host: HostView, path: string, deadline: Deadline): Promise<unknown> {
    const content = await host.readFile(path, deadline);
    if (content === undefined) return undefined;
    try {
        return parseK0sYaml(content.toString("utf8"));
    } catch {
        throw new Unusable(`its ${path} is not YAML`);
    }
}
