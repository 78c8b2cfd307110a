import type { ProbedFacts } from "../adapters/host/probe";
import type { Host, HostView } from "../adapters/host";
import type { HostVolumes } from "../adapters/host/host-volumes";
import type { RefusedObstacle } from "../decide/health/obstacles";
import type { RecordedNode } from "../decide/identity/recorded-nodes";
import type { NodeInCluster } from "../decide/rollout/unfinished-update";
import type { HostSetup } from "../decide/undeclared/undeclared";
import type { RunBackups } from "../model/recovery/backups";
import type { ClusterFacts, Member, NodeObject } from "../model/cluster";
import type { ClusterConnection } from "../cluster/helper";
import type { ValueChanges } from "../model/settings/declared-values";
import type { DrainMemory } from "../model/drains/drain-memory";
import type { NodeHealth } from "../model/checks/health";
import type { Directories, HostFacts, HostMarker, Origin } from "../model/host";
import type { HookInputs, HostFile, NodeInputs, NodeKind } from "../model/inputs";
import type { KubeletStartEvidence } from "../model/checks/kubelet-start";
import type { RemovalContext } from "../model/program/manifest";
import type { HeldLock } from "../lock";
import type { Log } from "../basics/log";
import type { KnownNode } from "../model/outputs";
import type { FinishedMove, PlannedMove } from "../model/drains/volume-moves";
import type { WithdrawalReceipts } from "../model/membership/withdrawal";
import type { ClaimToRecreate } from "../model/drains/workloads";
import type { Handover } from "../model/drains/handover";
import type { KeyChange } from "../model/settings/key-change";
import type { FinishedChange } from "../model/settings/restore-point";
import type { WriteWatch } from "../model/settings/write-watch";

/**
 * The context that all steps ("stages") of a node's create, update or delete share.
 *
 * A "run" is one Pulumi command, and may include operations on many nodes.
 */
