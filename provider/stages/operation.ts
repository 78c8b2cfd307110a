import type { Host, HostView } from "../adapters/host";
import type { NodeInCluster } from "../decide/state/unfinished-turn";
import type { RunBackups } from "../model/backups";
import type { ClusterFacts, NodeObject } from "../model/cluster";
import type { ClusterConnection } from "../cluster/helper";
import type { NodeHealth } from "../model/health";
import type { Directories, HostFacts, HostMarker, OperationRecord, Origin, PutOnHost } from "../model/host";
import type { HookInputs, NodeInputs, NodeKind } from "../model/inputs";
import type { KubeletStart } from "../model/kubelet-start";
import type { MaintenanceRecord } from "../model/maintenance";
import type { Departures } from "../model/manifest";
import type { HeldLock } from "../lock";
import type { Log } from "../basics/log";
import type { KnownNode } from "../model/outputs";
import type { Handover } from "../model/handover";

/** What a pipeline works with: one node, one cluster, the lock that is held, and the facts the decision was made on. */
export interface Operation {
    /** Unique; in the lock, the marker and the annotations (safety.md 11). */
    readonly id: string;
    readonly kind: NodeKind;
    readonly inputs: NodeInputs;
    readonly log: Log;
    readonly cluster: ClusterConnection;
    readonly clusterFacts: ClusterFacts;
    readonly held: HeldLock;
    readonly nodeName: string;
    /** Address of the etcd peer or of the kubelet. */
    readonly peerAddress: string;
    /** Something was changed on this node before: by an earlier run of ours that did not end, or by the first half of a rebuild. */
    readonly begunBefore: boolean;
    /** Ownership token of the resource (safety.md 6). */
    readonly token: string;
    readonly progress: Progress;
    /** Shared by all operations of this run on this cluster. */
    readonly backups: RunBackups;
    /** It removes or replaces a dead node: other broken nodes do not block it (safety.md 25). */
    readonly isRepair?: boolean;
    /** It may remove this node only while it is provably dead (safety.md 25). */
    readonly presumedDead?: KnownNode | undefined;
    /** Runs the action while no more nodes of the cluster drain than `drain.concurrency` allows (safety.md 21). */
    readonly takingTurnToDrain: <T>(action: (turn: Pick<HeldLock, "prove">) => Promise<T>) => Promise<T>;
    /** Refuses if the run was cancelled during the checks. Call only before the node's first change. */
    readonly requireGoAhead?: () => void;
    /** Runs an action that takes the node away while no more of its pool are away than `pool.maxUnavailable` allows (safety.md 21). */
    readonly whileAway: <T>(action: () => Promise<T>) => Promise<T>;
    readonly departures: () => Departures;
    /** The host of another Node, if this run has its credentials. */
    readonly hostOf?: ((node: NodeObject) => HostView | undefined) | undefined;
    /** The hosts and Node names in `PULUMI_MKE_ACCEPT_DEGRADED`. */
    readonly accepted?: readonly string[];
    /** Whether a hook or a maintenance command is a Pulumi secret. Undefined if the program is not known, as in a delete. */
    readonly hasSecretCommands?: boolean | undefined;
    /** Set for a delete. */
    readonly handover?: Handover | undefined;
    /** Set for a delete, which runs the stored hooks: those of the program that may replace one that fails. */
    readonly currentHooks?: Partial<HookInputs> | undefined;
}

/** What has happened so far. */
export interface Progress {
    /** The operation may have changed the node or the cluster. */
    begun: boolean;
    /** Although it has begun, the operation can start over through another helper if it loses the connection. */
    isResumable?: boolean;
    /**
     * Something was written to the host: the marker is the first. A `create` that failed before left nothing behind, and is reported
     * without keeping the resource in state.
     */
    hostChanged: boolean;
    /** The k0s program on the host is one we put there; a removal takes it away again. */
    installedBinary: boolean;
    /** How this operation makes the machine a node, where it does; for state and the log. */
    origin?: Origin;
    /** What of the program's settings its service has, once this operation knows: for the next marker. */
    given?: Pick<HostMarker, "flags" | "environment">;
    /** The program's files as the marker notes them, once this operation has written or removed one. */
    files?: NonNullable<HostMarker["files"]>;
    /** The maintenance record in the marker, once this operation has changed it. */
    maintenance?: MaintenanceRecord;
    /** The etcd member that joins, once it was seen; for state, where a join does not get to its end. */
    memberId?: bigint;
    /** The node's health before its first change, for the proof and the next marker. */
    baseline?: NodeHealth;
    /** The turn has completed, so the next marker has no baseline. */
    isProven?: true;
    /** The result of the latest proof. */
    health?: NodeHealth;
    kubeletStart?: KubeletStart;
    /** When a successor last passed its checks, on the clock of `performance.now()`. */
    successorProvenAt?: number;
    /** The claims whose volumes the removal gives up. */
    lostClaims?: readonly string[];
    /** The removal has failed and was undone completely. */
    isBackInService?: true;
    /** What the marker says of it, once this operation has written one: the operation and what we put on the host. */
    marked?: { readonly record: OperationRecord | undefined; readonly put: PutOnHost | undefined };
}

export function newProgress(installedBinary = false): Progress {
    return { begun: false, hostChanged: false, installedBinary };
}

/** An operation whose host answers. */
export interface HostOperation extends Operation {
    readonly target: Host;
    readonly hostFacts: HostFacts;
    /** Its checks report what they find now, instead of waiting. */
    readonly isDryRun?: boolean;
    /** No record has the node's name yet, so its join may start over under another one. */
    readonly mayRename?: boolean;
    /** Path of a verified k0s binary that was copied to the host before the lock was taken. */
    readonly prefetched?: string | undefined;
    /** Called once a new controller votes. If it returns true, the pipeline ends there, and a later round completes the join. */
    readonly yieldsLock?: () => boolean;
    /** For the state: set if `inputs` has discovered or default directories that differ from the program's. */
    readonly directories?: Directories | undefined;
}

/** What of an operation is about its machine alone, also where there is no cluster any more. */
export interface Machine extends Pick<
    HostOperation,
    "inputs" | "log" | "kind" | "progress" | "target" | "hostFacts" | "hasSecretCommands" | "currentHooks"
> {
    /** No other controller remains, so this host may hold the only encryption key for the cluster's backups. */
    readonly isLastController?: boolean;
}

/** What installing k0s on a host needs. It contacts no cluster, so it also serves the first controller. */
export interface Installation extends Machine, Pick<Operation, "token" | "nodeName" | "peerAddress" | "begunBefore"> {
    readonly held: Pick<HeldLock, "prove" | "record" | "found">;
    readonly cluster: { readonly config: unknown; readonly helperFacts: { readonly clusterId: string } };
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
