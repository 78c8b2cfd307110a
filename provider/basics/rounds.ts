import { setTimeout as sleep } from "node:timers/promises";
import { before, Deadline } from "./deadline";
import { inTurn } from "./turns";

/** Milliseconds after which the next batch starts, even if the current batch is still running. */
const MAX_WAIT = 1000;
/**
 * After a batch with several callers, the next batch is delayed so that more callers can join it. The delay equals the
 * previous batch's duration, capped at this many milliseconds.
 */
const MAX_DELAY = 500;

interface Round<Question, Answer> {
    readonly questions: Question[];
    readonly answer: Promise<Answer>;
}

/**
 * Combines concurrent reads into batches. A result is never stale, because its read always starts after the call:
 * callers that arrive while a batch is running wait for the next batch, and share its result.
 */
export class Rounds<Question, Answer> {
    private next: Round<Question, Answer> | undefined;
    /** Resolves when the next batch may start. */
    private nextMayStart: Promise<void> = Promise.resolve();

    constructor(
        private readonly find: (questions: readonly Question[]) => Promise<Answer>,
        private readonly maxWait = MAX_WAIT,
    ) {}

    ask(question: Question): Promise<Answer> {
        this.next ??= this.prepare();
        this.next.questions.push(question);
        return inTurn(this.next.answer);
    }

    private prepare(): Round<Question, Answer> {
        const questions: Question[] = [];
        return { questions, answer: this.nextMayStart.then(() => this.begin(questions)) };
    }

    private begin(questions: readonly Question[]): Promise<Answer> {
        this.next = undefined;
        const began = performance.now();
        const answer = this.find(questions);
        const ended = answer.then(
            () => undefined,
            () => undefined,
        );
        const endedOrTimedOut = before(Deadline.after(this.maxWait), ended, () => new Error("late")).catch(
            () => undefined,
        );
        this.nextMayStart = endedOrTimedOut.then(() =>
            questions.length > 1 ? sleep(Math.min(performance.now() - began, MAX_DELAY)) : undefined,
        );
        return answer;
    }
}
