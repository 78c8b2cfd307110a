/**
 * Plans a node's create, update and delete against the real cluster without changing anything, for `inspect` and the
 * live preview.
 */
import { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import { type Findings, NO_FINDINGS } from "../decide/plans/findings";
import type { RemovePlan } from "../decide/plans/plan";
import { hasScheduledWork } from "../decide/plans/plan-turn";
import { type Succession, withoutNodes } from "../decide/plans/predecessors";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { type AddOnHost, decideAdd, isJoin } from "../decide/tasks/add";
import type { Facts } from "../decide/tasks/facts";
import { afterFirstChecks, type Forecast, forecast } from "../decide/tasks/forecast";
import type { EndOfCluster } from "../decide/tasks/remove";
import type { UpdatePlan } from "../decide/tasks/update";
import { NO_LOCK } from "../lock/no-lock";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import type { KnownNode } from "../model/outputs";
import { addController } from "../pipelines/add-controller";
import { addNode } from "../pipelines/add-node";
import { addWorker } from "../pipelines/add-worker";
import { checkAheadOfJoin } from "../pipelines/before-join";
import { dryRunUpdate } from "../pipelines/before-update";
import { removeLastController } from "../pipelines/end-cluster";
import { on, pipeline, step, type Steps } from "../pipelines/pipeline";
import { NO_OTHER_HOSTS, prepareUpgrade } from "../pipelines/prepare-upgrade";
import { removeController } from "../pipelines/remove-controller";
import { removeWorker } from "../pipelines/remove-worker";
import { undoJoin } from "../pipelines/undo-join";
import { updateNode } from "../pipelines/update-node";
import type { Run } from "../run/run";
import type { Operation } from "../stages/operation";
import type { NodeOutputs } from "../state/outputs";
import { dryRunFutureJoin, joinAfterRebuild, plannedJoin } from "./create/candidate";
import { recordAdd } from "./create/join";
import { externalWarnings, withResolvedServers } from "./reconcile/api-servers";
import { factsOf, gatherSharedFacts } from "./reconcile/facts";
import { observe } from "./reconcile/loop";
import { hostOperationOf, onHost, operationOf } from "./reconcile/operation";
import { newNode, type Session } from "./reconcile/session";
import { settled } from "./reconcile/settled";
import type { Round } from "./reconcile/task";
import { editOf } from "./update/repair";
import { dryRunRemoval } from "../pipelines/before-remove";
import { removalOf } from "./reconcile/remove-node";

/** Placeholder for a new node's ownership token. A dry run never writes it to the host. */
const NEW_TOKEN = "00000000-0000-0000-0000-000000000000";
const RESOLVE_SECONDS = 10;

export interface DryRun extends Forecast {
    readonly facts: Facts;
    /** Warnings from additional probes, which cannot be derived from `facts`. */
    readonly warnings?: readonly string[];
    /** The titles of the stages that the given plan would run. */
    readonly stepsOf: (plan: AnyPlan) => readonly string[];
}

/**
 * A dry run that is still connected to the host and the cluster. The preflight checks of its plans have not run yet.
 */
export interface OpenDryRun extends DryRun {
    /**
     * Runs a plan's read-only preflight checks. `unknown` names the inputs that hold placeholders for unknown values.
     */
    readonly checksOf: (plan: ChangePlan | RemovePlan, unknown?: readonly string[]) => Promise<Findings>;
}

/** Lets a dry run take the other operations of the same Pulumi run into account. */
export interface DryRunOptions<T> {
    /** The stored outputs of an update; without them, the inputs count as unchanged. */
    readonly olds?: NodeOutputs;
    /** Predicts the cluster after the earlier operations of the run. Default: the cluster as it is now. */
    readonly project?: (facts: Facts) => ClusterFacts;
    /** The nodes that the program replaces or no longer lists. If omitted, the plan removes no dead node first. */
    readonly succession?: (facts: Facts) => Succession;
    /** Runs while the session is open. */
    readonly use: (result: OpenDryRun, session: Session) => T | Promise<T>;
}

/** Uses the same short connection timeout as a refresh. `state` is undefined if the node has no resource yet. */
export function dryRun(run: Run, inputs: NodeInputs, state: KnownNode | undefined): Promise<DryRun> {
    return withDryRun(run, inputs, state, { use: withCheckResults });
}

/** Runs the preflight checks, and replaces each plan that fails one with the reason for refusing it. */
async function withCheckResults({ checksOf, ...result }: OpenDryRun, session: Session): Promise<DryRun> {
    const check = async <P extends ChangePlan | RemovePlan>(plan: P | Refusal): Promise<P | Refusal> => {
        if (isRefusal(plan)) return plan;
        const { failed, unchecked, warnings } = await checksOf(plan);
        if (failed[0] !== undefined) return failed[0].refusal;
        if (plan.kind === "remove") return { ...plan, notes: [...plan.notes, ...warnings] };
        if (plan.kind !== "add" || unchecked.length === 0) return plan;
        return { ...plan, notes: [...plan.notes, `not checked: ${unchecked.join(", ")}`] };
    };
    const { create, known } = result;
    return {
        ...result,
        warnings: await externalWarnings(session, result.facts),
        create: await check(create),
        known: known && {
            ...known,
            update: await check<ChangePlan>(known.update),
            remove: known.remove.kind === "remove" ? await check(known.remove) : known.remove,
        },
    };
}

/** Plans all three operations, and passes the result to `use` while the connections are still open. */
export function withDryRun<T>(
    run: Run,
    inputs: NodeInputs,
    state: KnownNode | undefined,
    { olds, project, succession, use }: DryRunOptions<T>,
): Promise<T> {
    return observe(newNode(run, inputs, state ?? defined({ nodeName: inputs.nodeName })), async (session) => {
        const edit = olds && editOf(olds, session.inputs);
        const plan = (facts: Facts): Forecast =>
            forecast(facts, { isStored: state !== undefined, token: NEW_TOKEN, edit, succession: succession?.(facts) });
        const first = await settled(session, () => gatherSharedFacts(session, state ? undefined : "add"), plan);
        recordAdd(run, first.facts, first.plan.create);
        const current = await withResolvedServers(session, first.facts.cluster, Deadline.afterSeconds(RESOLVE_SECONDS));
        const cluster = project?.({ ...first.facts, cluster: current }) ?? current;
        const facts = factsOf(session, { ...first.facts, cluster });
        const { mke } = session.cluster.kube;
        const [plans, mkeConfig] = await Promise.all([mke.plans(), cluster.mke ? mke.config() : undefined]);
        const nodePlans = cluster.mke ? await mke.nodePlans() : [];
        const result = afterFirstChecks(plan(facts), {
            ...facts,
            plans,
            nodePlans,
            mkeConfig,
            departures: facts.run.departures,
        });
        const round = { session, facts: result.known?.facts ?? facts, held: NO_LOCK };
        const stepsOf = (one: AnyPlan): readonly string[] => pipeline(steps).titles(operationOf(round), round, one);
        const checksOf: OpenDryRun["checksOf"] = (one, unknown) =>
            checks(one === result.create ? { ...round, facts } : round, one, unknown);
        return use({ ...result, facts, stepsOf, checksOf }, session);
    });
}

type ChangePlan = AddOnHost | UpdatePlan;
type AnyPlan = ChangePlan | RemovePlan | EndOfCluster;

async function checks(
    round: Omit<Round, "plan">,
    plan: ChangePlan | RemovePlan,
    unknown?: readonly string[],
): Promise<Findings> {
    const { host, cluster, inputs, requested } = round.facts;
    switch (plan.kind) {
        case "add":
            return isJoin(plan) ? dryRunFutureJoin(plannedJoin({ ...round, plan }), unknown) : NO_FINDINGS;
        case "finish": {
            const rest = decideAdd(round.facts);
            if (!isRefusal(rest)) return checks(round, rest, unknown);
            return { ...NO_FINDINGS, failed: [{ refusal: rest, isExternal: false }] };
        }
        case "remove":
            return removalChecks(round, plan, "remove");
        case "rebuild": {
            const facts = { ...round.facts, cluster: withoutNodes(cluster, plan.removeFirst ?? []) };
            const removal = await removalChecks({ ...round, facts }, plan.removal, "rebuild");
            if (host === undefined || removal.failed.length > 0) return removal;
            return dryRunFutureJoin(joinAfterRebuild({ ...round, plan }, host), unknown);
        }
        case "repair": {
            const clusterFacts = withoutNodes(cluster, plan.removeFirst ?? []);
            const more = { clusterFacts, inputs: hasScheduledWork(plan) ? requested : inputs };
            return dryRunUpdate(hostOperationOf({ ...round, plan }, more), plan, unknown);
        }
    }
}

function removalChecks(
    round: Omit<Round, "plan">,
    plan: RemovePlan,
    recordAs: "remove" | "rebuild",
): Promise<Findings> {
    return dryRunRemoval(...removalOf({ ...round, plan }, { recordAs }));
}

/** The pipelines that a plan would run. Only their titles are read. */
function steps(operation: Operation, round: Omit<Round, "plan">, plan: AnyPlan): Steps<Operation> {
    const { session, facts } = round;
    const host = facts.host && onHost(operation, session, facts.host);
    const isWorker = operation.kind === "worker";
    const remove = (removal: RemovePlan, recordAs: "remove" | "rebuild"): Steps<Operation> => {
        const [, all] = removalOf({ ...round, plan: removal }, { recordAs });
        return isWorker ? step(removeWorker, all) : step(removeController, all);
    };
    switch (plan.kind) {
        case "add":
            return on(host, [plan.undo && step(undoJoin, plan.undo), step(addNode, plan, [])]);
        case "finish": {
            const rest = decideAdd(facts);
            return !isRefusal(rest) && steps(operation, round, rest);
        }
        case "repair":
            return on(host, [step(prepareUpgrade, plan, NO_OTHER_HOSTS), step(updateNode, plan)]);
        case "rebuild": {
            const [rejoining, context] = facts.host ? joinAfterRebuild({ ...round, plan }, facts.host) : [];
            const nodes = facts.cluster.nodes.filter(({ name }) => name !== plan.removal.node?.name);
            const afterRemoval = host && { ...host, clusterFacts: { ...host.clusterFacts, nodes } };
            return [
                context && on(rejoining, step(checkAheadOfJoin, context)),
                remove(plan.removal, "rebuild"),
                on(afterRemoval, isWorker ? addWorker : step(addController, [])),
            ];
        }
        case "remove":
            return remove(plan, "remove");
        case "end-cluster":
            return on(host, [step(removeLastController, () => undefined)]);
    }
}
