import { settleAll } from "../../basics/settle-all";
import type { Run } from "../../run/run";
import { isBehind } from "../../state/worker-settings";
import { deferredError, requireNoDeferredCutOff } from "./follow-controllers";
import { redirectWorker } from "./rolling-update";
import { isFailure } from "../../basics/errors";
import { recoveryCommand } from "../../model/program/preview-mode";
import type { NodeOutputs } from "../../state/outputs";

/** Restarts the workers that Pulumi has finished with before their controllers (run/early-workers.ts). */
export async function restartEarlyWorkers(run: Run): Promise<void> {
    if (run.program.nodes().some(({ kind, progress }) => kind === "controller" && progress !== "joined")) return;
    await restartAll(run, run.outputs.controllers.earlyWorkers.takeDue());
}

/** One worker's interrupted restart blocks the others, so those are tried again after any success. */
async function restartAll(run: Run, workers: readonly NodeOutputs[]): Promise<void> {
    const blocked: NodeOutputs[] = [];
    await settleAll(
        ...workers.map(async (worker) => {
            if (!(await restart(run, worker))) blocked.push(worker);
        }),
    );
    if (blocked.length < workers.length) return restartAll(run, blocked);
    const cutOff = blocked.find((worker) =>
        isBehind(
            { ...worker, workerSettings: undefined },
            run.outputs.controllers.revisionOf(worker.clusterId),
            "urgent",
        ),
    );
    if (cutOff !== undefined) throw deferredError(cutOff, cutOff.nodeName);
}

async function restart(run: Run, worker: NodeOutputs): Promise<boolean> {
    requireNoDeferredCutOff(run.outputs.controllers.listInCluster(worker.clusterId), worker);
    run.outputs.announced.set(worker.token, "restart");
    return redirectWorker(run, worker).catch((error: unknown) => {
        const advice = `${worker.nodeName} has yet to load the controllers' settings: run ${recoveryCommand(worker)}.`;
        throw isFailure(error) ? error.withAddedAdvice(advice) : error;
    });
}
