/**
 * Plans a node's create, update and delete against the real cluster without changing anything, for `inspect` and the
 * live preview.
 */
import { Deadline } from "../basics/deadline";
import { omitUndefined } from "../basics/omit-undefined";
import { type Findings, NO_FINDINGS } from "../decide/plans/findings";
import type { RemovePlan } from "../decide/plans/plan";
import { hasScheduledWork } from "../decide/plans/plan-turn";
import { type ReplacementContext, withoutNodes } from "../decide/plans/predecessors";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { type AddPlanWithHost, decideAdd, isJoin } from "../decide/tasks/add";
import type { Facts } from "../decide/tasks/facts";
import { applyInitialChecks, type Forecast, forecastOperations } from "../decide/tasks/forecast";
import type { DestroyClusterPlan } from "../decide/tasks/remove";
import type { UpdatePlan } from "../decide/tasks/update";
import { NO_LOCK } from "../lock/no-lock";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import type { KnownNode } from "../model/outputs";
import { addController } from "../pipelines/add-controller";
import { addNode } from "../pipelines/add-node";
import { addWorker } from "../pipelines/add-worker";
import { rehearseJoin } from "../pipelines/join-checks";
import { dryRunUpdate } from "../pipelines/update-checks";
import { removeLastController } from "../pipelines/destroy-cluster";
import { runOn, pipeline, step, type Steps } from "../pipelines/pipeline";
import { NO_OTHER_HOSTS, prepareUpgrade } from "../pipelines/prepare-upgrade";
import { removeController } from "../pipelines/remove-controller";
import { removeWorker } from "../pipelines/remove-worker";
import { undoJoin } from "../pipelines/undo-join";
import { updateNode } from "../pipelines/update-node";
import type { Run } from "../run/run";
import type { Operation } from "../stages/operation";
import type { NodeOutputs } from "../state/outputs";
import { dryRunFutureJoin, simulateRebuildJoin, simulatePlannedJoin } from "./create/simulate-join";
import { recordJoiningMachine } from "./create/join";
import { checkExternalApiAddress, withResolvedServers } from "./reconcile/api-servers";
import { buildFacts, gatherSharedFacts } from "./reconcile/facts";
import { observe } from "./reconcile/loop";
import { hostOperationOf, toHostOperation, operationOf } from "./reconcile/operation";
import { newNode, type Session } from "./reconcile/session";
import { planUntilStable } from "./reconcile/plan-until-stable";
import type { Round } from "./reconcile/task";
import { inputEditOf } from "./update/repair";
import { dryRunRemoval } from "../pipelines/removal-checks";
import { buildRemovalArgs } from "./reconcile/remove-node";

/** Placeholder for a new node's ownership token. A dry run never writes it to the host. */
const PLACEHOLDER_TOKEN = "00000000-0000-0000-0000-000000000000";
const RESOLVE_SECONDS = 10;

export interface DryRun extends Forecast {
    readonly facts: Facts;
    /** Warnings from additional probes, which cannot be derived from `facts`. */
    readonly warnings?: readonly string[];
    /** The titles of the stages that the given plan would run. */
    readonly listStepTitles: (plan: AnyPlan) => readonly string[];
}

/**
 * A dry run that is still connected to the host and the cluster. The preflight checks of its plans have not run yet.
 */
export interface ConnectedDryRun extends DryRun {
    /**
     * Runs a plan's read-only preflight checks. `unknownInputs` names the inputs that hold placeholders for unknown
     * values.
     */
    readonly runChecks: (plan: ChangePlan | RemovePlan, unknownInputs?: readonly string[]) => Promise<Findings>;
}

/** Lets a dry run take the other operations of the same Pulumi run into account. */
export interface DryRunOptions<T> {
    /** The stored outputs of an update; without them, the inputs count as unchanged. */
    readonly olds?: NodeOutputs;
    /** Predicts the cluster after the earlier operations of the run. Default: the cluster as it is now. */
    readonly predictCluster?: (facts: Facts) => ClusterFacts;
    /** The nodes that the program replaces or no longer lists. If omitted, the plan removes no dead node first. */
    readonly getReplacementContext?: (facts: Facts) => ReplacementContext;
    /** Runs while the session is open. */
    readonly use: (result: ConnectedDryRun, session: Session) => T | Promise<T>;
}

