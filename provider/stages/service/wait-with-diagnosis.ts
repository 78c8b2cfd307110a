import { classify } from "../../basics/concerns";
import { Deadline, type PollResult, throttled, waitFor, type WaitOptions } from "../../basics/deadline";
import { adviceText, CommandError, recover, TimeoutError } from "../../basics/errors";
import { bestEffort } from "../../basics/best-effort";
import { analyzeK0sLog } from "../../decide/host/k0s-log";
import {
    type StartupDiagnosis,
    diagnoseStartup,
    type EtcdPeer,
    type PodEvidence,
} from "../../decide/host/startup-diagnosis";
import type { NodeInputs } from "../../model/inputs";
import { redactToSingleLine } from "../../model/options/secrets";
import { checkWrites } from "../health/writes";
import type { InstallContext } from "../operation";

type DiagnosisTarget = EtcdPeer & Pick<InstallContext, "target" | "kind" | "nodeName" | "inputs" | "progress" | "log">;

/** Milliseconds between two diagnoses. A healthy node is usually up before the first. */
const DIAGNOSIS_INTERVALS = { interval: 4000, maxInterval: 15_000 };
const EVIDENCE_TIMEOUT = 5000;
/**
 * How many log lines are searched. A kubelet that cannot reach the API logs dozens between two attempts to start a pod.
 */
const LOG_LINES = 400;
const MAX_DETAIL_LINES = 8;
/**
 * Milliseconds before progress messages quote unrecognised log errors. Even a healthy k0s logs errors while it starts.
 */
const STARTUP_GRACE_MS = 120_000;

export interface DiagnosedWaitOptions<T> extends Omit<WaitOptions<T>, "host" | "advice"> {
    /** The last sentence of the advice for a recognised cause. By default it tells the user to rerun `pulumi up`. */
    readonly retryAdvice?: string | undefined;
    /** The error's advice if the cause is not recognised. */
    readonly advice?: () => string;
    /**
     * Reads the awaited pods for the diagnosis. Gets a separate deadline, because it is also called after the wait has
     * timed out.
     */
    readonly readPods?: (deadline: Deadline) => Promise<PodEvidence | undefined>;
}

/**
 * Like `waitFor`, for a condition that depends on a host's k0s service. While waiting, searches the service's log and
 * the pods' statuses for the cause of the delay. Reports that cause in progress messages and in the error, and fails
 * early if the cause is permanent.
 */
export async function waitWithDiagnosis<T>(operation: DiagnosisTarget, options: DiagnosedWaitOptions<T>): Promise<T> {
    const { advice, readPods, retryAdvice = "Then run `pulumi up` again.", ...wait } = options;
    const { stage, deadline } = wait;
    const { inputs, target } = operation;
    let cause: StartupDiagnosis | undefined;
    const updateCause = throttled(DIAGNOSIS_INTERVALS, async () => {
        cause = await findCause(operation, readPods, cause);
    });
    const currentAdvice = (): string | undefined =>
        cause?.advice === undefined ? advice?.() : adviceText([cause.advice, retryAdvice]);
    const poll = async (): Promise<PollResult<T>> => {
        await updateCause();
        await checkWrites(operation, { output: cause ? formatEvidence(cause, inputs) : "" });
        const result = await wait.poll();
        if ("done" in result || cause?.isPermanent !== true) return result;
        throw new CommandError({
            stage,
            host: target.address,
            what: appendCause(result.pendingReason, cause.summary, inputs),
            ...classify(result),
            evidence: formatEvidence(cause, inputs),
            advice: currentAdvice(),
        });
    };
    const startedAt = performance.now();
    const reportProgress = (status: string): void => {
        const isInGracePeriod = performance.now() - startedAt < STARTUP_GRACE_MS;
        const lastError = isInGracePeriod ? undefined : cause?.details.at(-1);
        const summary = cause?.summary ?? (lastError && `last error: ${lastError}`);
        deadline.reportStatus(appendCause(status, summary, inputs));
    };
    const result = waitFor({ ...wait, host: target.address, deadline: deadline.withListener(reportProgress), poll });
    return recover(result, ["timeout"], async (error) => {
        cause = await findCause(operation, readPods, cause);
        throw new TimeoutError({
            ...error.details,
            what: appendCause(error.details.what, cause.summary, inputs),
            evidence: formatEvidence(cause, inputs),
            advice: currentAdvice(),
        });
    });
}

function appendCause(text: string, summary: string | undefined, inputs: NodeInputs): string {
    return summary === undefined ? text : `${text}; ${redactToSingleLine(summary, inputs)}`;
}

function formatEvidence({ details }: StartupDiagnosis, inputs: NodeInputs): string {
    return details
        .slice(-MAX_DETAIL_LINES)
        .map((line) => redactToSingleLine(line, inputs))
        .join("\n");
}

/** Diagnoses the delay from k0s's log and the pods' statuses. A failure to read either is ignored. */
async function findCause(
    { target, kind, inputs, nodeName, peerAddress, clusterFacts }: DiagnosisTarget,
    readPods: DiagnosedWaitOptions<unknown>["readPods"],
    previous: StartupDiagnosis | undefined,
): Promise<StartupDiagnosis> {
    const deadline = Deadline.after(EVIDENCE_TIMEOUT);
    const [log = "", pods] = await Promise.all([
        bestEffort(target.journal(kind, LOG_LINES, deadline)),
        readPods && bestEffort(readPods(deadline)),
    ]);
    const subject = { nodeName, peerAddress, clusterFacts, dataDir: inputs.dataDir, isWorker: kind === "worker" };
    return diagnoseStartup(subject, { observedAt: performance.now(), log: analyzeK0sLog(log), pods }, previous);
}