export interface Operation {
    /** A unique ID, recorded in the lock, the host's marker file and the annotations (safety.md 11). */
    readonly id: string;
    readonly kind: NodeKind;
    readonly inputs: NodeInputs;
    readonly log: Log;
    readonly cluster: ClusterConnection;
    /** The cluster's state as read when the operation was planned. */
    readonly clusterFacts: ClusterFacts;
    /** The lock, a Kubernetes Lease, that keeps conflicting operations from running at the same time. */
    readonly heldLock: HeldLock;
    readonly nodeName: string;
    /** Address of the etcd peer or of the kubelet. */
    readonly peerAddress: string;
    /** The facts of the node's machine, even if the operation may not change it. Undefined for another machine. */
    readonly machineFacts?: HostFacts | undefined;
    /**
     * The node was changed before these stages began, so errors must not claim that nothing has changed. Either an
     * earlier run was interrupted, or this run has removed the node in order to join it again.
     */
    readonly wasAlreadyChanged: boolean;
    /**
     * An ID that the resource's `create` writes to the marker and the Node to prove ownership (safety.md 6). Unrelated
     * to k0s's join token.
     */
    readonly token: string;
    readonly progress: Progress;
    /** Set for an update. */
    readonly valueChanges?: ValueChanges | undefined;
    /** The `files` input in the resource's state. Set for an update, and for a controller's replacement. */
    readonly previousFiles?: NodeInputs["files"] | undefined;
    /** The labels and annotations in the resource's state. Set for an update. */
    readonly previousMetadata?: Pick<NodeInputs, "labels" | "annotations"> | undefined;
    /** The node's `diff` has announced no restart of k0s (safety.md 42). */
    readonly keepsRunning?: boolean;
    /** Set for an update, which no waiver lets continue after its drain has timed out. */
    readonly requiresCompleteDrain?: true;
    /** The backups that this run has taken of the cluster. Shared by the run's operations. */
    readonly backups: RunBackups;
    /** Shared by the run's drains in this cluster. */
    readonly drainMemory: DrainMemory;
    /** False if `drain.timeout` is only the default. A terminating pod then gets its grace period, and a starting pod 15 minutes. */
    readonly hasExplicitDrainTimeout: boolean;
    /** The operation removes or replaces a dead node, so other broken nodes do not block it (safety.md 25). */
    readonly isForDeadNode: boolean;
    /**
     * Set if this node is being removed only because it appears dead and blocks another node's operation. For example,
     * a dead c1 may have to leave etcd before c4 can join. The field then identifies c1, so that the removal can stop
     * if c1 turns out to be alive (safety.md 25).
     */
    readonly presumedDeadNode?: KnownNode | undefined;
    /**
     * Runs the action while holding a drain slot: a lock that limits the number of simultaneous drains to the
     * `concurrency`, by default the `drain.concurrency` input (safety.md 21).
     */
    readonly withDrainSlot: <T>(
        action: (slot: Pick<HeldLock, "assertHeld">) => Promise<T>,
        concurrency?: number,
    ) => Promise<T>;
    /** Throws if the Pulumi run was cancelled during the checks. Call only before the node's first change. */
    readonly throwIfStopped: () => void;
    /** Runs an action that makes the node unavailable, once `pool.maxUnavailable` allows it (safety.md 21). */
    readonly withPoolSlot: <T>(action: () => Promise<T>) => Promise<T>;
    /** Returns the run's current view of the Pulumi program, which determines the nodes that are due for removal. */
    readonly departures: () => RemovalContext;
    /** The host of another Node, if this run has its credentials. */
    readonly hostOf: (node: NodeObject) => HostView | undefined;
    /** The control plane or worker pool that declares the node. See `Lifecycle.component`. */
    readonly component?: string | undefined;
    /** The fixed settings that the user permits this run to change. */
    readonly permittedSettings: readonly string[];
    readonly peers: Peers;
    /** The volumes on the host of this or another Node, if this run has its credentials. */
    readonly volumesOf: (node: NodeObject) => Promise<HostVolumes | undefined>;
    /**
     * The hosts and Node names in the environment variable `PULUMI_MKE_ACCEPT_DEGRADED`, whose health checks need not
     * pass.
     */
    readonly acceptedDegradedNodes: readonly string[];
    /**
     * Whether a hook or a maintenance command is a Pulumi secret. Undefined if the program is not known, as in a
     * delete.
     */
    readonly hasSecretCommands?: boolean | undefined;
    /** False proves nothing, because the rules may come from the stored state. */
    readonly mayHaveSecretRules: () => boolean;
    /** Which nodes take over this node's workloads. Set only for a delete. */
    readonly handover?: Handover | undefined;
    /**
     * The hooks (user-defined commands) in the current program. A delete runs the hooks that are stored in the Pulumi
     * state. If a stored hook fails, the delete may fall back to the current hook.
     */
    readonly currentHooks?: Partial<HookInputs> | undefined;
    readonly withdrawals: Withdrawals;
    /** Set only for a controller's delete. */
    readonly jointDelete?: JointDelete | undefined;
}

/** Reaches the controllers that leave their load balancer or return to it. */
export interface Withdrawals {
    readonly receipts: WithdrawalReceipts;
    readonly open: (controller: RecordedNode) => Promise<HostContext>;
    /** The operation removes its own controller. */
    readonly isRemoval: boolean;
}

/** Lets the controllers that one run deletes leave their load balancer together. */
export interface JointDelete {
    /** The etcd member of the operation's own controller. */
    readonly memberId: string;
    /** The other controllers that this run deletes. */
    readonly listFellows: () => RecordedNode[];
}

/** The program's other nodes in this cluster, as far as Pulumi has shown them to this run. */
export interface Peers {
    /** The other controllers that Pulumi has finished with in this run, or that need no update. "queued" adds those that await one. */
    listControllers(including?: "queued"): PeerController[];
    /** Undefined unless Pulumi has shown that Node's resource to this run. */
    findNode(node: NodeObject): PeerNode | undefined;
    /** Opens the peer, unless this run has seen cloud-init's result for the current boot of its Node. */
    hasCloudInitFailed(peer: PeerNode, node: NodeObject | undefined): Promise<boolean>;
    /** What this run has read of the successors' hosts. Shared by the run's operations. */
    readonly hostSetups: Map<string, Promise<HostSetup | undefined>>;
    /** Whether this run may still update another controller. */
    hasPendingControllers(): boolean;
    /** The changes of settings that this run has made on controllers. Shared by the run's operations. */
    readonly changes: FinishedChange[];
    /** Connects to up to `count` workers that Pulumi processes after this controller. Skips unreachable ones. */
    openWorkers(count: number): Promise<HostContext[]>;
    /** Whether SSH to such a worker was tried, and got no response. */
    isWorkerUnreachable(owner: string | undefined): Promise<boolean>;
    /** Connects to the host of an etcd member, even one that the program lacks. Undefined if that fails. */
    openMember(member: Member, options?: OpenOptions): Promise<MemberHost | undefined>;
}

