/** Plans without applying, for `inspect` and the live preview. */
import { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import type { RemovePlan } from "../decide/plans/plan";
import { isRefusal } from "../decide/plans/refusal";
import { type AddOnHost, decideAdd } from "../decide/tasks/add";
import type { Facts } from "../decide/tasks/facts";
import { afterFirstChecks, type Forecast, forecast } from "../decide/tasks/forecast";
import type { EndOfCluster } from "../decide/tasks/remove";
import type { UpdatePlan } from "../decide/tasks/update";
import type { UpgradePlan } from "../decide/tasks/upgrade";
import { NO_LOCK } from "../lock/no-lock";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import type { KnownNode } from "../model/outputs";
import { addController } from "../pipelines/add-controller";
import { addNode } from "../pipelines/add-node";
import { addWorker } from "../pipelines/add-worker";
import { endCluster } from "../pipelines/end-cluster";
import { on, pipeline, step, type Steps } from "../pipelines/pipeline";
import { NO_OTHER_HOSTS, prepareUpgrade } from "../pipelines/prepare-upgrade";
import { removeController } from "../pipelines/remove-controller";
import { removeWorker } from "../pipelines/remove-worker";
import { undoJoin } from "../pipelines/undo-join";
import { updateNode } from "../pipelines/update-node";
import { upgradeNode } from "../pipelines/upgrade-node";
import type { Run } from "../run/run";
import type { Operation } from "../stages/operation";
import type { NodeOutputs } from "../state/outputs";
import { recordAdd } from "./create/join";
import { withResolvedServers } from "./reconcile/api-servers";
import { factsOf, gatherSharedFacts } from "./reconcile/facts";
import { observe } from "./reconcile/loop";
import { onHost, operationOf } from "./reconcile/operation";
import { newNode, type Session } from "./reconcile/session";
import { settled } from "./reconcile/settled";
import type { Round } from "./reconcile/task";
import { editOf } from "./update/repair";

/** Any token will do, because nothing is written. */
const NEW_TOKEN = "00000000-0000-0000-0000-000000000000";
const RESOLVE_SECONDS = 10;

export interface DryRun extends Forecast {
    readonly facts: Facts;
    /** The stages that one of the plans would run. */
    readonly stepsOf: (plan: AnyPlan) => readonly string[];
}

/** Adapts a dry run to an operation that is one of several in a run. */
export interface DryRunOptions<T> {
    /** The stored outputs of an update; without them, the inputs count as unchanged. */
    readonly olds?: NodeOutputs;
    /** The cluster as the operation will find it; default: as it is now. */
    readonly project?: (facts: Facts) => ClusterFacts;
    /** Runs while the session is open. */
    readonly use: (result: DryRun, session: Session) => T | Promise<T>;
}

/** Waits for the host no longer than a refresh does. `state`: of the resource, if there is one. */
export function dryRun(run: Run, inputs: NodeInputs, state: KnownNode | undefined): Promise<DryRun> {
    return withDryRun(run, inputs, state, { use: (result) => result });
}

export function withDryRun<T>(
    run: Run,
    inputs: NodeInputs,
    state: KnownNode | undefined,
    { olds, project, use }: DryRunOptions<T>,
): Promise<T> {
    return observe(newNode(run, inputs, state ?? defined({ nodeName: inputs.nodeName })), async (session) => {
        const edit = olds && editOf(olds, session.inputs);
        const plan = (facts: Facts): Forecast =>
            forecast(facts, { isStored: state !== undefined, token: NEW_TOKEN, edit });
        const first = await settled(session, () => gatherSharedFacts(session, state ? undefined : "add"), plan);
        recordAdd(run, first.facts, first.plan.create);
        const current = await withResolvedServers(session, first.facts.cluster, Deadline.afterSeconds(RESOLVE_SECONDS));
        const cluster = project?.({ ...first.facts, cluster: current }) ?? current;
        const facts = factsOf(session, { ...first.facts, cluster });
        const { mke } = session.cluster.kube;
        const [plans, mkeConfig] = await Promise.all([mke.plans(), cluster.mke ? mke.config() : undefined]);
        const result = afterFirstChecks(plan(facts), { ...facts, plans, mkeConfig, departures: facts.run.departures });
        const round = { session, facts: result.known?.facts ?? facts, held: NO_LOCK };
        const stepsOf = (one: AnyPlan): readonly string[] => pipeline(steps).titles(operationOf(round), round, one);
        return use({ ...result, facts, stepsOf }, session);
    });
}

type AnyPlan = AddOnHost | UpdatePlan | UpgradePlan | RemovePlan | EndOfCluster;

/** The pipelines that a plan would run. Only their titles are read. */
function steps(operation: Operation, round: Pick<Round, "session" | "facts">, plan: AnyPlan): Steps<Operation> {
    const { session, facts } = round;
    const host = facts.host && onHost(operation, session, facts.host);
    const isWorker = operation.kind === "worker";
    switch (plan.kind) {
        case "add":
            return on(host, [plan.undo && step(undoJoin, plan.undo), step(addNode, plan, [])]);
        case "finish": {
            const rest = decideAdd(facts);
            return !isRefusal(rest) && steps(operation, round, rest);
        }
        case "repair":
            return on(host, step(updateNode, plan));
        case "upgrade":
            return on(host, [step(prepareUpgrade, plan, NO_OTHER_HOSTS), step(upgradeNode, plan)]);
        case "rebuild":
            return [steps(operation, round, plan.removal), on(host, isWorker ? addWorker : step(addController, []))];
        case "remove": {
            const removal = { ...plan, host: plan.touchesHost ? host : undefined };
            return isWorker ? step(removeWorker, removal) : step(removeController, removal);
        }
        case "end-cluster":
            return on(host, [step(endCluster, () => undefined)]);
    }
}
