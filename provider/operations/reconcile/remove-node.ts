import type { RemovePlan } from "../../decide/plans/plan";
import { withLock } from "../../lock";
import type { KnownNode } from "../../model/outputs";
import { removeController, resetController } from "../../pipelines/remove-controller";
import { removeWorker } from "../../pipelines/remove-worker";
import { mayRemoveDead } from "../../run/permissions";
import { requireResettable } from "../../stages/service/reset-scope";
import { lockRequest, nodeLock } from "./locks";
import { onHost, operationOf, type PoolRound } from "./operation";

interface RemovalOptions {
    readonly recordAs?: "remove" | "rebuild";
    readonly presumedDead?: KnownNode;
    /** If other controllers are waiting to leave, receives the host's reset, to be run after the control plane's lock is released. */
    readonly postpone?: (reset: () => Promise<void>) => void;
}

/** Runs the removal pipeline, for a delete, a rebuild or a dead node. */
export async function removeNode(round: PoolRound<RemovePlan>, options: RemovalOptions = {}): Promise<void> {
    const { session, facts, plan } = round;
    const { recordAs = "remove", presumedDead, postpone } = options;
    plan.notes.forEach((note) => session.log.line(note, "quiet"));
    const isRepair = plan.scenario === undefined && plan.member?.health !== "healthy";
    const operation = { ...operationOf(round), isRepair, presumedDead };
    const host = plan.touchesHost ? facts.host && onHost(operation, session, facts.host) : undefined;
    const resets = host !== undefined && plan.steps.machine !== "none";
    if (resets) await requireResettable(host);
    operation.progress.begun = true;
    const removal = { ...plan, host, recordAs };
    if (operation.kind === "worker") {
        // If the host vanishes meanwhile, the next round finds it unreachable and finishes the removal without it.
        operation.progress.isResumable = recordAs === "remove" && mayRemoveDead(session.inputs);
        return removeWorker(operation, removal);
    }

    const { node, run, cluster, inputs } = session;
    // An `afterRemove` hook may rely on finishing before the next controller leaves.
    const mayPostpone = resets && postpone !== undefined && inputs.hooks.afterRemove.length === 0;
    if (!mayPostpone || !run.inFlight.mayResetLater(node, cluster.helper.address))
        return removeController(operation, removal);
    node.resetsThrough = cluster.helper.address;
    await removeController(operation, { ...removal, resetsLater: true });
    run.inFlight.noteRemoved(inputs.host);
    const lock = lockRequest(session, nodeLock(facts.nodeName, host.hostFacts.machineId));
    postpone(() => withLock(lock, (held) => resetController({ ...host, held }, plan.steps)));
}
