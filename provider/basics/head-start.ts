import { reportedElsewhere } from "./best-effort";
import { awaitWithDeadline, Deadline } from "./deadline";

/** Lets the first of several actions run alone, so that it ends early. The others then run together. */
export class HeadStart {
    private end: Promise<unknown> | undefined;

    /** `limit`: the most milliseconds for which the first action delays the others. */
    constructor(private readonly limit: number) {}

    async run<T>(action: () => Promise<T>): Promise<T> {
        if (this.end !== undefined) return this.end.then(action);
        const result = action();
        this.end = reportedElsewhere(awaitWithDeadline(Deadline.after(this.limit), result, () => new Error()));
        return result;
    }
}
