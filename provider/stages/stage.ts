import { KubeError } from "../adapters/kube/errors";
import { Deadline, type PollResult, waitFor } from "../basics/deadline";
import { requireEngine } from "../basics/engine";
import { reasonOf } from "../basics/errors";
import type { Log } from "../basics/log";
import type { LogLevel } from "../basics/log-levels";
import { withProgressLog } from "../basics/progress";
import type { NodeInputs } from "../model/inputs";

/** The context that every stage needs. A stage is one named, time-limited step of an operation on a node. */
export interface Staged {
    readonly inputs: NodeInputs;
    readonly log: Log;
}

/**
 * A stage, or several in sequence. Calling it runs it; `titles` lists the stages that the same call would run, without
 * any I/O.
 */
export interface Action<On, Args extends readonly unknown[] = [], Value = void> {
    (operation: On, ...args: Args): Promise<Value>;
    readonly titles: (operation: On, ...args: Args) => readonly string[];
}

export function action<On, Args extends readonly unknown[], Value>(
    run: (operation: On, ...args: Args) => Promise<Value>,
    titles: NoInfer<Action<On, Args>["titles"]>,
): Action<On, Args, Value> {
    return Object.assign(run, { titles });
}

/** The inputs that set time limits. `T` is `number` for their values in seconds, or `string` for their names. */
interface Limits<T> {
    readonly timeouts: Readonly<Record<keyof NodeInputs["timeouts"], T>>;
    readonly drain: { readonly timeout: T };
    readonly maintenance: { readonly timeout: T; readonly rebootTimeout: T };
}

/**
 * How long a stage may take: seconds, or a selector such as `({ timeouts }) => timeouts.api`. The selector is also
 * applied to the inputs' names, so that a timeout error can name the input to raise.
 */
export type Limit = number | (<T>(inputs: Limits<T>) => T);

function deadlineOf(limit: Limit, inputs: NodeInputs): Deadline {
    if (typeof limit === "number") return Deadline.afterSeconds(limit);
    const names = Object.keys(inputs.timeouts).map((name) => [name, `timeouts.${name}`]);
    const timeouts = Object.fromEntries(names) as Limits<string>["timeouts"];
    const maintenance = { timeout: "maintenance.timeout", rebootTimeout: "maintenance.rebootTimeout" };
    const seconds = limit({ maintenance: { timeout: 0, rebootTimeout: 0 }, ...inputs });
    return Deadline.afterSeconds(seconds, limit({ timeouts, maintenance, drain: { timeout: "drain.timeout" } }));
}

/** An outcome that is logged at another level than the stage's own, or as a warning. */
export interface OutcomeWithLogLevel {
    readonly text: string;
    /** The least verbose log level that shows the outcome, or "warning". */
    readonly from: LogLevel | "warning";
}

/** A stage's result for the log, such as `voter`. The default is `done`. */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- most stages have nothing to add
export type Outcome = string | OutcomeWithLogLevel | void;

/** The stage had nothing to do. Only the debug log shows the reason. */
export function nothingToDo(why: string): OutcomeWithLogLevel {
    return { text: `skipped: ${why}`, from: "debug" };
}

/** The stage has finished, and its outcome appears as a warning on the resource. */
export function withWarning(text: string): OutcomeWithLogLevel {
    return { text, from: "warning" };
}

/** A stage's return value for its pipeline, together with its outcome for the log. */
export class Answer<T> {
    constructor(
        readonly value: T,
        readonly outcome: Outcome,
    ) {}
}

/** Returns a value from a stage: `return answer(memberId, "voter")`. */
export function answer<T>(value: T, outcome?: Outcome): Answer<T> {
    return new Answer(value, outcome);
}

type StageResult = Outcome | Answer<unknown>;
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- used as the result type of a Promise
type ValueOf<E extends StageResult> = E extends Answer<infer T> ? T : void;

/** The body's parameters after the operation, without the deadline, which the stage supplies. */
type StageArgs<Rest extends readonly unknown[]> = Rest extends readonly [...infer Args, Deadline]
    ? Args
    : Required<Rest>;

