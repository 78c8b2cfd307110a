import { RefusedError } from "../basics/errors";
import type { RemovePlan } from "../decide/plans/plan";
import type { Refusal } from "../decide/plans/refusal";
import { removeController } from "../pipelines/remove-controller";
import { removeWorker } from "../pipelines/remove-worker";
import type { Operation } from "../stages/operation";
import { requireResettable } from "../stages/service/reset-scope";
import type { Node } from "./session";
import type { Decided } from "./settled";
import { operationOf, withHost, type LockedSession } from "./under-lock";

/** Takes a node out of its cluster, and what is on its machine. `recordAs`: of what it is a part. */
export async function takeOut(
    node: Node,
    outs: Pick<Operation, "token" | "presumedDead"> & { readonly installedBinary?: boolean },
    { situation, plan }: Decided<RemovePlan>,
    locked: LockedSession,
    recordAs: "remove" | "rebuild" = "remove",
): Promise<void> {
    const { session } = locked;
    plan.notes.forEach((note) => session.log.line(note, "quiet"));
    const isRepair = plan.scenario === undefined && plan.member?.health !== "healthy";
    const operation = { ...operationOf(node, locked, situation, outs), isRepair, presumedDead: outs.presumedDead };
    const host = plan.touchesHost ? withHost(operation, session, situation) : undefined;
    if (host !== undefined && plan.steps.machine !== "none") await requireResettable(host);
    node.progress.begun = true;
    const removal = { ...plan, host, recordAs };
    await (operation.kind === "worker" ? removeWorker(operation, removal) : removeController(operation, removal));
}

/** It is out of the cluster; the record stays, so that the next run resets its machine. */
export function notReset(host: string, { what, evidence, advice, topic }: Refusal): RefusedError {
    return new RefusedError({
        stage: "resetting",
        host,
        what: `the host was not reset: ${what}`,
        output: evidence.join("\n"),
        advice: `The node has left the cluster; only the reset of its host remains. ${advice ?? ""}`,
        topic,
    });
}
