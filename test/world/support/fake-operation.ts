/**
 * Builds an operation with fake hosts, clients and cluster lock, for unit tests of its steps ("stages"). The "target"
 * is the host of the node that the operation changes. The "helper" is c1, an existing controller through which the
 * provider reaches the Kubernetes API and etcd.
 */
import { textLog } from "../../../provider/basics/log";
import type { Etcd } from "../../../provider/adapters/etcd";
import * as etcdClient from "../../../provider/adapters/etcd/client";
import type { Host } from "../../../provider/adapters/host";
import type { Kube, LeaseObject } from "../../../provider/adapters/kube";
import * as kubeClient from "../../../provider/adapters/kube/client";
import { LockError } from "../../../provider/basics/errors";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import type { NodeInputs } from "../../../provider/model/inputs";
import type { HeldLock } from "../../../provider/lock";
import { type HostOperation, newProgress } from "../../../provider/stages/operation";
import { address, blankHost, cluster, TOKEN } from "../../decide/build";
import { type Calls, recordCalls } from "./fake-calls";
import { type EtcdState, fakeEtcd, memberListEntry } from "./fake-etcd";
import { fakeHost, type Files } from "./fake-host";
import { emptyAssetState, type AssetState } from "./fake-assets";
import { fakeKube, type KubeObjects } from "./fake-kube";
import { checkedInputs } from "./node-builders";
import type { LogEntry } from "./outcome";

/** The Lease that serves as the lock for control plane changes. The operation holds it. */
const LEASE: LeaseObject = {
    namespace: "kube-system",
    name: "pulumi-mke-control-plane",
    holder: "us",
    durationSeconds: 60,
    labels: {},
    annotations: {},
    uid: "uid-lease",
    resourceVersion: "7",
    renewTime: "2026-11-29T14:00:00.000000Z",
    acquireTime: "2026-11-29T14:00:00.000000Z",
};

/** One operation on one node, with the state of every fake that the operation uses. */
export interface OperationFixture {
    readonly operation: HostOperation;
    /** The calls to the fakes, in order. */
    readonly calls: Calls;
    /** The logged lines. */
    readonly lines: string[];
    readonly logEntries: LogEntry[];
    /** The current state of the cluster's API server and etcd. */
    readonly kube: KubeObjects;
    readonly etcd: EtcdState;
    /** The files on the target host. */
    readonly files: Files;
    /** The files on the helper controller. */
    readonly helperFiles: Files;
    /** The file owners, accounts, SELinux rules and systemd units on the target host and on the helper controller. */
    readonly assetState: AssetState;
    readonly helperAssetState: AssetState;
    /** Simulates that another client has acquired the lock. */
    loseLock(): void;
}

export interface OperationFixtureOptions {
    /** The node's name. A name that starts with "w" selects a worker. Default: c3. */
    readonly name?: string;
    readonly inputs?: Partial<NodeInputs>;
    /**
     * The cluster facts of the operation, which are also the initial state of the fake servers. Default: c1, c2 and c3,
     * all healthy.
     */
    readonly cluster?: ClusterFacts;
    readonly hostFacts?: HostFacts;
    /** The cluster's k0s configuration. */
    readonly config?: unknown;
    readonly apiPort?: number;
    /** This option and the next four replace individual methods of the fakes. */
    readonly target?: Partial<Host>;
    readonly helper?: Partial<Host>;
    readonly kube?: Partial<Kube>;
    readonly etcd?: Partial<Etcd>;
    readonly lock?: Partial<HeldLock>;
    readonly wasAlreadyChanged?: boolean;
    /** Overrides for the API servers of the other controllers. */
    readonly others?: Partial<Kube> | ((address: string) => Partial<Kube>);
}

