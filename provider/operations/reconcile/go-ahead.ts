/** The last check before a node is changed. A node may have queued for minutes, while the run was cancelled or went wrong. */
import { refusedBy } from "../../decide/plans/refusal";
import { refuseAfterCancel } from "../../decide/plans/run-guards";
import { kindOf } from "../../model/inputs";
import { nodeKey } from "../../model/owner";
import type { Node } from "./session";

/** Call whenever the node's turn has come. An operation that has changed something runs to its end (safety.md 18). */
export function requireGoAhead({ run, inputs, isUnderway, recheck }: Node, hasBegun: boolean): void {
    if (hasBegun || isUnderway === true || run.turns.hasRemoved(inputs)) return;
    const refusal = refuseAfterCancel(run.isCancelled) ?? recheck?.();
    if (refusal !== undefined) throw refusedBy(refusal, inputs.host);
    run.turnStarts.set(nodeKey(kindOf(inputs.role), inputs.owner), performance.now());
}
