import type { Log } from "../basics/log";
import { type MkeError, reasonOf } from "../basics/errors";
import type { Refusal } from "../decide/plans/refusal";
import { refusedBy } from "./refused";
import type { Purpose } from "./session";

/** Why a round did not get to its end. Everything is looked at anew in the next one. */
export type Reason =
    /** The controller that helps is the node itself, under another address: a node never helps with its own change. */
    | "helper-is-target"
    /** What was asked through the helper was not answered, or no more, and nothing was changed yet. */
    | "helper-lost"
    /** This very run has removed the helper, or tried to. */
    | "helper-removed"
    /** Nobody can help while this run takes controllers away: for a while such a one is neither a controller nor blank. */
    | "helpers-leaving"
    /** Nobody can help yet but a controller that joins in this run. */
    | "helper-joins"
    /** The helper is already upgraded, and nodes join through a controller that is not. */
    | "helper-newer"
    /** The node is the only controller there is, and had to be started. */
    | "started-alone"
    /** What else this run does to the cluster may change the decision, and comes first. */
    | "others-first"
    /** It was refused under the lock for what this run changed meanwhile. */
    | "others-changed";

export interface Again {
    readonly again: Reason;
    /** Of what it is said, where that counts for each. */
    readonly of?: string;
    /** Waits, or mends what it can; neither a lock nor a connection is held. Answers what is to be told, where that is known only now. */
    readonly first?: () => Promise<MkeError | undefined>;
    /** What the operation fails with once its retries are used up. */
    readonly error?: MkeError;
}

/** How a round ends. */
export type End<T> = { readonly done: T } | { readonly refused: Refusal } | Again;

interface RetryPolicy {
    /** How often at most, of each. */
    readonly times: Readonly<Record<Purpose, number>>;
    /** The line in the log. */
    readonly message?: (why: string) => string;
}

const ONCE = { change: 1, read: 1 };
/** Like every queue inside one process: each operation that is waited for has its deadlines. */
const ALWAYS = { change: Infinity, read: Infinity };

const lookingAgain = (why: string): string => `looking for a controller again: ${why}`;

const RETRY_POLICIES: Readonly<Record<Reason, RetryPolicy>> = {
    "helper-is-target": { times: ONCE },
    // Another one may be lost as well while an operation waits for its turn; to a look a second one tells, and more only take time.
    "helper-lost": { times: { change: 3, read: 1 }, message: lookingAgain },
    // There are only so many controllers that this process can remove.
    "helper-removed": { times: ALWAYS, message: lookingAgain },
    "helpers-leaving": { times: ALWAYS },
    // Two minutes, which a join rarely takes.
    "helper-joins": { times: { change: 24, read: 1 }, message: lookingAgain },
    // Each controller is passed over at most once.
    "helper-newer": { times: ALWAYS },
    "started-alone": { times: ONCE },
    "others-first": { times: ALWAYS },
    "others-changed": {
        times: ALWAYS,
        message: () => "planning again, because this run has changed the cluster's workers",
    },
};

/** Runs rounds until one gets to its end. `itself`: addresses under which the node was found among its helpers. */
export async function untilDone<T>(
    { host, log }: { readonly host: string; readonly log: Log },
    purpose: Purpose,
    round: (itself: readonly string[]) => Promise<End<T>>,
): Promise<T> {
    const counts = new Map<string, number>();
    const itself: string[] = [];
    for (;;) {
        const end = await round(itself);
        if ("done" in end) return end.done;
        if ("refused" in end) throw refusedBy(end.refused, host);
        const { again, of = "", first, error } = end;
        const { times, message } = RETRY_POLICIES[again];
        const count = (counts.get(again + of) ?? 0) + 1;
        counts.set(again + of, count);
        if (error !== undefined && count > times[purpose]) throw error;
        const why = (await first?.()) ?? error;
        if (message !== undefined) log.line(message(why === undefined ? "" : reasonOf(why)));
        if (again === "helper-is-target") itself.push(of);
    }
}
