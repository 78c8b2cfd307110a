/**
 * Shows what a node's create, update and delete would do, for the `inspect` command and the live preview. A dry run
 * reads the real host and cluster (the "facts") and plans as a real operation does, but changes nothing.
 *
 * Planning yields either a `Refusal`, which explains why the operation must not run, or a plan of one of these kinds:
 * - "add" joins the host, or adopts the node that already runs on the host.
 * - "finish" completes an interrupted join.
 * - "update-in-place" repairs, reconfigures, upgrades or maintains the node.
 * - "rebuild" removes the node and joins it again.
 * - "remove" removes the node.
 * - "end-cluster" removes the last controller, which destroys the cluster.
 *
 * A plan's `blockingDeadNodes` lists dead nodes that must be removed before the rest of the plan runs.
 */
import { Deadline } from "../basics/deadline";
import { omitUndefined } from "../basics/omit-undefined";
import { type Findings, NO_FINDINGS } from "../decide/preview/findings";
import { hasUpgradeOrMaintenance } from "../decide/rollout/plan-node-update";
import type { InitialCheckFacts } from "../decide/plans/initial-checks";
import type { RemovePlan } from "../decide/plans/plan-types";
import { type ReplacementContext, withoutNodes } from "../decide/dead-nodes/predecessors";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { type AddPlanWithHost, decideAdd, isJoin } from "../decide/tasks/add";
import type { Facts } from "../decide/tasks/facts";
import { applyInitialChecks, type Forecast, forecastOperations } from "../decide/tasks/forecast";
import type { DestroyClusterPlan } from "../decide/tasks/remove";
import type { UpdatePlan } from "../decide/tasks/update";
import { NO_LOCK } from "../lock/no-lock";
import type { ClusterFacts } from "../model/cluster";
import type { Handover } from "../model/drains/handover";
import type { NodeInputs } from "../model/inputs";
import type { KnownNode } from "../model/outputs";
import { addController } from "../pipelines/add-controller";
import { addNode } from "../pipelines/add-node";
import { addWorker } from "../pipelines/add-worker";
import { rehearseJoin } from "../pipelines/join-checks";
import { dryRunChecks } from "../pipelines/checks";
import { dryRunUpdate, UNKNOWN_ADDRESS_CHECK } from "../pipelines/update-checks";
import { removeLastController } from "../pipelines/destroy-cluster";
import { runOn, pipeline, step, type Steps } from "../pipelines/pipeline";
import { NO_OTHER_HOSTS, prepareUpgrade } from "../pipelines/prepare-upgrade";
import { removeController } from "../pipelines/remove-controller";
import { removeWorker } from "../pipelines/remove-worker";
import { undoJoin, dryRunUndo } from "../pipelines/undo-join";
import { updateNode } from "../pipelines/update-node";
import type { Action } from "../run/in-flight";
import type { Run } from "../run/run";
import { readVersionFacts } from "../stages/checks/check-versions";
import type { Operation } from "../stages/operation";
import { sealAdoptedController } from "../stages/service/seal";
import { undeclaredWarning } from "../stages/undeclared/warn";
import type { NodeOutputs } from "../state/outputs";
import { dryRunFutureJoin, predictRebuildJoin, predictPlannedJoin, type FutureJoin } from "./create/simulate-join";
import { recordJoiningMachine } from "./create/join";
import { withResolvedServers } from "./reconcile/api-servers";
import { probeClusterWarnings } from "./reconcile/cluster-warnings";
import { buildFacts, gatherSharedFacts } from "./reconcile/facts";
import { observe, runRounds } from "./reconcile/loop";
import { hostOperationOf, withHostAccess, operationOf } from "./reconcile/operation";
import { newNode, type Session } from "./reconcile/session";
import { planUntilStable } from "./reconcile/plan-until-stable";
import type { ReconcileRound } from "./reconcile/task";
import { avoidNewerHelper } from "./reconcile/unsuitable-helper";
import { inputChangesOf } from "./update/repair";
import { dryRunRemoval } from "../pipelines/removal-checks";
import { buildRemovalArgs } from "./reconcile/remove-node";

