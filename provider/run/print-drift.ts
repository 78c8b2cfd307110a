/** Pulumi shows no outputs of an unchanged resource, so drift is logged: each entry once in a run, at every log level. */
import { rowLog } from "../basics/diagnostics";
import { isClusterDrift } from "../model/cluster-drift";
import { reportedSentence, summarizeDrift } from "../model/drift";
import { diagnosticRowOf, type NodeOutputs } from "../state/outputs";
import { isFirstInRun } from "./once";
import type { Run } from "./run";

const STORED_ADVICE = "If that has been repaired, `pulumi up --refresh` ends this warning.";

export function printDrift(run: Run, outs: NodeOutputs): void {
    const log = rowLog(diagnosticRowOf(outs), "info");
    const isNew = (list: string, message: string): boolean =>
        isFirstInRun(run, isClusterDrift(message) ? outs.clusterId : outs.token, list, message);
    const drift = outs.drift.filter(({ message }) => isNew("drift", message));
    if (drift.length > 0) log.line(`drift: ${summarizeDrift(drift)}`, "quiet");
    // A refresh does not declare the resource. Any other command may repeat what an old refresh has stored.
    const isFresh = run.program.resourceOf(outs) === undefined;
    for (const message of outs.reported ?? [])
        if (isNew("reported", message))
            log.warn(reportedSentence(isFresh ? message : `${message.replace(/\.$/, "")}. ${STORED_ADVICE}`));
}
