/**
 * A node's first `triggers` replace nothing. If the same commit replaces its machine and the preview is skipped, Pulumi
 * has deleted that machine while it was a member. The update must then fail, or Pulumi would go on to the next machine.
 */
import { RefusedError } from "../../basics/errors";
import { expandControllers } from "../../inputs/controllers";
import { hasDrift, needsRebuild } from "../../model/drift";
import { changedInputs, onlyGainsTriggers } from "../../state/diff";
import { inputsFromOutputs } from "../../state/outputs";
import { isBehind } from "../../state/worker-settings";
import { mayBeInService } from "../delete/check-successor";
import { newNode } from "../reconcile/session";
import type { UpdateRequest, UpdateResult } from "./update-attempt";

/** True if the update may store the first `triggers` and skip the repair. A dead controller gets a normal update. */
export async function storesFirstTriggers({ run, olds, newInputs }: UpdateRequest): Promise<boolean> {
    const news = expandControllers(newInputs);
    if (!onlyGainsTriggers(olds, changedInputs({ ...olds }, { ...news }))) return false;
    if (isBehind(olds, run.outputs.controllers.revisionOf(olds.clusterId))) return false;
    return news.role === "worker" || hasDrift(olds.drift, "renamed") || mayBeInService(newNode(run, news, olds));
}

/** An update that finds a blank machine defers its rebuild, and would succeed. */
export function requireMachineKept({ olds, newInputs: news }: UpdateRequest, { outs }: UpdateResult): void {
    const gainsTriggers = inputsFromOutputs(olds).triggers.length === 0 && news.triggers.length > 0;
    if (!gainsTriggers || !needsRebuild(outs.drift)) return;
    throw new RefusedError({
        stage: "planning the update",
        host: news.host,
        what: "the node gets its first `triggers`, but its machine was replaced or wiped while it was in the cluster",
        advice: "Revert any change of the other nodes' machines. Then run `pulumi up --refresh`, which rebuilds this node.",
        topic: "replacement-refused",
    });
}