/** Stands in for the unique ID that a real create writes to the host to record its ownership. */
const PLACEHOLDER_TOKEN = "00000000-0000-0000-0000-000000000000";
const RESOLVE_SECONDS = 10;

/**
 * The plans are inherited from `Forecast`. `create` is the plan for a new resource on this host. `existingNodePlans`
 * holds the update and delete plans for the resource that owns the host's node, and is undefined if there is no node.
 */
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
    readonly runChecks: (plan: CreateOrUpdatePlan | RemovePlan, unknownInputs?: readonly string[]) => Promise<Findings>;
}

/** Lets a dry run take the other operations of the same Pulumi run into account. */
export interface DryRunOptions<T> {
    /** The stored outputs, from which an update's changed inputs are derived. If omitted, no input has changed. */
    readonly olds?: NodeOutputs;
    /** Predicts the cluster after the earlier operations of the run. Default: the cluster as it is now. */
    readonly predictCluster?: (facts: Facts) => ClusterFacts;
    /** The nodes that the program replaces or no longer lists. If omitted, the plan removes no dead node first. */
    readonly getReplacementContext?: (facts: Facts) => ReplacementContext;
    /** Predicts what kind of removal a delete is. If omitted, nothing that the removal would lose refuses it. */
    readonly predictHandover?: (facts: Facts, plan: RemovePlan) => Handover;
    /** Receives the result while `session`, the connections to the host and the cluster, is still open. */
    readonly use: (result: ConnectedDryRun, session: Session) => T | Promise<T>;
}

/**
 * Plans all three operations and runs their preflight checks, with the same short connection timeout as a refresh.
 * `state` is the node's identity in the Pulumi state, or undefined if the node has no resource yet.
 */
export function dryRun(run: Run, inputs: NodeInputs, state: KnownNode | undefined): Promise<DryRun> {
    return withDryRun(run, inputs, state, { use: withCheckResults });
}

/** Checks the unknown external address of a successor's `inputs`, through the node that it replaces. */
export function dryRunUnknownAddress(
    run: Run,
    old: NodeInputs,
    state: KnownNode,
    inputs: NodeInputs,
): Promise<Findings> {
    return observe(newNode(run, old, state), async (session) => {
        const operation = operationOf({ session, facts: await gatherSharedFacts(session), held: NO_LOCK });
        return dryRunChecks([UNKNOWN_ADDRESS_CHECK], { ...operation, inputs }, undefined);
    });
}

/** Runs the preflight checks. A plan that fails is replaced with the `Refusal` of its first failed check. */
async function withCheckResults({ runChecks, ...result }: ConnectedDryRun, session: Session): Promise<DryRun> {
    const checkPlan = async <P extends CreateOrUpdatePlan | RemovePlan>(plan: P | Refusal): Promise<P | Refusal> => {
        if (isRefusal(plan)) return plan;
        const { failed, unchecked, warnings } = await runChecks(plan);
        if (failed[0] !== undefined) return failed[0].refusal;
        if (plan.kind === "remove") return { ...plan, notes: [...plan.notes, ...warnings] };
        if (plan.kind !== "add" || unchecked.length === 0) return plan;
        return { ...plan, notes: [...plan.notes, `not checked: ${unchecked.join(", ")}`] };
    };
    const { create, existingNodePlans } = result;
    const warnings = [
        ...(await probeClusterWarnings(session, result.facts)),
        ...(existingNodePlans === undefined ? [] : await probeUndeclared(session, result.facts)),
    ];
    const checkedResult = { ...result, warnings, create: await checkPlan(create), existingNodePlans };
    if (existingNodePlans === undefined) return checkedResult;
    const update = await checkPlan<CreateOrUpdatePlan>(existingNodePlans.update);
    const deletePlan = existingNodePlans.remove;
    const remove = deletePlan.kind === "remove" ? await checkPlan(deletePlan) : deletePlan;
    return { ...checkedResult, existingNodePlans: { ...existingNodePlans, update, remove } };
}

async function probeUndeclared(session: Session, facts: Facts): Promise<string[]> {
    const operation = operationOf({ session, facts, held: NO_LOCK });
    const warning = facts.host && (await undeclaredWarning(operation, withHostAccess(operation, session, facts.host)));
    return warning === undefined ? [] : [warning];
}