export interface OpenOptions {
    /** Waits for the host of a member that was healthy, as after any transient error. */
    readonly waits?: boolean;
}

export interface MemberHost extends HostContext, Pick<Operation, "previousFiles"> {
    readonly hostFacts: ProbedFacts["peer"];
    /** The `files` input of the host's resource, if this run has seen that resource in the program. */
    readonly programFiles?: Readonly<Record<string, Partial<HostFile>>> | undefined;
}

/** For an operation on a peer, which must not reach out to further nodes in its turn. */
export const NO_PEERS: Peers = {
    listControllers: () => [],
    findNode: () => undefined,
    hasCloudInitFailed: () => Promise.resolve(false),
    get hostSetups() {
        return new Map();
    },
    hasPendingControllers: () => false,
    get changes() {
        return [];
    },
    openWorkers: () => Promise.resolve([]),
    isWorkerUnreachable: () => Promise.resolve(false),
    openMember: () => Promise.resolve(undefined),
};

export interface PeerNode {
    /** The inputs that the Pulumi state has now. */
    readonly inputs: NodeInputs;
    /** Probes the host, and returns an operation on it under this operation's lock. Throws for any other machine. */
    open(): Promise<HostOperation>;
}

export interface PeerController extends PeerNode {
    readonly nodeName: string;
    readonly component: string | undefined;
    /** The inputs before this run updated the controller. Undefined if it has not. */
    readonly previousInputs: NodeInputs | undefined;
}

/** Mutable state that the stages update as the operation runs. */
export interface Progress {
    /** Set while a controller's change can be undone from its restore point. */
    writeWatch?: WriteWatch | undefined;
    /** The checks have accepted a change of this controller's encryption keys. */
    keyChange?: KeyChange;
    /**
     * The operation has started to apply its plan, and may have changed the node or the cluster. From then on, a
     * transient error fails the operation instead of causing a retry.
     */
    hasStartedChanges: boolean;
    /** After a lost connection, the operation may reconnect and start over, even if `hasStartedChanges` is set. */
    isResumable?: boolean;
    /**
     * The operation may have written to the host. The first write is the marker. If a `create` fails before that write,
     * it has left nothing behind, so its resource is not kept in the Pulumi state.
     */
    hostChanged: boolean;
    /** The upgrade has failed, and k0s runs again with its previous binary. */
    hasRestoredBinary?: true;
    /** pulumi-mke installed the k0s binary, so a removal deletes it. */
    installedBinary: boolean;
    /** Whether this operation adopts an existing node, joins a new node, or rebuilds (removes and rejoins) a node. */
    origin?: Origin;
    /** The marker's entries that this operation has changed. Each write saves them; an undefined entry is deleted. */
    readonly marker: MarkerChanges;
    /** The joining etcd member, once observed. Stored in the state if the join does not complete. */
    memberId?: bigint;
    /** The node's health before its first change. Saved in the marker, and compared with its health afterwards. */
    baseline?: NodeHealth;
    /** The result of the latest health checks. */
    health?: NodeHealth;
    /** Observations that tell whether a new kubelet has come up since k0s was last started. */
    kubeletStart?: KubeletStartEvidence;
    /** When this node's replacement last passed its health checks, as a `performance.now()` value. */
    successorVerifiedAt?: number;
    /** The checks that the leaving node has passed at any time during its removal. Its successor must pass them. */
    passedChecks?: NodeHealth;
    /** The leaving node's traffic, which is tested once, and only if its successor's does not pass. */
    leavingNetwork?: NodeHealth;
    /** The result of the check before a removal's drain. */
    volumePlan?: VolumePlan;
    /** A dry run has found a label that stops the removal, unless the run gives it to another Node. */
    hasUndecidedLabel?: boolean;
    /** Reported once their pods have recovered, because only then is the downtime known. */
    unreportedMoves?: FinishedMove[];
    /** The Node object must outlive this removal, because its deletion could delete volumes that the successor needs. */
    keepsNode?: boolean;
    /** k0s's data on the host was deleted. */
    isErased?: true;
    /** The removal has failed and was undone completely. */
    isBackInService?: true;
}

