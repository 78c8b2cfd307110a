/**
 * A live preview dry-runs each operation against the real cluster. This file accounts for the other steps of the same
 * `pulumi up`, which may change the cluster first.
 */
import { shortList } from "../../basics/text";
import { findMemberByAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { DepartingNode } from "../../model/intent";
import type { Topic } from "../../basics/topics";
import { joinVersion } from "../state/controller-versions";
import { findNodeAndMember } from "../state/dead-nodes";
import { withoutNodes } from "./predecessors";
import type { Refusal } from "./refusal";

/** The membership changes that precede an operation. */
export interface MembershipChanges {
    readonly removed: readonly DepartingNode[];
    /** Addresses of controllers that have joined. */
    readonly joined: readonly string[];
}

/** The cluster once these changes have succeeded. A healthy controller that rejoins at its address keeps its member. */
export function predictCluster(cluster: ClusterFacts, { removed, joined }: MembershipChanges): ClusterFacts {
    const isRejoining = (node: DepartingNode): boolean =>
        joined.includes(node.host) && findNodeAndMember(node, cluster).member?.health === "healthy";
    const rejoiningHosts = removed.filter(isRejoining).map(({ host }) => host);
    const remainingCluster = withoutNodes(
        cluster,
        removed.filter((node) => !isRejoining(node)),
    );
    const addedHosts = [...new Set(joined)].filter(
        (host) => !rejoiningHosts.includes(host) && findMemberByAddress(remainingCluster.members, host) === undefined,
    );
    return {
        ...remainingCluster,
        members: [
            ...remainingCluster.members,
            // Negative IDs mark the predicted members, because real IDs are unsigned.
            ...addedHosts.map((name, index) => ({ ...HEALTHY_VOTER, id: BigInt(-1 - index), name, peerHosts: [name] })),
        ],
        controlNodes: [
            ...remainingCluster.controlNodes,
            ...addedHosts.map((name) => ({ name, uid: name, addresses: [name], k0sVersion: joinVersion(cluster) })),
        ],
    };
}

/** Leaves out the members that `predictCluster` has added: nothing listens on their ports yet. */
export function withoutFutureMembers(cluster: ClusterFacts): ClusterFacts {
    return { ...cluster, members: cluster.members.filter(({ id }) => id >= 0n) };
}

const HEALTHY_VOTER = { learner: false, health: "healthy" } as const;

/** What is known about an operation besides the facts of its dry run. */
export interface ForecastContext {
    /** The names of resources that change earlier in the run, and whose effect on the cluster is not predicted. */
    readonly earlierSteps: readonly string[];
    /**
     * A delete that the engine runs after all creates and updates, including those that the preview has not reached
     * yet.
     */
    readonly runsLast?: boolean;
    /** The operation may not take place, or not with these settings. */
    readonly isTentative?: boolean;
    /** The resource's `cluster` input is unknown, and the stack's only known cluster was used instead. */
    readonly isClusterAssumed?: boolean;
    readonly isHostUnreachable?: boolean;
}

/** `error` fails the preview. `open` means that the result cannot be predicted. */
export type Severity = { readonly level: "error" | "warning" } | { readonly level: "open"; readonly reason: string };

/** The runbook topics of refusals that depend only on the host, its identity and the inputs. */
const HOST_TOPICS: readonly (Topic | undefined)[] = [
    "foreign-cluster",
    "second-cluster",
    "other-owner",
    "wrong-role",
    "name-taken",
    "directories",
    "k0s-settings",
    "upgrade-refused",
];

/** The topics of refusals that concern other nodes or clients, which may change before the operation starts. */
const CLUSTER_TOPICS: readonly (Topic | undefined)[] = [
    "quorum",
    "unhealthy-bystander",
    "ghost-member",
    "stranded-workers",
    "version-mismatch",
    "leave-in-progress",
    "lock-held",
    "living-node",
    "lone-controller",
];

/** Decides how the preview reports a refusal. It is an error only if no other step of the run can remove its cause. */
export function severityOf(refusal: Refusal, context: ForecastContext): Severity {
    const { topic, stage, isDefinitive, shouldRecheck, mayResolveInRun } = refusal;
    const { earlierSteps, runsLast, isTentative, isClusterAssumed, isHostUnreachable } = context;
    const unpredictable = (reason: string): Severity => ({ level: "open", reason });
    const definiteSeverity: Severity = { level: isTentative === true ? "warning" : "error" };
    if (stage === "pre-flight") return definiteSeverity;
    if (isClusterAssumed === true) return unpredictable("its `cluster` is not known yet");
    if (shouldRecheck) return unpredictable("this state may be transient");
    if (mayResolveInRun === true) return unpredictable("this run may remove the affected nodes first");
    if (isHostUnreachable === true) return { level: "warning" };
    if (HOST_TOPICS.includes(topic)) return definiteSeverity;
    if (runsLast === true) return unpredictable("deletes run last, after steps that may change this");
    if (earlierSteps.length > 0)
        return unpredictable(`it depends on the earlier changes to ${shortList(earlierSteps)}`);
    return CLUSTER_TOPICS.includes(topic) && isDefinitive !== true ? { level: "warning" } : definiteSeverity;
}

/**
 * A PodDisruptionBudget that blocks a drain fails the preview only if the drain is certain to run next, to time out,
 * and to abort the operation.
 */
export function isDrainFatal(
    { isPermanent }: { readonly isPermanent: boolean },
    onFailure: "continue" | "fail" | undefined,
    { runsLast, isTentative }: ForecastContext,
): boolean {
    return isPermanent && onFailure === "fail" && runsLast !== true && isTentative !== true;
}
