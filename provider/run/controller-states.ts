/**
 * The Pulumi state of the program's controllers, as `diff`, `create` and `update` have shown it in this run. Pulumi
 * passes an operation only its own resource, but a setting that c3's restart brings into effect may have to be undone on
 * c1 (safety.md 39).
 */
import type { DiffResult } from "../state/diff";
import type { NodeOutputs } from "../state/outputs";

export interface ControllerState {
    readonly outs: NodeOutputs;
    /** The outputs before this run's update, once that update has succeeded. */
    readonly previousOuts?: NodeOutputs | undefined;
    /** What Pulumi still has to do with the resource. */
    readonly pendingStep?: "update" | "replace" | undefined;
}

export class ControllerStates {
    private readonly byOwner = new Map<unknown, ControllerState>();

    recordDiff(owner: unknown, outs: NodeOutputs, { changes, replaces }: DiffResult): void {
        // A second `diff` describes an old node that has been replaced.
        if (outs.role === "worker" || this.byOwner.has(owner)) return;
        const step = replaces.length > 0 ? "replace" : "update";
        this.byOwner.set(owner, { outs, pendingStep: changes ? step : undefined });
    }

    recordApplied(outs: NodeOutputs, previousOuts?: NodeOutputs): void {
        if (outs.role !== "worker") this.byOwner.set(outs.owner, { outs, previousOuts });
    }

    find(owner: string): ControllerState | undefined {
        return this.byOwner.get(owner);
    }

    listInCluster(clusterId: string | undefined): ControllerState[] {
        return [...this.byOwner.values()].filter(({ outs }) => outs.clusterId === clusterId);
    }
}
