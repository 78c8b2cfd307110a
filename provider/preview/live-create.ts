/**
 * Live preview of a create: checks on the real host and cluster whether the node could join.
 *
 * A preview applies nothing, so the cluster does not show the effects of the run's earlier steps. If a run adds c2 and
 * then c3, c3 must be checked as if c2 had already joined. Each check therefore reads the predicted effects from
 * `check.earlierSteps`, and adds its own effect there.
 *
 * If a resource's effect cannot be predicted, the resource is recorded as an `unpredictedResource`. From then on, a
 * refusal that depends on the cluster's state does not fail the preview, because that resource may remove the cause.
 */
import { isDeepStrictEqual } from "node:util";
import type { Kube } from "../adapters/kube";
import { isFailure, NO_CLUSTER, reasonOf } from "../basics/errors";
import { shortList } from "../basics/text";
import { hasK0sState, planBootstrap, isReachable } from "../decide/join/bootstrap";
import { type Findings, NO_FINDINGS } from "../decide/preview/findings";
import { type ForecastContext, predictCluster } from "../decide/preview/live-preview";
import { type FutureNode, refuseCollision } from "../decide/join/future-joins";
import { findDownPredecessors } from "../decide/dead-nodes/predecessors";
import { assumeErasedMembers } from "../decide/dead-nodes/wiped-nodes";
import { isRefusal } from "../decide/plans/refusal";
import { upgradeByJoin } from "../decide/upgrade/upgrade-by-join";
import { type AddPlanWithHost, isJoin } from "../decide/tasks/add";
import type { Facts, Plan } from "../decide/tasks/facts";
import { haveCommonAddress } from "../model/addresses";
import { containsUnknown } from "../model/raw-object";
import { findTicketMarker } from "../model/membership/bootstrap";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import { surveyForCluster, surveyOpenerOf } from "../operations/bootstrap/survey";
import { predictContextAfterReset, dryRunFutureJoin, dryRunWithoutCluster } from "../operations/create/simulate-join";
import { withPlannedSuccessor } from "../operations/delete/check-successor";
import { type ConnectedDryRun, withDryRun } from "../operations/dry-run";
import { tryConnectAndProbe } from "../operations/reconcile/other-hosts";
import { replacementContextOf } from "../operations/reconcile/remove-dead";
import { withWipedNodes } from "../operations/reconcile/wiped-nodes";
import type { NodeOutputs } from "../state/outputs";
import { withSurgeLimit } from "../run/current-settings";
import { withClusterFacts } from "./live-cluster";
import { checkDroppedCluster } from "./live-dropped-cluster";
import { withPreviewTimeouts } from "./live-inputs";
import { recordUpgradeStart, warnOfUpgradeAfterAdoption } from "./live-order";
import { announceMkeRestart, type LivePreviewContext } from "./live-report";
import type { BootstrapVerdict } from "./live-steps";
import { checkJoinObstacles, failOnChangedHostKey, isAboutOtherNodes } from "./live-obstacles";

export const JOIN_SUBJECT = "the join";
const BOOTSTRAP_SUBJECT = "the bootstrap";

/**
 * Dry-runs the create and reports the result. Returns true if the create's effect on the cluster was predicted.
 * `isClusterAssumed` is true if the `cluster` input is still unknown and was guessed.
 */
export async function checkCreate(
    check: LivePreviewContext,
    declaredInputs: NodeInputs,
    isClusterAssumed: boolean,
): Promise<boolean> {
    const { run, earlierSteps } = check;
    // `withSurgeLimit` raises the default `cluster.maxControllers`, so that new controllers can join before old ones
    // leave.
    const inputs = withPreviewTimeouts(withSurgeLimit(run.program, declaredInputs));
    const noClusterReason = earlierSteps.mayBootstrap() ? "its cluster is not bootstrapped yet" : undefined;
    try {
        if (inputs.cluster.controllers.length === 0) {
            await checkHostOnly(check, inputs, noClusterReason ?? "its `cluster` is not known yet");
            return false;
        }
        // A new resource has no stored state, hence `undefined`.
        return await withDryRun(run, inputs, undefined, {
            predictCluster: ({ cluster }) => clusterBeforeJoin(check, cluster, inputs),
            getReplacementContext: (facts) => replacementContextOf(run, facts),
            use: (result, session) => reportCreate(check, result, session.cluster.kube, isClusterAssumed),
        });
    } catch (error) {
        if (!isFailure(error, NO_CLUSTER)) throw error;
        await checkHostOnly(check, inputs, noClusterReason ?? reasonOf(error));
        return false;
    }
}

