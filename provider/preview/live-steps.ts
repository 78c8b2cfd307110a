/**
 * A live preview is a `pulumi preview` that also connects to the hosts to check each planned change. A preview applies
 * nothing, so each check sees the cluster as it is now. But if c4 joins before c1 is removed, the quorum check for c1
 * must count c4. This module records the changes checked so far, so that later checks can allow for them.
 */
import type { MembershipChanges } from "../decide/preview/live-preview";
import type { LimitedRemoval } from "../decide/preview/minimum";
import type { FutureNode } from "../decide/join/future-joins";
import type { Refusal } from "../decide/plans/refusal";
import { haveCommonAddress } from "../model/addresses";
import type { ClusterFacts } from "../model/cluster";
import type { ControllerAddress } from "../model/inputs";
import type { DepartingNode } from "../model/program/intent";
import type { PlannedChange } from "./planned-change";

/** The predicted effect of one Pulumi step (a create, update or delete) on its cluster. */
export interface PredictedStep {
    /** undefined if the preview could not determine it. */
    readonly clusterId: string | undefined;
    readonly removedNode?: DepartingNode;
    /** The address of a controller that joins, or a placeholder if it is unknown. */
    readonly joiningController?: string;
    /** The name of a resource whose effect is not predicted, such as a repair or an upgrade. */
    readonly unpredictedResource?: string;
    /** True if Pulumi runs this step after all creates and updates. */
    readonly runsLast?: boolean;
}

/** The controller at `host` starts the upgrade of its control plane. */
export interface UpgradeStart {
    readonly host: string;
    readonly prefix: string;
    readonly cluster: ClusterFacts;
    /** By a worker's target version. A pool shares one verdict, which takes a pass over the whole program. */
    readonly refusals: Map<string, Refusal | undefined>;
}

/**
 * Whether the first new node of a control plane that sets `bootstrap` creates a cluster. "needs-cluster" means that it
 * certainly does not, and so must join an existing one.
 */
export type BootstrapVerdict = "may-bootstrap" | "needs-cluster";

/** The steps that the preview has checked so far, in Pulumi's order, and the results that later checks reuse. */
export class EarlierSteps {
    private readonly steps: PredictedStep[] = [];
    /** The controllers of each cluster whose control plane changes, by cluster ID. */
    readonly controllersByCluster = new Map<string, readonly ControllerAddress[]>();
    /** By control plane component. A control plane has no entry until a node that could bootstrap it is previewed. */
    readonly bootstrapVerdicts = new Map<string | undefined, BootstrapVerdict>();
    /**
     * The `cluster.controllers` lists in which no host responded. The workers of a pool share one list, so this saves
     * each of them from waiting for the same timeout.
     */
    readonly unreachableHostLists = new Set<string>();
    /** By cluster ID: the name of a controller that only a second run upgrades. */
    readonly deferredUpgrades = new Map<string, string>();
    /** By the `owner` of each worker that depends on the control plane. */
    readonly upgradeStartsByWorker = new Map<string, UpgradeStart>();
    /** By cluster ID: the deletes that are certain to remove a controller. */
    readonly limitedRemovals = new Map<string, readonly LimitedRemoval[]>();
    /** Those of the changes that have been previewed. A delete is previewed twice. */
    readonly reports = new WeakMap<PlannedChange, { recheck(): Promise<void> }>();
    private readonly newNodes: (FutureNode & Pick<PredictedStep, "clusterId">)[] = [];

    /** Records a node that is about to join, and returns those that join the same cluster before it. */
    addJoiningNode(node: FutureNode, clusterId: string | undefined): FutureNode[] {
        const { owner, role } = node.inputs;
        // `owner` and `role` identify the Pulumi resource. Exclude any earlier entry for the same resource.
        const isOtherNode = ({ inputs }: FutureNode): boolean => inputs.owner !== owner || inputs.role !== role;
        const earlierNodes = this.newNodes.filter((other) => other.clusterId === clusterId && isOtherNode(other));
        this.newNodes.push({ ...node, clusterId });
        return earlierNodes;
    }

    add(step: PredictedStep): void {
        this.steps.push(step);
    }

    mayBootstrap(): boolean {
        return [...this.bootstrapVerdicts.values()].includes("may-bootstrap");
    }

    /**
     * Summarises the steps that Pulumi runs before an operation in this cluster. Pass `runsLast` if that operation is a
     * delete that follows all creates and updates. Only then do the other `runsLast` steps count as preceding it.
     */
    summarizeBefore(
        clusterId: string | undefined,
        runsLast = false,
    ): MembershipChanges & { readonly unpredictedResources: readonly string[] } {
        const precedingSteps = this.steps.filter((step) => runsLast || step.runsLast !== true);
        const clusterSteps = precedingSteps.filter((step) => step.clusterId === clusterId);
        // A step whose cluster is unknown may affect this cluster too.
        const possiblyRelevantSteps = precedingSteps.filter((step) => [undefined, clusterId].includes(step.clusterId));
        return {
            removed: clusterSteps.flatMap(({ removedNode }) => removedNode ?? []),
            joined: clusterSteps.flatMap(({ joiningController }) => joiningController ?? []),
            unpredictedResources: [
                ...new Set(possiblyRelevantSteps.flatMap(({ unpredictedResource }) => unpredictedResource ?? [])),
            ],
        };
    }

    /** The node that an earlier step removes from this host, in any cluster. */
    findNodeRemovedFrom(host: string): DepartingNode | undefined {
        const immediateSteps = this.steps.filter(({ runsLast }) => runsLast !== true);
        return immediateSteps
            .flatMap(({ removedNode }) => removedNode ?? [])
            .find((node) => haveCommonAddress([host], [node.host, node.peerAddress ?? node.host]));
    }
}
