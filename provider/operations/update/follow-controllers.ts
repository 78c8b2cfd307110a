/**
 * Keeps the `workerSettings` output (state/worker-settings.ts). A deferred update normally succeeds, but here that would
 * let Pulumi go on to delete the load balancer that the workers still use. The workers fail the run in that case, and not
 * the controllers, because the update of a later controller may be what unblocks an earlier one.
 */
import { RefusedError } from "../../basics/errors";
import { listUpdateChanges } from "../../model/settings/changes";
import { hasDrift } from "../../model/drift";
import type { StoredInputs } from "../../model/inputs";
import { previewsLive, recoveryCommand } from "../../model/program/preview-mode";
import type { NodeOutputs, WorkerSettingsRevision } from "../../state/outputs";
import { needsUpgrade } from "../../state/pending-upgrade";
import { isBehind, nextRevision } from "../../state/worker-settings";
import type { UpdateRequest } from "./update-attempt";
import type { ControllerState } from "../../run/controller-states";

export function revisionAfterUpdate(
    { run, olds, newInputs }: UpdateRequest,
    outs: NodeOutputs,
    revision = olds.workerSettings,
): WorkerSettingsRevision | undefined {
    if (outs.role !== "worker") {
        const { controllers } = run.outputs;
        const next = nextRevision(revision, listUpdateChanges(olds, newInputs));
        if (!controllers.earlyWorkers.hasAny(olds.clusterId) || !previewsLive({ ...newInputs })) return next;
        // Pulumi stores no revision for an early worker. After a kill, the live preview finds the mark on its Node instead.
        controllers.predictRevision(olds.clusterId, next);
        return olds.workerSettings;
    }
    const isDeferred = hasDrift(outs.drift, "update-deferred", "maintenance-pending") || needsUpgrade(outs, newInputs);
    if (isDeferred && isBehind(olds, revision, "urgent")) throw deferredError(olds, olds.nodeName);
    return isDeferred || outs.status === "unreachable" ? olds.workerSettings : revision;
}

/** True if a controller's update has left a setting that cuts workers off to a later run. */
export function defersCutOff(outs: NodeOutputs, newInputs: StoredInputs): boolean {
    return listUpdateChanges(outs, newInputs).some((change) => change.cutsOffWorkers);
}

export function requireControllersDone(
    { run, olds }: UpdateRequest,
    revision: WorkerSettingsRevision | undefined,
): void {
    if (isBehind(olds, revision, "urgent"))
        requireNoDeferredCutOff(run.outputs.controllers.listInCluster(olds.clusterId), olds);
}

/** A join token stands for its instances here, and passes no `worker`. */
export function requireNoDeferredCutOff(controllers: readonly ControllerState[], worker?: NodeOutputs): void {
    const deferred = controllers.find((state) => state.defersCutOff)?.outs;
    if (deferred !== undefined) throw deferredError(worker ?? deferred, deferred.nodeName);
}

export function deferredError(node: NodeOutputs, deferredNode: string): RefusedError {
    return new RefusedError({
        stage: "waiting for its turn",
        host: node.host,
        what: `the update of ${deferredNode} was deferred, but workers may lose the API until every node has the new settings`,
        advice: [
            `Fix the cause that the warning names, then run ${recoveryCommand(node)}.`,
            "To update another node first, add `--target`.",
        ],
        concern: "k0s-settings",
    });
}
