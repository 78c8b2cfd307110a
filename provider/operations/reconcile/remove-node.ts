import type { RemovePlan } from "../../decide/plans/plan";
import type { KnownNode } from "../../model/outputs";
import { removeController } from "../../pipelines/remove-controller";
import { removeWorker } from "../../pipelines/remove-worker";
import { mayRemoveDead } from "../../run/permissions";
import { requireResettable } from "../../stages/service/reset-scope";
import { onHost, operationOf, type PoolRound } from "./operation";

interface RemovalOptions {
    readonly recordAs?: "remove" | "rebuild";
    readonly presumedDead?: KnownNode;
}

/** Runs the removal pipeline, for a delete, a rebuild or a dead node. */
export async function removeNode(round: PoolRound<RemovePlan>, options: RemovalOptions = {}): Promise<void> {
    const { session, facts, plan } = round;
    const { recordAs = "remove", presumedDead } = options;
    plan.notes.forEach((note) => session.log.line(note, "quiet"));
    const isRepair = plan.scenario === undefined && plan.member?.health !== "healthy";
    const operation = { ...operationOf(round), isRepair, presumedDead };
    const host = plan.touchesHost ? facts.host && onHost(operation, session, facts.host) : undefined;
    if (host !== undefined && plan.steps.machine !== "none") await requireResettable(host);
    operation.progress.begun = true;
    const removal = { ...plan, host, recordAs };
    if (operation.kind !== "worker") return removeController(operation, removal);
    // If the host vanishes meanwhile, the next round finds it unreachable and finishes the removal without it.
    operation.progress.isResumable = recordAs === "remove" && mayRemoveDead(session.inputs);
    return removeWorker(operation, removal);
}
