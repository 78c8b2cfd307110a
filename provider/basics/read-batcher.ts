import { setTimeout as sleep } from "node:timers/promises";
import { reportedElsewhere } from "./best-effort";
import { awaitWithDeadline, Deadline } from "./deadline";
import { awaitStaggered } from "./await-staggered";

/** Milliseconds after which the next batch starts, even if the current batch is still running. */
const MAX_WAIT = 1000;
/**
 * After a batch with several callers, the next batch is delayed so that more callers can join it. The delay equals the
 * previous batch's duration, capped at this many milliseconds.
 */
const MAX_DELAY = 500;

interface Batch<Query, Result> {
    readonly queries: Query[];
    readonly result: Promise<Result>;
}

/**
 * Combines concurrent reads into batches. A result is never stale, because its read always starts after the call:
 * callers that arrive while a batch is running wait for the next batch, and share its result.
 */
export class ReadBatcher<Query, Result> {
    private nextBatch: Batch<Query, Result> | undefined;
    /** Resolves when the next batch may start. */
    private nextMayStart: Promise<void> = Promise.resolve();

    constructor(
        private readonly readBatch: (queries: readonly Query[]) => Promise<Result>,
        private readonly maxWait = MAX_WAIT,
    ) {}

    read(query: Query): Promise<Result> {
        this.nextBatch ??= this.scheduleBatch();
        this.nextBatch.queries.push(query);
        return awaitStaggered(this.nextBatch.result);
    }

    private scheduleBatch(): Batch<Query, Result> {
        const queries: Query[] = [];
        return { queries, result: this.nextMayStart.then(() => this.startBatch(queries)) };
    }

    private startBatch(queries: readonly Query[]): Promise<Result> {
        this.nextBatch = undefined;
        const startedAt = performance.now();
        const result = this.readBatch(queries);
        const settledOrTimedOut = reportedElsewhere(
            awaitWithDeadline(Deadline.after(this.maxWait), result, () => new Error("late")),
        );
        this.nextMayStart = settledOrTimedOut.then(() =>
            queries.length > 1 ? sleep(Math.min(performance.now() - startedAt, MAX_DELAY)) : undefined,
        );
        return result;
    }
}
