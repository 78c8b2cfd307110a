/** Pulumi shows no outputs of an unchanged resource, so drift is logged: each entry once in a run, at every log level. */
import { formatMessage } from "../basics/message";
import { rowLog } from "../basics/diagnostics";
import { type Drift, isClusterDrift } from "../model/drift";
import { describeDrift, reportedSentence, summarizeDrift } from "../model/drift-sentences";
import type { RawObject } from "../model/raw-object";
import { withoutOutdatedVersion } from "../model/versions/upgrade";
import { diagnosticRowOf, type NodeOutputs } from "../state/outputs";
import { versionInputsOf } from "../state/pending-upgrade";
import { isFirstInRun } from "./once";
import type { Run } from "./run";

const STORED_ADVICE = "If that has been repaired, `pulumi up --refresh` ends this warning.";

/** Omits what this run's update repairs, and a stored `k0s.version` that the new inputs apply or no longer declare. */
export function withUnaddressedDrift(outs: NodeOutputs, news: RawObject): NodeOutputs {
    return { ...outs, drift: [], reported: withoutOutdatedVersion(outs.reported ?? [], versionInputsOf(news)) };
}

export function printDrift(run: Run, outs: NodeOutputs): void {
    const log = rowLog(diagnosticRowOf(outs), "info");
    const isNew = (list: string, entry: Drift): boolean =>
        isFirstInRun(run, isClusterDrift(entry) ? outs.clusterId : outs.token, list, describeDrift(entry));
    const drift = outs.drift.filter((entry) => isNew("drift", entry));
    if (drift.length > 0) log.line(`drift: ${summarizeDrift(drift)}`, "quiet");
    // A refresh does not declare the resource. Any other command may repeat what an old refresh has stored.
    const isFresh = run.program.resourceOf(outs) === undefined;
    const reported = (outs.reported ?? []).filter((entry) => isNew("reported", entry));
    for (const sentence of reported.map(describeDrift))
        log.warn(formatMessage({ what: reportedSentence(sentence), advice: isFresh ? undefined : STORED_ADVICE }));
}
