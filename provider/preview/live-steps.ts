import type { MembershipChanges } from "../decide/plans/forecast";
import type { FutureNode } from "../decide/plans/future-joins";
import { haveCommonAddress } from "../model/addresses";
import type { ControllerAddress } from "../model/inputs";
import type { DepartingNode } from "../model/intent";

/** What one change of the run does to its cluster. */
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

/**
 * The changes that a live preview has checked so far, in Pulumi's order. A preview applies nothing, so later checks use
 * this list to predict the cluster that their operation will find.
 */
export class EarlierSteps {
    private readonly steps: PredictedStep[] = [];
    /** The controllers of each cluster whose control plane changes, by cluster ID. */
    readonly controllersByCluster = new Map<string, readonly ControllerAddress[]>();
    /** Whether a control plane with `bootstrap` may create a cluster in this run, by component. */
    readonly mayBootstrapByComponent = new Map<string | undefined, boolean>();
    /**
     * Controller lists in which no controller responded, cached so that a large pool waits for the timeout only once.
     */
    readonly unreachableHostLists = new Set<string>();
    private readonly newNodes: (FutureNode & Pick<PredictedStep, "clusterId">)[] = [];

    /** Records a node that is about to join, and returns those that join the same cluster before it. */
    addJoiningNode(node: FutureNode, clusterId: string | undefined): FutureNode[] {
        const { owner, role } = node.inputs;
        const isOtherNode = ({ inputs }: FutureNode): boolean => inputs.owner !== owner || inputs.role !== role;
        const earlierNodes = this.newNodes.filter((other) => other.clusterId === clusterId && isOtherNode(other));
        this.newNodes.push({ ...node, clusterId });
        return earlierNodes;
    }

    add(step: PredictedStep): void {
        this.steps.push(step);
    }

    mayBootstrap(): boolean {
        return [...this.mayBootstrapByComponent.values()].includes(true);
    }

    /** Summarises the steps that precede an operation in this cluster. */
    summarizeBefore(
        clusterId: string | undefined,
        runsLast = false,
    ): MembershipChanges & { readonly unpredictedResources: readonly string[] } {
        const precedingSteps = this.steps.filter((step) => runsLast || step.runsLast !== true);
        const clusterSteps = precedingSteps.filter((step) => step.clusterId === clusterId);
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
