import type { RemovePlan } from "../decide/plans/plan-types";
import { isRefusal } from "../decide/plans/refusal";
import { addController } from "../pipelines/add-controller";
import { addNode } from "../pipelines/add-node";
import { addWorker } from "../pipelines/add-worker";
import { endCluster } from "../pipelines/end-cluster";
import { on, pipeline, step, type Steps } from "../pipelines/pipeline";
import { removeController } from "../pipelines/remove-controller";
import { removeWorker } from "../pipelines/remove-worker";
import { undoJoin } from "../pipelines/undo-join";
import { updateNode } from "../pipelines/update-node";
import { newProgress, type Operation } from "../stages/operation";
import { type AddOnHost, decideAdd, type EndOfCluster, type Knowledge } from "./decide";
import type { UpdatePlan } from "./decide-update";
import type { Situation } from "./look";
import type { Session } from "./session";
import { operationOf, withHost } from "./under-lock";
import { NO_LOCK } from "../lock/no-lock";
import type { UpgradePlan } from "./decide-upgrade";
import { NO_OTHER_HOSTS, prepareUpgrade } from "../pipelines/prepare-upgrade";
import { upgradeNode } from "../pipelines/upgrade-node";

export type Plan = AddOnHost | UpdatePlan | UpgradePlan | RemovePlan | EndOfCluster;

/** What a plan was decided on. */
export interface PlanContext {
    readonly session: Session;
    readonly situation: Situation;
    readonly knowledge: Knowledge;
}

/** The stages that a plan would run, read from its pipelines. Nothing is executed. */
export function plannedSteps(context: PlanContext, plan: Plan): readonly string[] {
    const { session, situation, knowledge } = context;
    const node = { inputs: session.inputs, run: session.run, state: {}, progress: newProgress() };
    const operation = operationOf(node, { session, held: NO_LOCK }, situation, { token: knowledge.state.token ?? "" });
    return pipeline(stepsOf).titles(operation, context, plan);
}

function stepsOf(operation: Operation, context: PlanContext, plan: Plan): Steps<Operation> {
    const { session, situation, knowledge } = context;
    const host = withHost(operation, session, situation);
    const isWorker = operation.kind === "worker";
    switch (plan.kind) {
        case "add":
            return on(host, [plan.undo && step(undoJoin, plan.undo), step(addNode, plan, [])]);
        case "finish": {
            const rest = decideAdd(session, situation, knowledge);
            return !isRefusal(rest) && stepsOf(operation, context, rest);
        }
        case "repair":
            return on(host, step(updateNode, plan));
        case "upgrade":
            return on(host, [step(prepareUpgrade, plan, NO_OTHER_HOSTS), step(upgradeNode, plan)]);
        case "rebuild":
            return [
                stepsOf(operation, context, plan.removal),
                on(host, isWorker ? addWorker : step(addController, [])),
            ];
        case "remove": {
            const removal = { ...plan, host: plan.touchesHost ? host : undefined };
            return isWorker ? step(removeWorker, removal) : step(removeController, removal);
        }
        case "end-cluster":
            return on(
                host,
                step(endCluster, () => undefined),
            );
    }
}