interface StageOptions {
    /**
     * The stage completes or rolls back the one before it, so it starts even if the Pulumi engine has exited
     * (safety.md 18).
     */
    readonly startsWithoutEngine?: boolean;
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
function stagesAt(level: LogLevel) {
    return <On extends Staged, Rest extends readonly unknown[], E extends StageResult>(
        name: string,
        limit: Limit,
        body: (operation: On, ...rest: Rest) => Promise<E>,
        { startsWithoutEngine = false, retriesApi = false }: StageOptions = {},
    ): Action<On, StageArgs<Rest>, ValueOf<E>> => {
        const run = async (operation: On, ...args: StageArgs<Rest>): Promise<ValueOf<E>> => {
            if (!startsWithoutEngine) await requireEngine(name);
            const end = await logged(
                operation.log,
                { name, level },
                deadlineOf(limit, operation.inputs),
                (deadline) => {
                    const attempt = (): Promise<E> =>
                        body(operation, ...([...args, deadline] as readonly unknown[] as Rest));
                    return retriesApi ? retryingApi(name, deadline, attempt) : attempt();
                },
            );
            return (end instanceof Answer ? end.value : undefined) as ValueOf<E>;
        };
        return action(run, () => [name]);
    };
}

/** A check or a bookkeeping step. The default log shows it only if it is slow, warns or fails. */
export const stage = stagesAt("debug");

/** A step that users want to see, such as a drain or an etcd membership change. The default log shows its result. */
export const milestone = stagesAt("normal");

/**
 * Retries transient Kubernetes API errors only. Other errors are left to the caller, which may, for example, reconnect
 * through another controller.
 */
async function retryingApi<T>(name: string, deadline: Deadline, attempt: () => Promise<T>): Promise<T> {
    const poll = async (): Promise<PollResult<PromiseSettledResult<T>>> => {
        const [result] = await Promise.allSettled([attempt()]);
        const error: unknown = result.status === "rejected" ? result.reason : undefined;
        const isTransient = error instanceof KubeError && error.retryable && !deadline.expired;
        return isTransient ? { seen: reasonOf(error) } : { done: result };
    };
    const result = await waitFor({ stage: name, deadline, poll });
    if (result.status === "rejected") throw result.reason;
    return result.value;
}

async function logged<E extends StageResult>(
    log: Log,
    { name, level }: { readonly name: string; readonly level: LogLevel },
    limit: Deadline,
    body: (deadline: Deadline) => Promise<E>,
): Promise<E> {
    log.line(`${name} …`, "debug");
    const started = performance.now();
    const elapsed = (): string => `${((performance.now() - started) / 1000).toFixed(1)} s`;
    const progress = { isLogged: false };
    const progressLog: Log = {
        ...log,
        line: (text) => {
            progress.isLogged = true;
            log.line(text);
        },
    };
    try {
        const end = await withProgressLog(progressLog, name, limit, body);
        const outcome = outcomeOf(end);
        const { text, from } = typeof outcome === "object" ? outcome : { text: outcome ?? "done", from: level };
        if (from === "warning") log.warn(`${text} after ${elapsed()}`, name);
        else log.line(`${name} … ${text} after ${elapsed()}`, progress.isLogged && from === "debug" ? "normal" : from);
        return end;
    } catch (error) {
        log.line(`${name} … failed after ${elapsed()}`, "quiet");
        throw error;
    }
}

function outcomeOf(end: StageResult): Outcome {
    return end instanceof Answer ? end.outcome : end;
}

/** Runs the stage only if the condition holds. Otherwise it is skipped without a log line. */
export function onlyIf<On, Args extends readonly unknown[]>(
    condition: (operation: On, ...args: Args) => boolean,
    run: Action<On, Args>,
): Action<On, Args> {
    return action(
        async (operation: On, ...args: Args) => {
            if (condition(operation, ...args)) await run(operation, ...args);
        },
        (operation, ...args) => (condition(operation, ...args) ? run.titles(operation, ...args) : []),
    );
}
