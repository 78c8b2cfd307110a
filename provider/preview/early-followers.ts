import { rowLog } from "../basics/diagnostics";
import { declaredVersion } from "../model/versions/target-version";
import { nodeKindOf } from "../model/inputs";
import { worstImpact } from "../model/rollout/impact";
import { withTargetVersion } from "../operations/upgrade/target-version";
import type { Run } from "../run/run";
import type { VersionEntry } from "../run/versions";
import type { DiffResult } from "../state/diff";
import { diagnosticRowOf } from "../state/outputs";
import { FOLLOWER_REASON } from "../state/pending-upgrade";
import { announceUpdate } from "./effects";

/** Records a `diff`. A controller's also announces the upgrade of the workers that Pulumi has planned before it. */
export async function recordVersionDiff(
    run: Run,
    { id, outs, inputs }: Pick<VersionEntry, "id" | "outs" | "inputs">,
    { changes, replaces }: DiffResult,
): Promise<void> {
    // A second `diff` describes an old node that has been replaced.
    if ((run.versions.find(inputs)?.step ?? "stored") !== "stored") return;
    const kind = nodeKindOf(outs.role);
    const step = replaces.length > 0 ? "replacing" : changes ? "planned" : "done";
    run.versions.record({ kind, id, outs, inputs, step });
    if (kind === "worker" || !changes || inputs.targetVersion === undefined) return;
    for (const worker of run.versions.listInCluster("worker", outs.clusterId)) {
        if (worker.step === "replacing" || worker.isHandedOver || worker.inputs.targetVersion !== undefined) continue;
        const news = await withTargetVersion(run, worker.outs, worker.inputs);
        if (news["targetVersion"] === undefined || declaredVersion(news) !== undefined) continue;
        worker.isHandedOver = true;
        const { text, impact } = announceUpdate(worker.outs, news, [], {
            declaredDrain: run.program.declarationOf(worker.outs)?.drain,
        });
        const { announced } = run.outputs;
        announced.set(worker.outs.token, worstImpact([announced.get(worker.outs.token) ?? "none", impact]));
        rowLog(diagnosticRowOf(worker.outs), "info").line(`${FOLLOWER_REASON}. Effect: ${text}`);
    }
}
