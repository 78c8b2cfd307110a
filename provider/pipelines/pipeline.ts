import { settleAll } from "../basics/settle-all";
import { type Action, action } from "../stages/stage";

/**
 * A stage (a function with a title for the log), a nested pipeline, or a plain function. Plain functions have no title,
 * so use them only for checks and bookkeeping.
 */
interface Step<Subject, Args extends readonly unknown[] = []> {
    (operation: Subject, ...args: Args): unknown;
    readonly titles?: Action<Subject, Args>["titles"];
}

/** A step or a nested list of steps. `false` and `undefined` are skipped, which allows `condition && step`. */
export type Steps<Subject> = Step<Subject> | false | undefined | readonly Steps<Subject>[];

/**
 * Defines an operation as a list of steps. Calling the result runs the steps in order; its `titles` method names them
 * without running them, for the `inspect` CLI command. `buildSteps` must have no side effects. It is evaluated when the
 * pipeline is reached, so it can read the `StepResult` of an earlier step.
 */
export function pipeline<Subject, Args extends readonly unknown[] = []>(
    buildSteps: (operation: Subject, ...args: Args) => Steps<NoInfer<Subject>>,
): Action<Subject, Args> {
    return action(
        async (operation: Subject, ...args: Args) => runSteps(operation, buildSteps(operation, ...args)),
        (operation, ...args) => titlesOf(operation, buildSteps(operation, ...args)),
    );
}

export async function runSteps<Subject>(operation: Subject, steps: Steps<Subject>): Promise<void> {
    for (const next of flatten(steps)) await next(operation);
}

export function titlesOf<Subject>(operation: Subject, steps: Steps<Subject>): string[] {
    return flatten(steps).flatMap(({ titles }) => titles?.(operation) ?? []);
}

function flatten<Subject>(steps: Steps<Subject>): Step<Subject>[] {
    if (steps === false || steps === undefined) return [];
    return typeof steps === "function" ? [steps] : steps.flatMap(flatten);
}

/**
 * Carries a value from one step to later steps. Listing a pipeline's titles runs no step and so uses the initial value,
 * which should therefore describe the usual case.
 */
export class StepResult<T> {
    constructor(public value: T) {}

    /** Returns a step that runs `source` and stores its return value in this result. */
    captureFrom<Subject, Args extends readonly unknown[]>(
        source: Action<Subject, Args, T>,
        ...args: Args
    ): Action<Subject> {
        return action(
            async (operation: Subject) => {
                this.value = await source(operation, ...args);
            },
            (operation) => source.titles(operation, ...args),
        );
    }
}

type ArgsOrResults<Args extends readonly unknown[]> = { [I in keyof Args]: Args[I] | StepResult<Args[I]> };

/** Binds arguments to a step. A `StepResult` argument is replaced by its value when the step runs. */
export function step<Subject, Args extends readonly unknown[]>(
    run: Step<Subject, Args>,
    ...boundArgs: ArgsOrResults<Args>
): Action<Subject> {
    const valueOf = (arg: unknown): unknown => (arg instanceof StepResult ? arg.value : arg);
    const resolveArgs = (): Args => boundArgs.map(valueOf) as unknown as Args;
    return action(
        async (operation: Subject) => {
            await run(operation, ...resolveArgs());
        },
        (operation) => run.titles?.(operation, ...resolveArgs()) ?? [],
    );
}

/** Runs steps inside a wrapper that holds a resource or handles their failure. */
export function around<Subject>(
    wrapper: (operation: Subject, run: () => Promise<void>) => Promise<void>,
    steps: Steps<NoInfer<Subject>>,
): Action<Subject> {
    return action(
        (operation: Subject) => wrapper(operation, () => runSteps(operation, steps)),
        (operation) => titlesOf(operation, steps),
    );
}

/** Runs the steps on `subject`, usually a host, instead of on the operation. Skips them if `subject` is undefined. */
export function runOn<Subject>(subject: Subject | undefined, steps: Steps<NoInfer<Subject>>): Steps<unknown> {
    if (subject === undefined) return [];
    return action(
        (_: unknown) => runSteps(subject, steps),
        () => titlesOf(subject, steps),
    );
}

/** Runs the branches concurrently, and waits for all of them even if one fails. */
export function concurrently<Subject>(...branches: readonly Steps<Subject>[]): Action<Subject> {
    return action(
        (operation: Subject) => settleAll(...branches.map((branch) => runSteps(operation, branch))),
        (operation) => titlesOf(operation, branches),
    );
}
