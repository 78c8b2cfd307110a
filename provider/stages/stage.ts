/**
 * Defines "stages". A stage is one named, time-limited step of an operation on a node. For example:
 *
 *     const stopK0s = stage("stopping k0s", 60, (operation: HostContext, deadline: Deadline) => …);
 *     await stopK0s(operation);
 *
 * The call creates the deadline (here 60 seconds), passes it to the body, and logs the step's progress and outcome.
 */
import { withSummarySuffix } from "../basics/message";
import { responseOf } from "../adapters/kube/errors";
import { Deadline, type PollResult, waitFor } from "../basics/deadline";
import { requireEngine } from "../basics/engine";
import { API_UNAVAILABLE, isFailure, reasonOf } from "../basics/errors";
import type { Log } from "../basics/log";
import type { LogLevel } from "../basics/log-levels";
import { withProgressLog } from "../basics/progress";
import type { NodeInputs } from "../model/inputs";
import { scaledDeadline } from "./timing";

/** The context that every stage needs. */
export interface StageContext {
    readonly inputs: NodeInputs;
    readonly log: Log;
}

/**
 * A stage, or several in sequence. Calling it runs it; `titles` lists the stages that the same call would run, without
 * any I/O.
 */
export interface Action<Context, Args extends readonly unknown[] = [], Value = void> {
    (operation: Context, ...args: Args): Promise<Value>;
    readonly titles: (operation: Context, ...args: Args) => readonly string[];
}

export function action<Context, Args extends readonly unknown[], Value>(
    run: (operation: Context, ...args: Args) => Promise<Value>,
    titles: NoInfer<Action<Context, Args>["titles"]>,
): Action<Context, Args, Value> {
    return Object.assign(run, { titles });
}

/** The inputs that set time limits. `T` is `number` for their values in seconds, or `string` for their names. */
interface TimeoutInputs<T> {
    readonly timeouts: Readonly<Record<keyof NodeInputs["timeouts"], T>>;
    readonly drain: { readonly timeout: T };
    readonly maintenance: { readonly timeout: T; readonly rebootTimeout: T };
}

/**
 * How long a stage may take: seconds for `scaledDeadline`, or a selector such as `({ timeouts }) => timeouts.api`. The
 * selector is also applied to the inputs' names, so that a timeout error can name the input to raise.
 */
export type TimeLimit = number | (<T>(inputs: TimeoutInputs<T>) => T);

function createDeadline(limit: TimeLimit, inputs: NodeInputs): Deadline {
    if (typeof limit === "number") return scaledDeadline(limit, inputs);
    // The `maintenance` input is optional, so the selector needs a fallback.
    const seconds = limit({ maintenance: { timeout: 0, rebootTimeout: 0 }, ...inputs });
    const inputName = limit(timeoutInputNames(inputs));
    return Deadline.afterSeconds(seconds, inputName);
}

/** Mirrors the inputs, with each value replaced by its name: `{ timeouts: { api: "timeouts.api", … }, … }`. */
function timeoutInputNames(inputs: NodeInputs): TimeoutInputs<string> {
    const entries = Object.keys(inputs.timeouts).map((name) => [name, `timeouts.${name}`]);
    return {
        timeouts: Object.fromEntries(entries) as TimeoutInputs<string>["timeouts"],
        maintenance: { timeout: "maintenance.timeout", rebootTimeout: "maintenance.rebootTimeout" },
        drain: { timeout: "drain.timeout" },
    };
}

/** An outcome that is logged at another level than the stage's own, or as a warning. */
export interface OutcomeWithLogLevel {
    readonly text: string;
    /** The least verbose log level that shows the outcome, or "warning". */
    readonly logLevel: LogLevel | "warning";
}

/** A stage's result for the log, such as "voter" in "joining etcd … voter after 12.4 s". The default is "done". */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- most stages have nothing to add
export type Outcome = string | OutcomeWithLogLevel | void;

export function warnIfDefined({ log }: Pick<StageContext, "log">, text: string | undefined): void {
    if (text !== undefined) log.warn(text);
}

/** The stage had nothing to do. Only the debug log shows the reason. */
export function nothingToDo(reason: string): OutcomeWithLogLevel {
    return { text: `skipped: ${reason}`, logLevel: "debug" };
}

/** The stage has finished, and its outcome appears as a warning on the resource. */
export function withWarning(text: string): OutcomeWithLogLevel {
    return { text, logLevel: "warning" };
}

/** A stage's return value for its pipeline, together with its outcome for the log. */
export class StageValue<T> {
    constructor(
        readonly value: T,
        readonly outcome: Outcome,
    ) {}
}

/** Returns a value from a stage: `return stageValue(memberId, "voter")`. */
export function stageValue<T>(value: T, outcome?: Outcome): StageValue<T> {
    return new StageValue(value, outcome);
}

type StageResult = Outcome | StageValue<unknown>;
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- used as the result type of a Promise
type ValueOf<Result extends StageResult> = Result extends StageValue<infer T> ? T : void;

/** The body's parameters after the operation, without the deadline, which the stage supplies. */
type StageArgs<Rest extends readonly unknown[]> = Rest extends readonly [...infer Args, Deadline]
    ? Args
    : Required<Rest>;