export function buildOperation(options: OperationFixtureOptions = {}): OperationFixture {
    const { name = "c3", cluster: clusterFacts = cluster(), hostFacts = blankHost(name) } = options;
    const kind = name.startsWith("w") ? "worker" : "controller";
    const calls: Calls = [];
    const lines: string[] = [];
    const logEntries: LogEntry[] = [];
    const files: Files = new Map();
    const helperFiles: Files = new Map();
    const assetState = emptyAssetState();
    const helperAssetState = emptyAssetState();
    const kube: KubeObjects = {
        nodes: [...clusterFacts.nodes],
        etcdMembers: [...clusterFacts.etcdMembers],
        controlNodes: [...clusterFacts.controlNodes],
        pods: [],
        lease: LEASE,
    };
    const { etcdClusterId: clusterId, memberId } = clusterFacts.helperController;
    const etcd: EtcdState = {
        clusterId,
        memberId,
        leaderId: clusterFacts.leaderId,
        members: clusterFacts.members.map((member) => memberListEntry(member)),
    };
    let lost = false;
    const held: HeldLock = {
        assertHeld: async () => {
            if (lost) throw new LockError({ stage: "holding the lock", what: "it is held by somebody else now" });
        },
        setLeaseDuration: async () => undefined,
        record: async () => undefined,
        deleteRecord: async () => undefined,
        abandon: () => undefined,
        lease: LEASE,
        unfinishedOperation: undefined,
    };
    const operation: HostOperation = {
        id: "operation-1",
        kind,
        inputs: { ...(checkedInputs({ host: address(name) }, kind) as unknown as NodeInputs), ...options.inputs },
        log: textLog((text, from) => {
            lines.push(text);
            logEntries.push({ text, from });
        }),
        cluster: {
            helperController: fakeHost("c1", calls, {
                files: helperFiles,
                assetState: helperAssetState,
                ...(options.helper && { overrides: options.helper }),
            }),
            helperControllerFacts: clusterFacts.helperController,
            kube: fakeKube(calls, kube, options.kube),
            etcd: fakeEtcd("etcd", calls, etcd, options.etcd),
            config: options.config ?? {},
            apiPort: options.apiPort ?? 6443,
            kubeAt: (at) =>
                fakeKube([], kube, typeof options.others === "function" ? options.others(at) : options.others),
            etcdAt: async () => fakeEtcd("etcd", calls, etcd, options.etcd),
            invalidateCache: () => undefined,
            close: () => undefined,
        },
        clusterFacts,
        heldLock: recordCalls("lock", calls, held, options.lock ?? {}, { record: ({ kind: what }) => what }),
        nodeName: name,
        peerAddress: address(name),
        token: TOKEN,
        progress: newProgress(),
        backups: {},
        wasAlreadyChanged: options.wasAlreadyChanged ?? false,
        withDrainSlot: (action) => action({ assertHeld: async () => undefined }),
        withPoolSlot: (action) => action(),
        departures: () => ({ inFlightNodeNames: [], declaredNodes: [], removeUnreachableHosts: [] }),
        target: fakeHost(name, calls, {
            facts: hostFacts,
            files,
            assetState,
            ...(options.target && { overrides: options.target }),
        }),
        hostFacts,
    };
    return {
        operation,
        calls,
        lines,
        logEntries,
        kube,
        etcd,
        files,
        helperFiles,
        assetState,
        helperAssetState,
        loseLock: () => void (lost = true),
    };
}

/** Fakes the etcd member and the API server on the target host. Returns a function that restores the real clients. */
export function ownServers({ operation, calls, etcd, kube }: OperationFixture, own: OwnServers = {}): () => void {
    const state: EtcdState = {
        clusterId: own.clusterId ?? etcd.clusterId,
        memberId: own.memberId ?? 0xf03n,
        leaderId: etcd.leaderId,
        members: [],
    };
    const moveLeader = own.moveLeader ?? (async (to: bigint): Promise<void> => void (etcd.leaderId = to));
    replaceExport(etcdClient, "connectEtcd", async (host: Host) =>
        fakeEtcd(`etcd of ${nameOf(host)}`, calls, state, { moveLeader, ...own.etcd }),
    );
    replaceExport(kubeClient, "connectKube", async () => fakeKube([], kube, own.kube));
    const nameOf = ({ address: at }: Host): string => (at === operation.target.address ? operation.nodeName : at);
    return restoreServers;
}

const realClients = { connectEtcd: etcdClient.connectEtcd, connectKube: kubeClient.connectKube };

/** Restores the real clients. Runs after every test in every file, so that no fake leaks into the next test. */
export function restoreServers(): void {
    replaceExport(etcdClient, "connectEtcd", realClients.connectEtcd);
    replaceExport(kubeClient, "connectKube", realClients.connectKube);
}

export interface OwnServers {
    readonly clusterId?: bigint;
    readonly memberId?: bigint;
    readonly moveLeader?: Etcd["moveLeader"];
    readonly etcd?: Partial<Etcd>;
    readonly kube?: Partial<Kube>;
}

/** Replaces a module's export, which is a writable property. The stages connect to the target through such exports. */
function replaceExport(module: object, name: string, value: unknown): void {
    Object.assign(module, { [name]: value });
}

/** Returns the names of the stages that were started, in order. */
export function stagesOf({ lines }: OperationFixture): string[] {
    return lines.filter((line) => line.endsWith(" …")).map((line) => line.slice(0, -2));
}