/** For a machine that does not exist yet, checks only whether the cluster is healthy enough for a join. */
export function checkClusterForJoin(check: LivePreviewContext, inputs: NodeInputs): Promise<void> {
    const { run } = check;
    return withClusterFacts(run, withPreviewTimeouts(inputs), async (current, { kube }) => {
        const cluster = clusterBeforeJoin(check, await withWipedNodes({ run, inputs }, current), inputs);
        const node = { cluster, inputs, nodeName: check.report.name, host: undefined, records: [] };
        announceMkeRestart(check, node);
        await checkJoinObstacles(check, node, kube);
    });
}

/**
 * Predicts the cluster that this join will find. `cluster.helperController` is the controller through which the cluster
 * was read.
 */
function clusterBeforeJoin(
    { earlierSteps }: LivePreviewContext,
    cluster: ClusterFacts,
    inputs: NodeInputs,
): ClusterFacts {
    const { removed, joined } = earlierSteps.summarizeBefore(cluster.helperController.clusterId);
    return predictCluster(assumeErasedMembers(cluster), {
        removed,
        joined: joined.filter((host) => !haveCommonAddress([host], [inputs.host])),
    });
}

/**
 * Reports the dead nodes that the plan removes before its own work (safety.md 25), and records the removals for later
 * checks. Such a node is a "predecessor": the program has replaced or dropped it, or its host was erased.
 */
export function reportDeadNodeRemovals(
    { run, earlierSteps, report }: LivePreviewContext,
    facts: Facts,
    plan: Plan,
    nodeLabel: string,
): void {
    const { clusterId } = facts.cluster.helperController;
    // When it replaces a dead node, `pulumi up` tolerates other broken nodes, but the dry run refuses because of them.
    // Mark this resource's effect as unpredictable, which keeps that refusal from failing the preview.
    const downPredecessors = findDownPredecessors(replacementContextOf(run, facts), facts.cluster);
    if (downPredecessors.some(({ mayRemoveUnreachable }) => mayRemoveUnreachable))
        earlierSteps.add({ clusterId, unpredictedResource: report.name });
    for (const deadNode of plan.blockingDeadNodes ?? []) {
        report.info(`first removes ${nodeLabel} ${deadNode.host} from the cluster, if that is proven dead`);
        earlierSteps.add({ clusterId, removedNode: deadNode });
    }
}

/** Reports the dry run's plan for the create, or its refusal. Returns true if the effect was predicted. */
async function reportCreate(
    check: LivePreviewContext,
    result: ConnectedDryRun,
    kube: Kube,
    isClusterAssumed: boolean,
): Promise<boolean> {
    const { earlierSteps, report, unknownInputs } = check;
    const { create, facts, runChecks } = result;
    const { inputs } = facts;
    const { clusterId } = facts.cluster.helperController;
    if (inputs.role !== "worker") earlierSteps.controllersByCluster.set(clusterId, inputs.cluster.controllers);
    if (isRefusal(create) || isJoin(create) || create.resumedOperation?.kind === "add")
        announceMkeRestart(check, facts);
    if (facts.host === undefined) {
        if (!isRefusal(create) || !failOnChangedHostKey(check, JOIN_SUBJECT, facts, create))
            report.logNotChecked(JOIN_SUBJECT, facts.unreachableReason ?? "the host is unreachable");
        return false;
    }
    reportDeadNodeRemovals(check, facts, create, "its predecessor");
    const forecastContext = {
        earlierSteps: earlierSteps.summarizeBefore(clusterId).unpredictedResources,
        isClusterAssumed,
    };
    if (isRefusal(create)) {
        const hasObstacle =
            !isClusterAssumed && isAboutOtherNodes(create) && (await checkJoinObstacles(check, facts, kube));
        // Either the run lifts an obstacle, or the obstacle fails the preview with advice of its own.
        const omitsAdvice = hasObstacle && create.failsWithoutWaiting !== true;
        report.addRefusal(JOIN_SUBJECT, inputs.host, omitsAdvice ? { ...create, advice: "" } : create, forecastContext);
        return false;
    }
    const findings = await runChecks(create, unknownInputs);
    if (!isClusterAssumed && findings.failed.some(({ refusal }) => isAboutOtherNodes(refusal)))
        await checkJoinObstacles(check, facts, kube);
    return reportJoinOrAdoption(check, { facts, plan: create }, findings, forecastContext);
}