/** Uses the same short connection timeout as a refresh. `state` is undefined if the node has no resource yet. */
export function dryRun(run: Run, inputs: NodeInputs, state: KnownNode | undefined): Promise<DryRun> {
    return withDryRun(run, inputs, state, { use: withCheckResults });
}

/** Runs the preflight checks, and replaces each plan that fails one with the reason for refusing it. */
async function withCheckResults({ runChecks, ...result }: ConnectedDryRun, session: Session): Promise<DryRun> {
    const checkPlan = async <P extends ChangePlan | RemovePlan>(plan: P | Refusal): Promise<P | Refusal> => {
        if (isRefusal(plan)) return plan;
        const { failed, unchecked, warnings } = await runChecks(plan);
        if (failed[0] !== undefined) return failed[0].refusal;
        if (plan.kind === "remove") return { ...plan, notes: [...plan.notes, ...warnings] };
        if (plan.kind !== "add" || unchecked.length === 0) return plan;
        return { ...plan, notes: [...plan.notes, `not checked: ${unchecked.join(", ")}`] };
    };
    // `asOwner` holds the update and delete plans, which exist only for a node that is already in the state.
    const { create, asOwner } = result;
    return {
        ...result,
        warnings: await checkExternalApiAddress(session, result.facts),
        create: await checkPlan(create),
        asOwner: asOwner && {
            ...asOwner,
            update: await checkPlan<ChangePlan>(asOwner.update),
            remove: asOwner.remove.kind === "remove" ? await checkPlan(asOwner.remove) : asOwner.remove,
        },
    };
}

/** Plans all three operations, and passes the result to `use` while the connections are still open. */
export function withDryRun<T>(
    run: Run,
    inputs: NodeInputs,
    state: KnownNode | undefined,
    { olds, predictCluster, getReplacementContext, use }: DryRunOptions<T>,
): Promise<T> {
    return observe(newNode(run, inputs, state ?? omitUndefined({ nodeName: inputs.nodeName })), async (session) => {
        const edit = olds && inputEditOf(olds, session.inputs);
        const planAll = (facts: Facts): Forecast =>
            forecastOperations(facts, {
                isStored: state !== undefined,
                token: PLACEHOLDER_TOKEN,
                edit,
                replacement: getReplacementContext?.(facts),
            });
        const initial = await planUntilStable(
            session,
            () => gatherSharedFacts(session, state ? undefined : "add"),
            planAll,
        );
        recordJoiningMachine(run, initial.facts, initial.plan.create);
        const currentCluster = await withResolvedServers(
            session,
            initial.facts.cluster,
            Deadline.afterSeconds(RESOLVE_SECONDS),
        );
        const cluster = predictCluster?.({ ...initial.facts, cluster: currentCluster }) ?? currentCluster;
        const facts = buildFacts(session, { ...initial.facts, cluster });
        const { mke } = session.cluster.kube;
        const [autopilotPlans, mkeConfig] = await Promise.all([mke.plans(), cluster.mke ? mke.config() : undefined]);
        const nodePlans = cluster.mke ? await mke.nodePlans() : [];
        const result = applyInitialChecks(planAll(facts), {
            ...facts,
            autopilotPlans,
            nodePlans,
            mkeConfig,
            departures: facts.run.departures,
        });
        const round = { session, facts: result.asOwner?.facts ?? facts, held: NO_LOCK };
        const listStepTitles = (chosenPlan: AnyPlan): readonly string[] =>
            pipeline(stepsForPlan).titles(operationOf(round), round, chosenPlan);
        const runChecks: ConnectedDryRun["runChecks"] = (chosenPlan, unknownInputs) =>
            runPlanChecks(chosenPlan === result.create ? { ...round, facts } : round, chosenPlan, unknownInputs);
        return use({ ...result, facts, listStepTitles, runChecks }, session);
    });
}

