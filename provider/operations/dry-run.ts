import { defined } from "../basics/defined";
import { Deadline } from "../basics/deadline";
import type { LeaveAlone, RemovePlan } from "../decide/plans/plan";
import { type Checked, refuseToBeginAdd, refuseToBeginRemoval, refuseVersions } from "../decide/plans/first-checks";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import type { Repair } from "../decide/plans/repair";
import { asAdopted } from "../decide/state/as-adopted";
import { markerOf, whichCluster } from "../decide/state/identity";
import { refuseRenamingRestart } from "../decide/state/renamed";
import { hasK0sData, unitOf } from "../decide/state/scenario";
import type { ClusterFacts } from "../model/cluster";
import { kindOf, type NodeInputs } from "../model/inputs";
import type { Run } from "../run/run";
import { newProgress } from "../stages/operation";
import type { FoundOutputs, NodeOutputs } from "../state/outputs";
import { recordAdd } from "./add-node";
import { observe } from "./reconcile/loop";
import { expectsRestart } from "./changes";
import {
    type AddOnHost,
    decideAdd,
    decideRepair,
    type EndOfCluster,
    type Knowledge,
    knowledgeOf,
    decideDelete,
} from "./decide";
import type { UpdatePlan } from "./decide-update";
import { glance, type Situation } from "./look";
import type { Node, Session } from "./session";
import { settled } from "./settled";
import { withResolvedServers } from "./worker-servers";
import { type Plan, type PlanContext, plannedSteps } from "./planned-steps";
import { decideUpgrade, type UpgradePlan } from "./decide-upgrade";

/** What create, update and delete would decide on a host now. */
export interface DryRun {
    readonly situation: Situation;
    /** By a resource that is not in the state yet. */
    readonly create: AddOnHost | Refusal;
    /** By the one that has the node, or would have it after it was adopted; undefined where there is no node. */
    readonly known: Known | undefined;
    /** The stages that one of these plans would run. */
    readonly stepsOf: (plan: Plan) => readonly string[];
}

interface Known {
    /** Of the marks or the state; undefined: nobody has it yet. */
    readonly owner: string | undefined;
    readonly repair: Repair | undefined;
    /** Of a node whose add did not end: the rest of that. */
    readonly update: UpdatePlan | UpgradePlan | AddOnHost | Refusal;
    readonly remove: RemovePlan | EndOfCluster | LeaveAlone | Refusal;
}

/** Whose token it is matters to nobody: nothing is written. */
const NEW_TOKEN = "00000000-0000-0000-0000-000000000000";
const RESOLVE_SECONDS = 10;

/** Adapts a dry run to an operation that is one of several in a run. */
export interface DryRunOptions<T> {
    /** The stored outputs of an update; without them, the inputs count as unchanged. */
    readonly olds?: NodeOutputs;
    /** The cluster as the operation will find it; default: as it is now. */
    readonly project?: (session: Session, situation: Situation) => ClusterFacts;
    /** Runs while the session is open. */
    readonly use: (result: DryRun, session: Session) => T | Promise<T>;
}

/** One look at a host and its cluster, as patient as a refresh, and the decisions on it. `state`: of the resource, where there is one. */
export function dryRun(run: Run, inputs: NodeInputs, state: FoundOutputs | undefined): Promise<DryRun> {
    return withDryRun(run, inputs, state, { use: (result) => result });
}

export function withDryRun<T>(
    run: Run,
    inputs: NodeInputs,
    state: FoundOutputs | undefined,
    { olds, project, use }: DryRunOptions<T>,
): Promise<T> {
    const remembered = state ?? { ...defined({ nodeName: inputs.nodeName }), joins: true as const };
    const node: Node = { inputs, run, state: state ?? {}, progress: newProgress() };
    return observe(node, async (session) => {
        const seen = await settled(
            session,
            () => glance(session, remembered),
            (situation) => {
                const result = decisionsOn(session, situation, state, olds);
                return { ...result, lookAgain: (result.known?.update ?? result.create).lookAgain };
            },
        );
        if ("again" in seen) return seen;
        recordAdd(node, seen.situation, seen.plan.create);
        const deadline = Deadline.afterSeconds(RESOLVE_SECONDS);
        const current = await withResolvedServers(session, seen.situation.cluster, deadline);
        const cluster = project?.(session, { ...seen.situation, cluster: current }) ?? current;
        const { mke } = session.cluster.kube;
        const [plans, mkeConfig] = await Promise.all([mke.plans(), cluster.mke ? mke.config() : undefined]);
        const { nodeName } = seen.situation;
        const result = decisionsOn(session, { ...seen.situation, cluster }, state, olds);
        const departures = run.departures(cluster.helper.clusterId);
        const checked = { inputs: session.inputs, cluster, nodeName, plans, mkeConfig, departures };
        return { done: await use(afterFirstChecks(result, checked), session) };
    });
}

