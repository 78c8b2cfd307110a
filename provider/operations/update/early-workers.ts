import { settleAll } from "../../basics/settle-all";
import type { Run } from "../../run/run";
import { isBehind } from "../../state/worker-settings";
import { deferredError, requireNoDeferredCutOff } from "./follow-controllers";
import { redirectWorker } from "./rolling-update";

/** Restarts the workers that Pulumi has finished with before their controllers (run/early-workers.ts). */
export async function restartEarlyWorkers(run: Run): Promise<void> {
    const { controllers, announced } = run.outputs;
    if (run.program.nodes().some(({ kind, progress }) => kind === "controller" && progress !== "joined")) return;
    await settleAll(
        ...controllers.earlyWorkers.takeDue().map(async (worker) => {
            requireNoDeferredCutOff(controllers.listInCluster(worker.clusterId), worker);
            announced.set(worker.token, "restart");
            const isDone = await redirectWorker(run, worker);
            const isCutOff = isBehind(
                { ...worker, workerSettings: undefined },
                controllers.revisionOf(worker.clusterId),
            );
            if (!isDone && isCutOff) throw deferredError(worker, worker.nodeName);
        }),
    );
}