/**
 * Reports a plan that joins or adopts the node, with the results of the plan's preflight checks (`findings`). Returns
 * true for a join or a plain adoption whose checks have passed. The effects of other plans are not predicted.
 */
function reportJoinOrAdoption(
    check: LivePreviewContext,
    { facts, plan }: { readonly facts: Facts; readonly plan: AddPlanWithHost },
    findings: Findings,
    forecastContext: ForecastContext,
): boolean {
    const { earlierSteps, report } = check;
    const { inputs, cluster, nodeName } = facts;
    const { host, role } = inputs;
    const { clusterId, address } = cluster.helperController;
    const assumptionNote = forecastContext.isClusterAssumed
        ? `, assuming that its \`cluster\` is that of ${address}`
        : "";
    const description = describeAdd(plan, nodeName) + assumptionNote;
    const allFindings = isJoin(plan)
        ? withCollisionCheck(check, { host: plan.host, inputs }, clusterId, findings)
        : findings;
    if (!report.addFindings({ subject: JOIN_SUBJECT, host, description }, allFindings, forecastContext)) return false;
    if (!isJoin(plan)) {
        warnOfUpgradeAfterAdoption(check, facts);
        return plan.steps.kind === "adopt";
    }
    if (role !== "worker") earlierSteps.add({ clusterId, joiningController: host });
    // A controller that joins with a newer k0s version is part of a cluster upgrade, whose effect is not predicted.
    const upgrade = upgradeByJoin(inputs, cluster);
    if (upgrade !== undefined) earlierSteps.add({ clusterId, unpredictedResource: report.name });
    if (upgrade?.isFirstController === true) recordUpgradeStart(check, facts);
    return true;
}

/**
 * Records the joining node, and adds a failure if an earlier join of this run uses the same name, address or machine
 * ID. The dry run cannot see such a conflict, because the earlier node is not in the cluster yet.
 */
function withCollisionCheck(
    { earlierSteps }: LivePreviewContext,
    node: FutureNode,
    clusterId: string | undefined,
    findings: Findings,
): Findings {
    const refusal = refuseCollision(node, earlierSteps.addJoiningNode(node, clusterId));
    if (refusal === undefined) return findings;
    // If the cluster is unknown, the nodes may join different clusters. `dependsOnInfrastructure` then makes the
    // failure a warning.
    return { ...findings, failed: [{ refusal, dependsOnInfrastructure: clusterId === undefined }, ...findings.failed] };
}

/**
 * Like `checkCreate`, for a host that still runs a node. An earlier step of the run will remove that node and reset the
 * host, as with `deleteBeforeReplace`. If this create is a replacement, `old` is the resource's stored state.
 */
export async function checkCreateAfterReset(
    check: LivePreviewContext,
    declaredInputs: NodeInputs,
    old?: NodeOutputs,
): Promise<boolean> {
    const { run, earlierSteps, report, unknownInputs } = check;
    // The node on the host belongs to another resource, so check only the host, as it will be after the reset.
    if (old === undefined || !haveCommonAddress([old.host], [declaredInputs.host])) {
        await checkHostOnly(check, declaredInputs, "it depends on the reset of the host", { willBeReset: true });
        return false;
    }
    const inputs = withPreviewTimeouts(withSurgeLimit(run.program, declaredInputs));
    const forecastContext = {
        earlierSteps: earlierSteps.summarizeBefore(old.clusterId).unpredictedResources,
        // Changed `triggers` may mean a new machine. The current machine's problems then do not fail the preview.
        isTentative: !isDeepStrictEqual(old.triggers, inputs.triggers),
        isClusterAssumed: unknownInputs.includes("cluster"),
    };
    const predictBeforeJoin = (cluster: ClusterFacts): ClusterFacts => clusterBeforeJoin(check, cluster, inputs);
    // The "successor" is the resource's new node. The callback receives its plan, a refusal, or a reason to skip it.
    return withPlannedSuccessor(
        { run, old, inputs, isInService: false, predictCluster: predictBeforeJoin },
        async (successor) => {
            if ("skipped" in successor) report.logNotChecked(JOIN_SUBJECT, successor.skipped);
            else if (!("plan" in successor)) report.addRefusal(JOIN_SUBJECT, inputs.host, successor, forecastContext);
            else {
                const findings = successor.join ? await dryRunFutureJoin(successor.join, unknownInputs) : NO_FINDINGS;
                return reportJoinOrAdoption(check, successor, findings, forecastContext);
            }
            return false;
        },
    );
}

