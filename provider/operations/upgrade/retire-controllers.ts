import { formatMessage } from "../../basics/message";
import { isFailure, REFUSAL } from "../../basics/errors";
import { haveCommonAddress } from "../../model/addresses";
import type { NodeInputs } from "../../model/inputs";
import { minorsBehind } from "../../model/versions/k0s-version";
import { upgradeTarget } from "../../model/versions/upgrade";
import type { Replacement } from "../../run/replacements";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import { runDelete } from "../delete/delete";
import { logOf } from "../reconcile/target";

/**
 * Removes replaced controllers of an older minor version before a worker moves to the new version (safety.md 26).
 *
 * For example, the program replaces c1 (1.34) with c2 (1.35), and upgrades w1 to 1.35. A kubelet must not be newer than
 * any API server, so c1 must leave before w1 is upgraded. Pulumi would delete c1 only at the end of the update, so the
 * operation on w1 removes c1 here. Pulumi's later delete of c1 finds nothing left to do.
 */
export async function retireOldControllers(run: Run, worker: NodeInputs): Promise<void> {
    const targetVersion = upgradeTarget(worker);
    if (worker.role !== "worker" || targetVersion === undefined) return;
    const controllerHosts = worker.cluster.controllers.map(({ host }) => host);
    await retireControllersBehind(run, targetVersion, controllerHosts);
}

/** `controllerHosts` are the cluster's controllers in the current program. */
export async function retireControllersBehind(
    run: Run,
    targetVersion: string,
    controllerHosts: readonly string[],
): Promise<void> {
    // `old` is the state of the replaced node (c1), and `host` is the address of its replacement (c2). With
    // `deletesFirst`, Pulumi itself deletes the old node before it creates the replacement.
    const blocksWorkerUpgrade = ({ old, host, deletesFirst }: Replacement): boolean =>
        old.role !== "worker" &&
        !deletesFirst &&
        haveCommonAddress([host], controllerHosts) &&
        minorsBehind(old.k0sVersion ?? targetVersion, targetVersion) > 0;
    // A replacement is "confirmed" once Pulumi goes ahead with it, which the option `protect` prevents.
    const oldControllers = run.program.replacements
        .listConfirmed()
        .filter(blocksWorkerUpgrade)
        .map(({ old }) => old);
    // The old node's resource now describes the replacement, so "joined" means that the replacement has joined.
    const isRemovable = (old: NodeOutputs): boolean =>
        old.lifecycle?.retainOnDelete !== true && run.program.resourceOf(old)?.progress === "joined";
    const [first] = oldControllers;
    if (first === undefined || !oldControllers.every(isRemovable)) return;
    await run.rolloutOf(first.clusterId).removeReplacedOnce(() => removeControllers(run, oldControllers));
}

/**
 * If a safety check refuses a removal, logs a warning, and the workers stay on the old version. Throwing would make
 * Pulumi skip the deletes at the end of the update, and those deletes may resolve the cause of the refusal.
 */
async function removeControllers(run: Run, oldControllers: readonly NodeOutputs[]): Promise<void> {
    for (const old of oldControllers.filter((controller) => !run.inFlight.hasRemoved(controller.host))) {
        const log = logOf(inputsFromOutputs(old));
        log.line(`removing ${old.host} now, because the workers must not be newer than its API server`, "quiet");
        try {
            await runDelete(run, old, { isEarly: true });
        } catch (error) {
            if (!isFailure(error, REFUSAL)) throw error;
            log.warn(
                formatMessage({
                    what: `${old.host} cannot be removed before the workers`,
                    evidence: [error.details.what, error.diagnosis.evidence],
                }),
            );
            return;
        }
    }
}
