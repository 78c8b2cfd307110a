import { settleAll } from "../basics/settle-all";
import { type Action, action } from "../stages/stage";

/**
 * A stage (a function with a title for the log), a nested pipeline, or a plain function. Plain functions have no title,
 * so use them only for checks and bookkeeping.
 */
interface Step<On, Args extends readonly unknown[] = []> {
    (operation: On, ...args: Args): unknown;
    readonly titles?: Action<On, Args>["titles"];
}

/** A step or a nested list of steps. `false` and `undefined` are skipped, which allows `condition && step`. */
export type Steps<On> = Step<On> | false | undefined | readonly Steps<On>[];

/**
 * Defines an operation as a list of steps. Calling the result runs the steps in order; its `titles` method names them
 * without running them, for `inspect`. `list` must have no side effects. It is evaluated when the pipeline is reached,
 * so it can read the `Result` of an earlier step.
 */
export function pipeline<On, Args extends readonly unknown[] = []>(
    list: (operation: On, ...args: Args) => Steps<NoInfer<On>>,
): Action<On, Args> {
    return action(
        async (operation: On, ...args: Args) => execute(operation, list(operation, ...args)),
        (operation, ...args) => titlesOf(operation, list(operation, ...args)),
    );
}

async function execute<On>(operation: On, steps: Steps<On>): Promise<void> {
    for (const next of flatten(steps)) await next(operation);
}

function titlesOf<On>(operation: On, steps: Steps<On>): string[] {
    return flatten(steps).flatMap(({ titles }) => titles?.(operation) ?? []);
}

function flatten<On>(steps: Steps<On>): Step<On>[] {
    if (steps === false || steps === undefined) return [];
    return typeof steps === "function" ? [steps] : steps.flatMap(flatten);
}

/**
 * Carries a value from one step to later steps. Listing a pipeline's titles runs no step and so uses the initial value,
 * which should therefore describe the usual case.
 */
export class Result<T> {
    constructor(public value: T) {}

    /** Returns a step that runs `source` and stores its return value in this result. */
    from<On, Args extends readonly unknown[]>(source: Action<On, Args, T>, ...args: Args): Action<On> {
        return action(
            async (operation: On) => {
                this.value = await source(operation, ...args);
            },
            (operation) => source.titles(operation, ...args),
        );
    }
}

type OrResults<Args extends readonly unknown[]> = { [I in keyof Args]: Args[I] | Result<Args[I]> };

/** Binds arguments to a step. A `Result` argument is replaced by its value when the step runs. */
export function step<On, Args extends readonly unknown[]>(run: Step<On, Args>, ...given: OrResults<Args>): Action<On> {
    const valueOf = (one: unknown): unknown => (one instanceof Result ? one.value : one);
    const args = (): Args => given.map(valueOf) as unknown as Args;
    return action(
        async (operation: On) => {
            await run(operation, ...args());
        },
        (operation) => run.titles?.(operation, ...args()) ?? [],
    );
}

/** Runs steps inside a wrapper that holds a resource or handles their failure. */
export function around<On>(
    wrapper: (operation: On, run: () => Promise<void>) => Promise<void>,
    steps: Steps<NoInfer<On>>,
): Action<On> {
    return action(
        (operation: On) => wrapper(operation, () => execute(operation, steps)),
        (operation) => titlesOf(operation, steps),
    );
}

/** Runs the steps on `subject`, usually a host, instead of on the operation. Skips them if `subject` is undefined. */
export function on<On>(subject: On | undefined, steps: Steps<NoInfer<On>>): Steps<unknown> {
    if (subject === undefined) return [];
    return action(
        (_: unknown) => execute(subject, steps),
        () => titlesOf(subject, steps),
    );
}

/** Runs the branches concurrently, and waits for all of them even if one fails. */
export function concurrently<On>(...branches: readonly Steps<On>[]): Action<On> {
    return action(
        (operation: On) => settleAll(...branches.map((branch) => execute(operation, branch))),
        (operation) => titlesOf(operation, branches),
    );
}
