import { TimeoutError } from "../../basics/errors";
import type { Operation } from "../operation";
import { type Outcome, withWarning } from "../stage";

/** Applies `drain.onFailure` to a wait that times out. */
export async function withDrainPolicy({ inputs }: Operation, wait: () => Promise<Outcome>): Promise<Outcome> {
    try {
        return await wait();
    } catch (error) {
        if (!(error instanceof TimeoutError) || inputs.drain.onFailure === "fail") throw error;
        return withWarning(
            `drain incomplete, removing the node anyway (drain.onFailure is continue): ${error.details.what}`,
        );
    }
}
