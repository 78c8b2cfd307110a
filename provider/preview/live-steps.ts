import type { Membership } from "../decide/plans/forecast";
import type { FutureNode } from "../decide/plans/future-joins";
import { shareAddress } from "../model/addresses";
import type { ControllerAddress } from "../model/inputs";
import type { DepartingNode } from "../model/intent";

/** What one change of the run does to its cluster. */
export interface Step {
    /** undefined if the preview could not determine it. */
    readonly clusterId: string | undefined;
    readonly removes?: DepartingNode;
    /** The address of a controller that joins, or a placeholder if it is unknown. */
    readonly joins?: string;
    /** The name of a resource whose effect is not predicted, such as a repair or an upgrade. */
    readonly changes?: string;
    /** True if Pulumi runs this step after all creates and updates. */
    readonly runsLast?: boolean;
}

/**
 * The changes that a live preview has checked so far, in Pulumi's order. A preview applies nothing, so later checks use
 * this list to predict the cluster that their operation will find.
 */
export class EarlierSteps {
    private readonly steps: Step[] = [];
    /** The controllers of each cluster whose control plane changes, by cluster ID. */
    readonly clusters = new Map<string, readonly ControllerAddress[]>();
    /** Whether a control plane with `bootstrap` may create a cluster in this run, by component. */
    readonly bootstraps = new Map<string | undefined, boolean>();
    /**
     * Controller lists in which no controller responded, cached so that a large pool waits for the timeout only once.
     */
    readonly unreachable = new Set<string>();
    private readonly newNodes: (FutureNode & Pick<Step, "clusterId">)[] = [];

    /** Records a node that is about to join, and returns those that join the same cluster before it. */
    addNode(node: FutureNode, clusterId: string | undefined): FutureNode[] {
        const { owner, role } = node.inputs;
        const isOther = ({ inputs }: FutureNode): boolean => inputs.owner !== owner || inputs.role !== role;
        const earlier = this.newNodes.filter((other) => other.clusterId === clusterId && isOther(other));
        this.newNodes.push({ ...node, clusterId });
        return earlier;
    }

    add(step: Step): void {
        this.steps.push(step);
    }

    mayBootstrap(): boolean {
        return [...this.bootstraps.values()].includes(true);
    }

    /**
     * Summarises the steps that precede an operation in this cluster. `after` names the resources whose effect could
     * not be predicted.
     */
    before(clusterId: string | undefined, runsLast = false): Membership & { readonly after: readonly string[] } {
        const done = this.steps.filter((step) => runsLast || step.runsLast !== true);
        const own = done.filter((step) => step.clusterId === clusterId);
        const possible = done.filter((step) => [undefined, clusterId].includes(step.clusterId));
        return {
            removed: own.flatMap(({ removes }) => removes ?? []),
            joined: own.flatMap(({ joins }) => joins ?? []),
            after: [...new Set(possible.flatMap(({ changes }) => changes ?? []))],
        };
    }

    /** The node that an earlier step removes from this host, in any cluster. */
    removedFrom(host: string): DepartingNode | undefined {
        const immediate = this.steps.filter(({ runsLast }) => runsLast !== true);
        return immediate
            .flatMap(({ removes }) => removes ?? [])
            .find((node) => shareAddress([host], [node.host, node.peerAddress ?? node.host]));
    }
}
