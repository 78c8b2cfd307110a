import { RefusedError } from "../../basics/errors";
import { haveCommonAddress } from "../../model/addresses";
import type { NodeInputs } from "../../model/inputs";
import { minorsBehind } from "../../model/k0s-version";
import { upgradeTarget } from "../../model/upgrade";
import type { Replacement } from "../../run/replacements";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import { remove } from "../delete/delete";
import { logOf } from "../reconcile/target";

/**
 * Removes replaced controllers that run an older minor version before a worker moves to the new version. A kubelet must
 * not be newer than any API server, but Pulumi deletes replaced resources only at the end of the update. Pulumi's own
 * deletes then find nothing left to do (safety.md 26).
 */
export async function retireOldControllers(run: Run, worker: NodeInputs): Promise<void> {
    const targetVersion = upgradeTarget(worker);
    if (worker.role !== "worker" || targetVersion === undefined) return;
    const listedHosts = worker.cluster.controllers.map(({ host }) => host);
    const blocksWorkerUpgrade = ({ old, host, deletesFirst }: Replacement): boolean =>
        old.role !== "worker" &&
        !deletesFirst &&
        haveCommonAddress([host], listedHosts) &&
        minorsBehind(old.k0sVersion ?? targetVersion, targetVersion) > 0;
    const oldControllers = run.program.replacements
        .listConfirmed()
        .filter(blocksWorkerUpgrade)
        .map(({ old }) => old);
    const isRemovable = (old: NodeOutputs): boolean =>
        old.lifecycle?.retainOnDelete !== true && run.program.resourceOf(old)?.progress === "joined";
    const [first] = oldControllers;
    if (first === undefined || !oldControllers.every(isRemovable)) return;
    await run.rolloutOf(first.clusterId).removeReplacedOnce(() => removeControllers(run, oldControllers));
}

/**
 * A refused removal only warns, and the workers stay on the old version. Failing the worker would stop Pulumi before
 * its final deletes, which may remove the cause of the refusal.
 */
async function removeControllers(run: Run, oldControllers: readonly NodeOutputs[]): Promise<void> {
    for (const old of oldControllers.filter((controller) => !run.inFlight.hasRemoved(controller.host))) {
        const log = logOf(inputsFromOutputs(old));
        log.line(`removing ${old.host} now, because the workers must not be newer than its API server`, "quiet");
        try {
            await remove(run, old);
        } catch (error) {
            if (!(error instanceof RefusedError)) throw error;
            log.warn(`${old.host} cannot be removed before the workers: ${error.details.what}`);
            return;
        }
    }
}
