import { MkeError, RefusedError } from "../../basics/errors";
import type { RebuildRemoval } from "../../decide/plans/rebuild";
import { checkAheadOfJoin } from "../../pipelines/before-join";
import { joinAfterRebuild } from "../create/candidate";
import type { Round } from "../reconcile/task";

/** A rebuild removes nothing unless the host could join again (safety.md 12). */
export async function checkRebuild(round: Round<RebuildRemoval>): Promise<void> {
    const { host } = round.facts;
    if (host === undefined) return;
    try {
        await checkAheadOfJoin(...joinAfterRebuild(round, host));
    } catch (error) {
        if (!(error instanceof MkeError) || error.retryable) throw error;
        throw new RefusedError({ ...error.details, what: `it cannot be added again: ${error.details.what}` });
    }
}