/** A plan is no promise: the operation's own checks come before its first change. */
function afterFirstChecks(
    { situation, create, known, stepsOf }: DryRun,
    checked: Checked & Pick<Session, "inputs">,
): DryRun {
    const beginAdd = (plan: AddOnHost | Refusal): AddOnHost | Refusal =>
        isRefusal(plan) ? plan : (refuseToBeginAdd(plan, plan.host, checked) ?? plan);
    const beginUpdate = (plan: Known["update"]): Known["update"] => {
        if (isRefusal(plan) || plan.kind === "add") return beginAdd(plan);
        if (plan.kind === "rebuild") return refuseToBeginRemoval(plan.removal, checked) ?? plan;
        if (plan.kind !== "repair") return refuseVersions(checked) ?? plan;
        const restarts = expectsRestart(checked.inputs, plan.host, plan.changes);
        const renamed = restarts ? refuseRenamingRestart(plan.host, checked.nodeName) : undefined;
        return (plan.repair.action === "nothing" ? undefined : refuseVersions(checked)) ?? renamed ?? plan;
    };
    const beginRemoval = (plan: Known["remove"]): Known["remove"] =>
        plan.kind === "remove" ? (refuseToBeginRemoval(plan, checked) ?? plan) : plan;
    return {
        situation,
        stepsOf,
        create: beginAdd(create),
        known: known && { ...known, update: beginUpdate(known.update), remove: beginRemoval(known.remove) },
    };
}

function decisionsOn(
    session: Session,
    situation: Situation,
    state: FoundOutputs | undefined,
    olds: NodeOutputs | undefined,
): DryRun {
    const create = decideAdd(session, situation, { state: { token: NEW_TOKEN }, isNew: true });
    const known = state === undefined ? withoutState(session, situation) : ofState(session, situation, state);
    const context = known ?? { session, situation, knowledge: { state: { token: NEW_TOKEN } } };
    const stepsOf = (plan: Plan): readonly string[] => plannedSteps(context, plan);
    if (known === undefined) return { situation, create, known, stepsOf };
    const { session: own, situation: seen, knowledge, owner } = known;
    return {
        situation,
        create,
        stepsOf,
        known: {
            owner,
            repair: decideRepair(own, seen, knowledge),
            update:
                state?.status === "joining"
                    ? decideAdd(own, seen, knowledge)
                    : decideUpgrade(own, seen, knowledge, olds),
            remove: decideDelete(own, seen, knowledge),
        },
    };
}

/** Who asks, and what it knows. */
interface Asking extends PlanContext {
    readonly owner: string | undefined;
}

function ofState(session: Session, situation: Situation, state: FoundOutputs): Asking {
    return { session, situation, knowledge: knowledgeOf(state), owner: session.inputs.owner };
}

/** Its marks tell as much of the one that has it as its state would; a node without marks is looked at as if it had been adopted. */
function withoutState(session: Session, situation: Situation): Asking | undefined {
    const { host, cluster, nodeName } = situation;
    if (host === undefined) return undefined;
    const { inputs } = session;
    const { machineId } = host;
    const marker = markerOf(host);
    if (marker !== undefined) {
        const { owner, token } = marker;
        const asOwner = { ...session, inputs: { ...inputs, owner } };
        return { session: asOwner, situation, knowledge: { state: { machineId, token } }, owner };
    }
    if (unitOf(host) === undefined && !hasK0sData(host)) return undefined;
    const knowledge: Knowledge = { state: { machineId, token: NEW_TOKEN } };
    if (whichCluster(host, cluster.helper) !== "this") return { session, situation, knowledge, owner: undefined };
    const marks = { owner: inputs.owner, token: NEW_TOKEN, role: kindOf(inputs.role), nodeName };
    return { session, situation: { ...situation, ...asAdopted(host, cluster, marks) }, knowledge, owner: undefined };
}
