import type { RepairAction } from "../tables/repair-actions";
import { omitUndefined } from "../../basics/omit-undefined";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs, Role } from "../../model/inputs";
import type { Verdict } from "../tables/verdicts";
import type { KnownNode } from "../../model/outputs";
import type { UnresponsiveEtcd, TargetEtcd } from "./plan-types";
import type { Refusal } from "./refusal";
import type { ApiAccess } from "./stranded-workers";
import type { Topic } from "../../basics/topics";

/** An existing node's drift, and the action that corrects it. */
export interface Repair {
    /**
     * Describes how the node differs from a healthy one; empty if it does not. The same state must always produce the
     * same messages.
     */
    readonly drift: readonly string[];
    readonly action: RepairAction;
    /** The Node also has the cordon, or the cordon annotation, of an interrupted removal. */
    readonly uncordon: boolean;
    /**
     * The unavailable or departing API server that the worker's kubelet uses; the kubelet is redirected before
     * `action`.
     */
    readonly lostServer?: { readonly host: string; readonly port: number };
    /** Set if the worker is still healthy, so that redirecting it away from `lostServer` interrupts a working node. */
    readonly isPreventive?: true;
    readonly topic?: Topic;
    /** The state may be transient, so recheck for a limited time before acting. */
    readonly shouldRecheck: boolean;
    /** How long to recheck, in seconds. The default is 30. */
    readonly recheckSeconds?: number;
    /** What the user should do next, if that needs no runbook section. */
    readonly advice?: string;
}

export interface RepairSituation {
    readonly role: Role;
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
    readonly state: KnownNode;
    readonly owner: string;
    /** The ownership markers name a resource of this stack that the program no longer declares. */
    readonly mayReclaim?: boolean;
    /** The wanted labels. The Node's other labels are ignored. */
    readonly labels: Readonly<Record<string, string>>;
    /** Only taints that pulumi-mke is known to have set can drift. */
    readonly taints: readonly string[];
    readonly waitFor?: "ready" | "registered" | undefined;
    /** A flag can drift only if the host's marker file records that pulumi-mke applied it. */
    readonly installFlags: readonly string[];
    /** The environment can drift only if the marker records that pulumi-mke applied it. */
    readonly environment: NodeInputs["environment"];
    /** Only files that the marker records can drift. */
    readonly files: NodeInputs["files"];
    readonly targetEtcd?: TargetEtcd | UnresponsiveEtcd | undefined;
    /** How the cluster's workers reach the API. */
    readonly apiAccess: NonNullable<ApiAccess["apiAccess"]>;
    /** Peer addresses of the controllers that this run is going to remove. */
    readonly departingAddresses?: readonly string[];
    /** The lock's record of an interrupted operation (safety.md 11). */
    readonly record?: OperationRecord | undefined;
}

/** The defaults that most repairs share. */
export const REPAIR_DEFAULTS = { uncordon: false, shouldRecheck: false } as const;

const VERDICT_DESCRIPTIONS: Readonly<Record<Verdict, string | undefined>> = {
    VerdictHealthy: undefined,
    VerdictClean: "etcd does not list it as a member",
    VerdictLeaveRequested: "it was asked to leave etcd",
    VerdictLeftCRNotUpdated: "it left etcd, but its EtcdMember object has not been updated yet",
    VerdictMemberLeftCRNeedsCleanup: "it left etcd, but its EtcdMember object still exists",
    VerdictHazardCRMissing: "it is an etcd member, but has no EtcdMember object",
    VerdictOOBRemovalStaleCR: "it was removed from etcd outside pulumi-mke, and its EtcdMember object is out of date",
    VerdictCorruptedRemoval: "its removal from etcd is incomplete",
    VerdictCRStatusNeverWritten: "k0s never wrote the status of its EtcdMember object",
    VerdictCRStatusStale: "its EtcdMember object contradicts etcd",
    VerdictUnknown: "its etcd members and EtcdMember objects match no known state",
};

export function etcdDrift(verdict: Verdict | undefined): string[] {
    const description = verdict === undefined ? undefined : VERDICT_DESCRIPTIONS[verdict];
    return description === undefined ? [] : [description];
}

/**
 * Combines two repairs. Uses the action of `nodeRepair`, unless that is `nothing` or the action of `metadataRepair` is
 * `fail`.
 */
export function mergeRepairs(nodeRepair: Repair, metadataRepair: Repair): Repair {
    const [primary, secondary] =
        metadataRepair.action === "fail" || nodeRepair.action === "nothing"
            ? [metadataRepair, nodeRepair]
            : [nodeRepair, metadataRepair];
    return {
        ...primary,
        drift: [...nodeRepair.drift, ...metadataRepair.drift],
        uncordon: nodeRepair.uncordon || metadataRepair.uncordon,
        shouldRecheck: primary.shouldRecheck || secondary.shouldRecheck,
    };
}

export function repairFromRefusal({ what, evidence, topic, shouldRecheck, advice }: Refusal): Repair {
    return { ...unrepairableDrift([what, ...evidence], topic), shouldRecheck, ...omitUndefined({ advice }) };
}

export function unrepairableDrift(drift: readonly string[], topic: Topic | undefined): Repair {
    return { ...REPAIR_DEFAULTS, drift, action: "fail", ...omitUndefined({ topic }) };
}

/**
 * True if the node works. Restarting it then counts as a disruption, not as a repair. The `adopt` action only writes
 * metadata.
 */
export function needsNoRepair({ action, isPreventive }: Repair): boolean {
    return isPreventive === true || action === "nothing" || action === "adopt";
}