/**
 * Plans all three operations, and passes the result to `use` while the connections are still open. The result is based
 * on the predicted facts: the host as it is now, in the cluster as the run's earlier operations will leave it.
 */
export function withDryRun<T>(
    run: Run,
    inputs: NodeInputs,
    state: KnownNode | undefined,
    { olds, predictCluster, getReplacementContext, predictHandover, use }: DryRunOptions<T>,
): Promise<T> {
    const node = newNode(run, inputs, state ?? omitUndefined({ nodeName: inputs.nodeName }));
    return runRounds<T>(node, "read", async (session) => {
        const inputChanges = olds && inputChangesOf(olds, session.inputs);
        const planAll = (facts: Facts): Forecast =>
            forecastOperations(facts, {
                isStored: state !== undefined,
                token: PLACEHOLDER_TOKEN,
                edit: inputChanges,
                replacement: getReplacementContext?.(facts),
            });
        // A host without state is probed as for a join, and the host of a delete as for its removal.
        const probeAs = state === undefined ? "add" : predictHandover && "remove";
        const observedFacts = await gatherStableFacts(session, probeAs, planAll);
        const retry = state === undefined ? avoidNewerHelper(session, observedFacts) : undefined;
        if (retry !== undefined) return retry;
        const predictedFacts = await predictFacts(session, observedFacts, predictCluster);
        const initialCheckFacts = await gatherInitialCheckFacts(session, predictedFacts);
        const forecast = applyInitialChecks(planAll(predictedFacts), initialCheckFacts);
        return { done: await use(toConnectedDryRun(session, predictedFacts, forecast, predictHandover), session) };
    });
}

/** Reads the host and the cluster as they are now. Plans only to recognise a transient state, and wait for its end. */
async function gatherStableFacts(
    session: Session,
    probeAs: Action | undefined,
    planAll: (facts: Facts) => Forecast,
): Promise<Facts> {
    const { facts, plan } = await planUntilStable(session, () => gatherSharedFacts(session, probeAs), planAll);
    // Remember the machine ID in memory, so that the run detects another resource that uses the same machine.
    recordJoiningMachine(session.run, facts, plan.create);
    return facts;
}

/** The facts that the real operation will find, after the earlier operations of the run have changed the cluster. */
async function predictFacts(
    session: Session,
    observedFacts: Facts,
    predictCluster: DryRunOptions<unknown>["predictCluster"],
): Promise<Facts> {
    // The shared view of the cluster lacks the IP addresses behind the API server URLs that workers use.
    const cluster = await withResolvedServers(session, observedFacts.cluster, Deadline.afterSeconds(RESOLVE_SECONDS));
    const predictedCluster = predictCluster?.({ ...observedFacts, cluster }) ?? cluster;
    return buildFacts(session, { ...observedFacts, cluster: predictedCluster });
}

/** Reads what only the checks before every operation need: whether autopilot or MKE is upgrading the cluster. */
async function gatherInitialCheckFacts(session: Session, facts: Facts): Promise<InitialCheckFacts> {
    const { cluster: clusterFacts, nodeName, run } = facts;
    const versions = await readVersionFacts({ cluster: session.cluster, clusterFacts, nodeName });
    return { ...facts, ...versions, departures: run.departures };
}

function toConnectedDryRun(
    session: Session,
    facts: Facts,
    forecast: Forecast,
    predictHandover: DryRunOptions<unknown>["predictHandover"],
): ConnectedDryRun {
    // Checks and pipelines expect a `ReconcileRound`: the session, facts and lock of one pass of the reconcile loop.
    const createRound = { session, facts, held: NO_LOCK };
    // An update and a delete act as the node's owner. Without a Pulumi state, as in `inspect`, the forecast has taken
    // the owner's identity from the host. Otherwise the two rounds have the same facts.
    const ownerRound = { ...createRound, facts: forecast.existingNodePlans?.facts ?? facts };
    const runChecks: ConnectedDryRun["runChecks"] = (plan, unknownInputs) => {
        if (plan.kind !== "remove")
            return runPlanChecks(plan === forecast.create ? createRound : ownerRound, plan, unknownInputs);
        const handover = predictHandover?.(ownerRound.facts, plan);
        return dryRunRemoval(...buildRemovalArgs({ ...ownerRound, plan }, { handover }));
    };
    return {
        ...forecast,
        facts,
        listStepTitles: (plan) => pipeline(stepsForPlan).titles(operationOf(ownerRound), ownerRound, plan),
        runChecks,
    };
}