interface StageOptions {
    /**
     * The stage completes or rolls back the one before it, so it starts even if the Pulumi engine has exited
     * (safety.md 18).
     */
    readonly runsAfterEngineExit?: boolean;
    /**
     * The stage is repeated, within its limit, while the Kubernetes API responds with a transient error such as a
     * failing webhook.
     */
    readonly retriesApi?: boolean;
}

/**
 * Returns a function that defines stages. A stage is one idempotent step of an operation, with a name and a time
 * limit. Its body receives the deadline after the arguments of the call. It logs:
 *
 *     c2: joining etcd …                                         at debug
 *     c2: joining etcd … 10 s so far: member f03 is a learner    at normal
 *     c2: joining etcd … voter after 12.4 s                      at `level`, or at normal after a progress line
 */
function createStageFactory(level: LogLevel) {
    return <Context extends StageContext, Rest extends readonly unknown[], Result extends StageResult>(
        name: string,
        limit: TimeLimit,
        body: (operation: Context, ...rest: Rest) => Promise<Result>,
        { runsAfterEngineExit = false, retriesApi = false }: StageOptions = {},
    ): Action<Context, StageArgs<Rest>, ValueOf<Result>> => {
        const run = async (operation: Context, ...args: StageArgs<Rest>): Promise<ValueOf<Result>> => {
            if (!runsAfterEngineExit) await requireEngine(name);
            const runBody = (deadline: Deadline): Promise<Result> => {
                const bodyArgs = [...args, deadline] as readonly unknown[] as Rest;
                const attempt = (): Promise<Result> => body(operation, ...bodyArgs);
                return retriesApi ? retryTransientApiErrors(name, deadline, attempt) : attempt();
            };
            const stageDeadline = createDeadline(limit, operation.inputs);
            const result = await runWithLogging(operation.log, { name, level }, stageDeadline, runBody);
            return (result instanceof StageValue ? result.value : undefined) as ValueOf<Result>;
        };
        return action(run, () => [name]);
    };
}

/** A check or a bookkeeping step. The default log shows it only if it is slow, warns or fails. */
export const stage = createStageFactory("debug");

/** A step that users want to see, such as a drain or an etcd membership change. The default log shows its result. */
export const loggedStage = createStageFactory("normal");

/**
 * Retries transient Kubernetes API errors only. Other errors are left to the caller, which may, for example, reconnect
 * through another controller.
 */
export async function retryTransientApiErrors<T>(
    name: string,
    deadline: Deadline,
    attempt: () => Promise<T>,
): Promise<T> {
    const poll = async (): Promise<PollResult<PromiseSettledResult<T>>> => {
        const [result] = await Promise.allSettled([attempt()]);
        const error: unknown = result.status === "rejected" ? result.reason : undefined;
        const isTransient = responseOf(error) !== undefined && isFailure(error, API_UNAVAILABLE) && !deadline.expired;
        return isTransient ? { pendingReason: reasonOf(error) } : { done: result };
    };
    const result = await waitFor({ stage: name, deadline, poll, waitsInCalls: true });
    if (result.status === "rejected") throw result.reason;
    return result.value;
}

async function runWithLogging<Result extends StageResult>(
    log: Log,
    { name, level }: { readonly name: string; readonly level: LogLevel },
    limit: Deadline,
    body: (deadline: Deadline) => Promise<Result>,
): Promise<Result> {
    log.line(`${name} …`, "debug");
    const startedAt = performance.now();
    const elapsed = (): string => `${((performance.now() - startedAt) / 1000).toFixed(1)} s`;
    const progress = { isLogged: false };
    const progressLog: Log = {
        ...log,
        line: (text) => {
            progress.isLogged = true;
            log.line(text);
        },
    };
    try {
        const result = await withProgressLog(progressLog, name, limit, body);
        const outcome = outcomeOf(result);
        const { text, logLevel } = typeof outcome === "object" ? outcome : { text: outcome ?? "done", logLevel: level };
        if (logLevel === "warning") {
            log.warn(withSummarySuffix(text, ` after ${elapsed()}`), name);
        } else {
            // If the default log has shown the stage's progress, it also shows the outcome.
            const outcomeLevel = progress.isLogged && logLevel === "debug" ? "normal" : logLevel;
            log.line(`${name} … ${text} after ${elapsed()}`, outcomeLevel);
        }
        return result;
    } catch (error) {
        const followsFailure = isFailure(error) && error.details.followsFailure === true;
        log.line(`${name} … failed after ${elapsed()}`, followsFailure ? "debug" : "quiet");
        throw error;
    }
}

function outcomeOf(result: StageResult): Outcome {
    return result instanceof StageValue ? result.outcome : result;
}

/** Runs the stage only if the condition holds. Otherwise it is skipped without a log line. */
export function onlyIf<Context, Args extends readonly unknown[]>(
    condition: (operation: Context, ...args: Args) => boolean,
    run: Action<Context, Args>,
): Action<Context, Args> {
    return action(
        async (operation: Context, ...args: Args) => {
            if (condition(operation, ...args)) await run(operation, ...args);
        },
        (operation, ...args) => (condition(operation, ...args) ? run.titles(operation, ...args) : []),
    );
}
