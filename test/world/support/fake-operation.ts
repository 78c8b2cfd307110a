/**
 * Builds an operation with fake hosts, clients and cluster lock, for unit tests of its steps ("stages"). The "target"
 * is the host of the node that the operation changes. The "helper" is c1, an existing controller through which the
 * provider reaches the Kubernetes API and etcd.
 */
import { textLog } from "../../../provider/basics/log";
import type { LogLevel } from "../../../provider/basics/log-levels";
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
import { type HostOperation, newProgress, NO_PEERS } from "../../../provider/stages/operation";
import { address, blankHost, cluster, memberId as memberIdOf, TOKEN } from "../../decide/build";
import { type Calls, recordCalls } from "./fake-calls";
import { type EtcdState, fakeEtcd, memberListEntry } from "./fake-etcd";
import { fakeHost } from "./fake-host";
import { emptyAssetState } from "./fake-assets";
import { fakeKube, type KubeObjects } from "./fake-kube";
import { checkedInputs } from "./node-builders";

/** The Lease that serves as the lock for control plane changes. The operation holds this lock. */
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
export type OperationFixture = ReturnType<typeof buildOperation>;

export interface OperationFixtureOptions {
    /** The node's name. A name that starts with "w" selects a worker. Default: c3. */
    readonly name?: string;
    readonly inputs?: Partial<NodeInputs>;
    /** The operation's view of the cluster, and the initial state of the fake servers. Default: healthy c1 to c3. */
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
    /** True if the node was changed before the operation began, for example by an interrupted run. */
    readonly wasAlreadyChanged?: boolean;
    /** Overrides for the API servers of the other controllers. */
    readonly others?: Partial<Kube> | ((address: string) => Partial<Kube>);
}

export function buildOperation(options: OperationFixtureOptions = {}) {
    const { name = "c3", cluster: clusterFacts = cluster(), hostFacts = blankHost(name), others } = options;
    const kind = name.startsWith("w") ? "worker" : "controller";
    const calls: Calls = [];
    const lines: string[] = [];
    const logEntries: { text: string; from: LogLevel | undefined }[] = [];
    const target = { files: new Map<string, string>(), assetState: emptyAssetState() };
    const helper = { files: new Map<string, string>(), assetState: emptyAssetState() };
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
    let isLockLost = false;
    const lock: HeldLock = {
        assertHeld: async () => {
            if (isLockLost) throw new LockError({ stage: "holding the lock", what: "it is held by somebody else now" });
        },
        setLeaseDuration: async () => undefined,
        record: async () => undefined,
        deleteRecord: async () => undefined,
        keepRecord: () => undefined,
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
            helperController: fakeHost("c1", calls, { ...helper, overrides: options.helper }),
            helperControllerFacts: clusterFacts.helperController,
            kube: fakeKube(calls, kube, options.kube),
            etcd: fakeEtcd("etcd", calls, etcd, options.etcd),
            config: options.config ?? {},
            apiPort: options.apiPort ?? 6443,
            kubeAt: (host) => fakeKube([], kube, typeof others === "function" ? others(host) : others),
            etcdAt: async () => fakeEtcd("etcd", calls, etcd, options.etcd),
            locateBinary: async () => clusterFacts.helperController.k0sPath,
            invalidateCache: () => undefined,
            close: () => undefined,
        },
        clusterFacts,
        heldLock: recordCalls("lock", calls, lock, options.lock ?? {}, { record: (record) => record.kind }),
        nodeName: name,
        peerAddress: address(name),
        token: TOKEN,
        progress: newProgress(),
        backups: {},
        wasAlreadyChanged: options.wasAlreadyChanged ?? false,
        withDrainSlot: (action) => action({ assertHeld: async () => undefined }),
        withPoolSlot: (action) => action(),
        drainMemory: {
            baselines: new Map(),
            softTaints: new Map(),
            cordonedNames: new Set(),
            runningDrains: new Map(),
            runningPulls: new Set(),
            avoidedNodes: new Map(),
            passedVolumeChecks: new Set(),
        },
        hasExplicitDrainTimeout: true,
        isForDeadNode: false,
        throwIfStopped: () => undefined,
        hostOf: () => undefined,
        volumesOf: async () => undefined,
        permittedSettings: [],
        acceptedDegradedNodes: [],
        peers: NO_PEERS,
        mayHaveSecretRules: () => false,
        withdrawals: {
            receipts: new Map(),
            open: () => Promise.reject(new Error("the fixture has no other controller's host")),
            isRemoval: false,
        },
        departures: () => ({ inFlightNodeNames: [], declaredNodes: [], removeUnreachableHosts: [] }),
        target: fakeHost(name, calls, { ...target, facts: hostFacts, overrides: options.target }),
        hostFacts,
    };
    return {
        operation,
        calls,
        /** The logged lines. */
        lines,
        /** The logged lines, each with the least verbose log level that prints it (`from`). */
        logEntries,
        /** The current state of the cluster's API server. */
        kube,
        etcd,
        /** The state of the target host. The fields that start with "helper" are the state of the helper controller. */
        files: target.files,
        assetState: target.assetState,
        helperFiles: helper.files,
        helperAssetState: helper.assetState,
        /** Simulates that another client has acquired the lock. */
        loseLock: (): void => void (isLockLost = true),
    };
}

/** Overrides for the etcd member and the API server that run on the target host. */
export interface TargetServerOverrides {
    readonly clusterId?: bigint;
    readonly memberId?: bigint;
    readonly moveLeader?: Etcd["moveLeader"];
    readonly etcd?: Partial<Etcd>;
    readonly kube?: Partial<Kube>;
}

/**
 * Fakes the etcd member and the API server on the target host, by replacing the module exports through which stages
 * connect. Returns a function that restores the real clients.
 */
export function fakeTargetServers(
    { operation, calls, etcd, kube }: OperationFixture,
    overrides: TargetServerOverrides = {},
): () => void {
    const { clusterId = etcd.clusterId, memberId = memberIdOf("c3") } = overrides;
    const state: EtcdState = { clusterId, memberId, leaderId: etcd.leaderId, members: [] };
    const moveLeader = overrides.moveLeader ?? (async (id: bigint): Promise<void> => void (etcd.leaderId = id));
    const connectEtcd = async (host: Host) => {
        const name = host.address === operation.target.address ? operation.nodeName : host.address;
        return fakeEtcd(`etcd of ${name}`, calls, state, { moveLeader, ...overrides.etcd });
    };
    Object.assign(etcdClient, { connectEtcd });
    Object.assign(kubeClient, { connectKube: async () => fakeKube([], kube, overrides.kube) });
    return restoreRealClients;
}

const realClients = { connectEtcd: etcdClient.connectEtcd, connectKube: kubeClient.connectKube };

/** Restores the real clients. Runs after every test in every file, so that no fake leaks into the next test. */
export function restoreRealClients(): void {
    Object.assign(etcdClient, { connectEtcd: realClients.connectEtcd });
    Object.assign(kubeClient, { connectKube: realClients.connectKube });
}

/** Returns the names of the stages that were started, in order. A stage logs "NAME …" when it starts. */
export function stagesOf({ lines }: OperationFixture): string[] {
    return lines.filter((line) => line.endsWith(" …")).map((line) => line.replace(/ …$/, ""));
}