type CreateOrUpdatePlan = AddPlanWithHost | UpdatePlan;
type AnyPlan = CreateOrUpdatePlan | RemovePlan | DestroyClusterPlan;

async function runPlanChecks(
    round: Omit<ReconcileRound, "plan">,
    plan: CreateOrUpdatePlan,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    const { host, cluster, inputs, requested } = round.facts;
    const withJoinFindings = async (earlier: Findings, predictJoin: () => FutureJoin): Promise<Findings> => {
        if (earlier.failed.length > 0) return earlier;
        const findings = await dryRunFutureJoin(predictJoin(), unknownInputs);
        const unchecked = [...new Set([...earlier.unchecked, ...findings.unchecked])];
        return { ...earlier, ...findings, unchecked, warnings: [...earlier.warnings, ...findings.warnings] };
    };
    switch (plan.kind) {
        case "add": {
            if (!isJoin(plan)) return NO_FINDINGS;
            const undoFindings = await dryRunUndo(hostOperationOf({ ...round, plan }), plan.undo);
            return withJoinFindings(undoFindings, () => predictPlannedJoin({ ...round, plan }));
        }
        case "finish": {
            const remainingJoin = decideAdd(round.facts);
            if (!isRefusal(remainingJoin)) return runPlanChecks(round, remainingJoin, unknownInputs);
            // `dependsOnInfrastructure` would mean that another resource of the program may fix the cause first.
            return { ...NO_FINDINGS, failed: [{ refusal: remainingJoin, dependsOnInfrastructure: false }] };
        }
        case "rebuild": {
            const facts = { ...round.facts, cluster: withoutNodes(cluster, plan.blockingDeadNodes ?? []) };
            const removalFindings = await dryRunRemoval(
                ...buildRemovalArgs({ ...round, facts, plan: plan.removal }, { recordAs: "rebuild" }),
            );
            if (host === undefined) return removalFindings;
            return withJoinFindings(removalFindings, () => predictRebuildJoin({ ...round, plan }, host));
        }
        case "update-in-place": {
            const clusterFacts = withoutNodes(cluster, plan.blockingDeadNodes ?? []);
            // An upgrade or a maintenance is checked with `requested`, the inputs as the program gives them. While an
            // upgrade is pending, `inputs` has the k0s version that a join would install instead.
            const overrides = {
                clusterFacts,
                inputs: hasUpgradeOrMaintenance(plan) ? requested : inputs,
                valueChanges: plan.repair.values,
                previousFiles: plan.changes.previous.files,
            };
            return dryRunUpdate(hostOperationOf({ ...round, plan }, overrides), plan, unknownInputs);
        }
    }
}

/**
 * The steps that a plan would run. Only their titles are read, so the other hosts (`[]`, `NO_OTHER_HOSTS`) and the
 * callback are empty placeholders. `runOn` omits its steps if the host is undefined.
 */
function stepsForPlan(operation: Operation, round: Omit<ReconcileRound, "plan">, plan: AnyPlan): Steps<Operation> {
    const { session, facts } = round;
    const hostOperation = facts.host && withHostAccess(operation, session, facts.host);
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
        case "update-in-place":
            return runOn(hostOperation, [
                step(prepareUpgrade, plan, NO_OTHER_HOSTS),
                sealAdoptedController,
                step(updateNode, plan),
            ]);
        case "rebuild": {
            const [rejoinOperation, joinContext] = facts.host ? predictRebuildJoin({ ...round, plan }, facts.host) : [];
            const nodes = facts.cluster.nodes.filter(({ name }) => name !== plan.removal.node?.name);
            const afterRemoval = hostOperation && {
                ...hostOperation,
                clusterFacts: { ...hostOperation.clusterFacts, nodes },
            };
            return [
                // A rebuild checks that the host can join again before it removes the node.
                joinContext && runOn(rejoinOperation, step(rehearseJoin, joinContext)),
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