export function describeAdd({ steps, undo, resumedOperation }: AddPlanWithHost, nodeName: string): string {
    const cleanUp =
        resumedOperation?.kind === "remove" ? "erases the half-removed node" : "rolls back an interrupted join";
    switch (steps.kind) {
        case "join":
            return `${undo === undefined ? "" : `${cleanUp}, then `}joins the cluster as ${nodeName}`;
        case "adopt":
            return `adopts the running node ${nodeName}`;
        case "wait-ready":
            return `adopts the node ${nodeName} once it is ready`;
        case "start":
        case "restart":
            return `adopts the node ${nodeName} and ${steps.kind}s k0s`;
        case "continue-controller":
        case "continue-worker":
            return `completes the interrupted join of ${nodeName}`;
    }
}

/**
 * Checks the first node of a control plane that has `bootstrap` set. Unless the node needs an existing cluster, reports
 * the bootstrap, its refusal, or why it could not be checked.
 */
export async function checkBootstrap(check: LivePreviewContext, declaredInputs: NodeInputs): Promise<BootstrapVerdict> {
    const { run, earlierSteps, report } = check;
    const inputs = withPreviewTimeouts(declaredInputs);
    const { host } = inputs;
    const openHost = await surveyOpenerOf(run, inputs);
    const hostSurvey = await surveyForCluster(openHost(host, inputs.connection), inputs, openHost);
    const plan = planBootstrap(hostSurvey, inputs);
    const ticket = run.program.ticketOf(inputs);
    // A stack may create a cluster only once. Its permission is a "ticket": a random ID, stored both in the Pulumi
    // state and on the first controller's host. If the ticket is already known, the host must hold the same ID.
    const ticketAllowsBootstrap =
        ticket === undefined ||
        containsUnknown(ticket) ||
        (isReachable(hostSurvey.first) && findTicketMarker(hostSurvey.first)?.token === ticket.id);
    if (plan.kind === "exists" || !ticketAllowsBootstrap) return "needs-cluster";
    const unreachableHosts = [hostSurvey.first, ...hostSurvey.others]
        .filter((probedHost) => !isReachable(probedHost))
        .map(({ address }) => address);
    if (plan.kind === "bootstrap") {
        await checkDroppedCluster(check, inputs);
        if (report.failure === undefined) report.info(`creates a new k0s ${plan.version} cluster`);
        earlierSteps.addJoiningNode({ host: plan.host, inputs }, undefined);
    } else if (unreachableHosts.length > 0)
        report.logNotChecked(BOOTSTRAP_SUBJECT, `unreachable, or not created yet: ${shortList(unreachableHosts)}`);
    else report.addRefusal(BOOTSTRAP_SUBJECT, host, plan, { earlierSteps: [] });
    return "may-bootstrap";
}

/**
 * Runs the checks that need no cluster. `reason` explains why the other checks cannot run. With `willBeReset`, the host
 * is checked as if k0s had already been removed from it.
 */
async function checkHostOnly(
    check: LivePreviewContext,
    inputs: NodeInputs,
    reason: string,
    { willBeReset = false } = {},
): Promise<void> {
    const { report, unknownInputs } = check;
    // Skip the cgroup check if the k0s version is unknown, because the requirement depends on it.
    const preflight = { ...inputs.preflight, ...(inputs.k0s.version === undefined && { cgroupV2: false }) };
    const machine = await tryConnectAndProbe(check.run, withPreviewTimeouts({ ...inputs, preflight }));
    if ("skipped" in machine) {
        report.logNotChecked(JOIN_SUBJECT, `${reason}; ${machine.skipped}`);
        return;
    }
    if (!willBeReset && hasK0sState(machine.hostFacts)) {
        report.logNotChecked(JOIN_SUBJECT, reason);
        return;
    }
    const machineAtJoin = willBeReset ? predictContextAfterReset(machine) : machine;
    // The empty `version` means that the cluster's k0s version is unknown.
    const findings = await dryRunWithoutCluster(
        machineAtJoin,
        { version: "", config: inputs.k0sConfig },
        unknownInputs,
    );
    const allFindings = withCollisionCheck(check, { host: machineAtJoin.hostFacts, inputs }, undefined, findings);
    const description = `the host passes preflight; the rest of ${JOIN_SUBJECT} was not checked: ${reason}`;
    report.addFindings(
        { subject: JOIN_SUBJECT, host: inputs.host, description },
        { ...allFindings, unchecked: [] },
        { earlierSteps: [] },
    );
}