export type MarkerChanges = { -readonly [Entry in keyof HostMarker]?: HostMarker[Entry] | undefined };

export interface VolumePlan {
    readonly moves: readonly PlannedMove[];
    /** The PersistentVolumeClaims whose volumes no remaining Node can use after this removal. */
    readonly lostClaims: readonly string[];
    /** The claims that `drain.rules` permit the drain to delete. */
    readonly claimsToRecreate: readonly ClaimToRecreate[];
    /** A dry run has found a loss that stops the removal, unless it goes away first. */
    readonly hasUndecidedLoss: boolean;
    /** An operator's `hostPath` has files, and is checked after `hooks.beforeRemove`. */
    readonly awaitsHook?: boolean;
    /** Those of the undecided losses that only certain steps of the run can lift. */
    readonly obstacles?: readonly RefusedObstacle[];
}

export function newProgress(installedBinary = false): Progress {
    return { hasStartedChanges: false, hostChanged: false, installedBinary, marker: {} };
}

/** An operation whose host is reachable. */
export interface HostOperation extends Operation {
    /** The node's own host. */
    readonly target: Host;
    readonly hostFacts: HostFacts;
    /** Checks report the current state instead of waiting for it to improve. */
    readonly isDryRun?: boolean;
    /**
     * If `hooks.beforeAdd` renames the host, the join may start over with the new name. True only while neither the
     * Pulumi state nor the marker holds the node's name.
     */
    readonly allowsHostRename?: boolean;
    /** Path of a verified k0s binary that was copied to the host before the lock was taken. */
    readonly prefetchedBinaryPath?: string | undefined;
    /**
     * Lets the joins of two controllers overlap. For example, c2's join calls this function once c2 is an etcd voter.
     * If the result is true, c2 releases the lock so that c3 can start to join. The remaining stages of c2 run once its
     * Node is Ready.
     */
    readonly shouldReleaseLockEarly?: () => boolean;
    /**
     * The data and kubelet directories that k0s uses on the host, if they differ from those in the Pulumi program. This
     * field exists to be saved in the resource's state. Stages can use `inputs`, which already has the actual paths.
     */
    readonly directories?: Directories | undefined;
}

/** The part of an operation that needs only the host, and so remains usable after the cluster is destroyed. */
export interface HostContext extends Pick<
    HostOperation,
    "inputs" | "log" | "kind" | "progress" | "target" | "hostFacts" | "hasSecretCommands" | "currentHooks"
> {
    /** No other controller remains, so this host may hold the only encryption key for the cluster's backups. */
    readonly isLastController?: boolean;
}

/**
 * The part of an operation that installing k0s needs. It has no cluster connection, so the first controller can use it
 * too.
 */
export interface InstallContext
    extends
        HostContext,
        Pick<
            Operation,
            | "valueChanges"
            | "previousFiles"
            | "keepsRunning"
            | "token"
            | "nodeName"
            | "peerAddress"
            | "wasAlreadyChanged"
        > {
    readonly heldLock: Pick<HeldLock, "assertHeld" | "record" | "unfinishedOperation">;
    readonly cluster: { readonly config: unknown; readonly helperControllerFacts: { readonly clusterId: string } };
}

/** Identifies the `k0sConfig` input that the node shares with others. See `ReplacedValues`. */
export function declarerOf({ component, inputs }: Pick<Operation, "component" | "inputs">): string {
    return component ?? inputs.owner;
}

export function hasMke({ clusterFacts }: Pick<Operation, "clusterFacts">): boolean {
    return clusterFacts.mke;
}

export function runsWorkloads({ inputs }: Pick<Operation, "inputs">): boolean {
    return inputs.role !== "controller";
}

export function nodeInCluster({ hostFacts, clusterFacts, nodeName, peerAddress }: HostOperation): NodeInCluster {
    return { host: hostFacts, cluster: clusterFacts, nodeName, peerAddress };
}