type ChangePlan = AddPlanWithHost | UpdatePlan;
type AnyPlan = ChangePlan | RemovePlan | DestroyClusterPlan;

async function runPlanChecks(
    round: Omit<Round, "plan">,
    plan: ChangePlan | RemovePlan,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    const { host, cluster, inputs, requested } = round.facts;
    switch (plan.kind) {
        case "add":
            return isJoin(plan)
                ? dryRunFutureJoin(simulatePlannedJoin({ ...round, plan }), unknownInputs)
                : NO_FINDINGS;
        case "finish": {
            // A "finish" plan completes an interrupted join.
            const remainingJoin = decideAdd(round.facts);
            if (!isRefusal(remainingJoin)) return runPlanChecks(round, remainingJoin, unknownInputs);
            return { ...NO_FINDINGS, failed: [{ refusal: remainingJoin, isExternal: false }] };
        }
        case "remove":
            return runRemovalChecks(round, plan, "remove");
        case "rebuild": {
            const facts = { ...round.facts, cluster: withoutNodes(cluster, plan.removeFirst ?? []) };
            const removal = await runRemovalChecks({ ...round, facts }, plan.removal, "rebuild");
            if (host === undefined || removal.failed.length > 0) return removal;
            return dryRunFutureJoin(simulateRebuildJoin({ ...round, plan }, host), unknownInputs);
        }
        case "repair": {
            const clusterFacts = withoutNodes(cluster, plan.removeFirst ?? []);
            const overrides = { clusterFacts, inputs: hasScheduledWork(plan) ? requested : inputs };
            return dryRunUpdate(hostOperationOf({ ...round, plan }, overrides), plan, unknownInputs);
        }
    }
}

function runRemovalChecks(
    round: Omit<Round, "plan">,
    plan: RemovePlan,
    recordAs: "remove" | "rebuild",
): Promise<Findings> {
    return dryRunRemoval(...buildRemovalArgs({ ...round, plan }, { recordAs }));
}

/** The pipelines that a plan would run. Only their titles are read. */
function stepsForPlan(operation: Operation, round: Omit<Round, "plan">, plan: AnyPlan): Steps<Operation> {
    const { session, facts } = round;
    const hostOperation = facts.host && toHostOperation(operation, session, facts.host);
    const isWorker = operation.kind === "worker";
    const removalSteps = (removal: RemovePlan, recordAs: "remove" | "rebuild"): Steps<Operation> => {
        const [, removalArgs] = buildRemovalArgs({ ...round, plan: removal }, { recordAs });
        return isWorker ? step(removeWorker, removalArgs) : step(removeController, removalArgs);
    };
    switch (plan.kind) {
        case "add":
            return runOn(hostOperation, [plan.undo && step(undoJoin, plan.undo), step(addNode, plan, [])]);
        case "finish": {
            const remainingJoin = decideAdd(facts);
            return !isRefusal(remainingJoin) && stepsForPlan(operation, round, remainingJoin);
        }
        case "repair":
            return runOn(hostOperation, [step(prepareUpgrade, plan, NO_OTHER_HOSTS), step(updateNode, plan)]);
        case "rebuild": {
            const [rejoinOperation, context] = facts.host ? simulateRebuildJoin({ ...round, plan }, facts.host) : [];
            const nodes = facts.cluster.nodes.filter(({ name }) => name !== plan.removal.node?.name);
            const afterRemoval = hostOperation && {
                ...hostOperation,
                clusterFacts: { ...hostOperation.clusterFacts, nodes },
            };
            return [
                context && runOn(rejoinOperation, step(rehearseJoin, context)),
                removalSteps(plan.removal, "rebuild"),
                runOn(afterRemoval, isWorker ? addWorker : step(addController, [])),
            ];
        }
        case "remove":
            return removalSteps(plan, "remove");
        case "end-cluster":
            return runOn(hostOperation, [step(removeLastController, () => undefined)]);
    }
}
