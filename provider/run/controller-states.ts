/**
 * The Pulumi state of the program's controllers, as `diff`, `create` and `update` have shown it in this run. Pulumi
 * passes an operation only its own resource, but a setting that c3's restart brings into effect may have to be undone on
 * c1 (safety.md 39).
 */
import type { DiffResult } from "../state/diff";
import type { NodeOutputs, WorkerSettingsRevision } from "../state/outputs";
import { latestRevision } from "../state/worker-settings";
import { EarlyWorkers } from "./early-workers";

export interface ControllerState {
    readonly outs: NodeOutputs;
    /** The outputs before this run's update, once that update has succeeded. */
    readonly previousOuts?: NodeOutputs | undefined;
    /** The update has deferred a setting that cuts workers off. */
    readonly defersCutOff?: boolean;
    /** What Pulumi still has to do with the resource. */
    readonly pendingStep?: "update" | "replace" | undefined;
}

export class ControllerStates {
    readonly earlyWorkers = new EarlyWorkers();
    private readonly byOwner = new Map<unknown, ControllerState>();

    /** By cluster ID. A preview runs no update, so it records what the updates would store. */
    private readonly predictions = new Map<string | undefined, WorkerSettingsRevision | undefined>();

    recordDiff(owner: unknown, outs: NodeOutputs, { changes, replaces }: DiffResult): void {
        // A second `diff` describes an old node that has been replaced.
        if (outs.role === "worker" || this.byOwner.has(owner)) return;
        const step = replaces.length > 0 ? "replace" : "update";
        this.byOwner.set(owner, { outs, pendingStep: changes ? step : undefined });
    }

    recordApplied(outs: NodeOutputs, previousOuts?: NodeOutputs, { defersCutOff = false } = {}): void {
        this.earlyWorkers.recordApplied(outs);
        if (outs.role !== "worker") this.byOwner.set(outs.owner, { outs, previousOuts, defersCutOff });
    }

    predictRevision(clusterId: string | undefined, revision: WorkerSettingsRevision | undefined): void {
        this.predictions.set(clusterId, revision);
    }

    /** The revision of the worker settings that the cluster's workers must have. */
    revisionOf(clusterId: string | undefined): WorkerSettingsRevision | undefined {
        return latestRevision([
            ...this.listInCluster(clusterId).map(({ outs }) => outs),
            { workerSettings: this.predictions.get(clusterId) },
        ]);
    }

    find(owner: string): ControllerState | undefined {
        return this.byOwner.get(owner);
    }

    listInCluster(clusterId: string | undefined): ControllerState[] {
        return [...this.byOwner.values()].filter(({ outs }) => outs.clusterId === clusterId);
    }
}
