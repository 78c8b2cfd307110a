import { Deadline, type PollResult, throttled, waitFor, type WaitOptions } from "../../basics/deadline";
import { CommandError, TimeoutError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { findingsIn } from "../../decide/host/k0s-log";
import { type Cause, diagnose, type PodEvidence } from "../../decide/host/wait-cause";
import { redactedLine } from "../../model/secrets";
import type { Installation } from "../operation";

type Subject = Pick<Installation, "target" | "kind" | "nodeName" | "inputs">;

/** Milliseconds between two diagnoses. A healthy node is usually up before the first. */
const PAUSES = { interval: 4000, maxInterval: 15_000 };
const EVIDENCE_TIMEOUT = 5000;
/**
 * How many log lines are searched. A kubelet that cannot reach the API logs dozens between two attempts to start a pod.
 */
const LOG_LINES = 400;
const DETAILS_SHOWN = 8;
/**
 * Milliseconds before progress messages quote unrecognised log errors. Even a healthy k0s logs errors while it starts.
 */
const USUAL_WAIT = 120_000;

export interface ExplainedWait<T> extends Omit<WaitOptions<T>, "host" | "advice"> {
    /** The last sentence of the advice for a recognised cause. By default it tells the user to rerun `pulumi up`. */
    readonly retry?: string | undefined;
    /** The error's advice if the cause is not recognised. */
    readonly advice?: () => string;
    /**
     * Reads the awaited pods for the diagnosis. Gets a separate deadline, because it is also called after the wait has
     * timed out.
     */
    readonly pods?: (deadline: Deadline) => Promise<PodEvidence | undefined>;
}

/**
 * Like `waitFor`, for a condition that depends on a host's k0s service. While waiting, searches the service's log and
 * the pods' statuses for the cause of the delay. Reports that cause in progress messages and in the error, and fails
 * early if the cause is permanent.
 */
export async function explainedWait<T>(operation: Subject, options: ExplainedWait<T>): Promise<T> {
    const { advice, pods, retry = "Then run `pulumi up` again.", ...wait } = options;
    const { stage, deadline } = wait;
    const { inputs, target } = operation;
    let cause: Cause | undefined;
    const updateCause = throttled(PAUSES, async () => {
        cause = await findCause(operation, pods, cause);
    });
    const withCause = (text: string, summary = cause?.summary): string =>
        summary === undefined ? text : `${text}; ${redactedLine(summary, inputs)}`;
    const explanation = (): { readonly output: string | undefined; readonly advice: string | undefined } => ({
        output: cause?.details
            .slice(-DETAILS_SHOWN)
            .map((line) => redactedLine(line, inputs))
            .join("\n"),
        advice: cause?.advice === undefined ? advice?.() : `${cause.advice} ${retry}`,
    });
    const poll = async (): Promise<PollResult<T>> => {
        await updateCause();
        const found = await wait.poll();
        if ("done" in found || cause?.isPermanent !== true) return found;
        throw new CommandError({
            stage,
            host: target.address,
            what: withCause(found.seen),
            topic: found.topic,
            ...explanation(),
        });
    };
    const started = performance.now();
    const report = (seen: string): void => {
        const last = performance.now() - started < USUAL_WAIT ? undefined : cause?.details.at(-1);
        deadline.reportStatus(withCause(seen, cause?.summary ?? (last && `last error: ${last}`)));
    };
    try {
        return await waitFor({ ...wait, host: target.address, deadline: deadline.withListener(report), poll });
    } catch (error) {
        if (!(error instanceof TimeoutError)) throw error;
        cause = await findCause(operation, pods, cause);
        throw new TimeoutError({ ...error.details, what: withCause(error.details.what), ...explanation() });
    }
}

/** Diagnoses the delay from k0s's log and the pods' statuses. A failure to read either is ignored. */
async function findCause(
    { target, kind, nodeName, inputs }: Subject,
    readPods: ExplainedWait<unknown>["pods"],
    previous: Cause | undefined,
): Promise<Cause> {
    const deadline = Deadline.after(EVIDENCE_TIMEOUT);
    const [log = "", pods] = await Promise.all([
        optional(target.journal(kind, LOG_LINES, deadline)),
        readPods && optional(readPods(deadline)),
    ]);
    const subject = { nodeName, dataDir: inputs.dataDir, isWorker: kind === "worker" };
    return diagnose(subject, { at: performance.now(), log: findingsIn(log), pods }, previous);
}
