/**
 * Live preview (`PULUMI_MKE_PREVIEW=live`) of a create: checks on the real host and cluster whether the node could
 * join.
 */
import { isDeepStrictEqual } from "node:util";
import { reasonOf } from "../basics/errors";
import { shortList } from "../basics/text";
import { NoClusterError } from "../cluster/no-helper";
import { hasK0sState, planBootstrap, responds } from "../decide/plans/bootstrap";
import { type Findings, NO_FINDINGS } from "../decide/plans/findings";
import { type ForecastContext, clusterAfter } from "../decide/plans/forecast";
import { type FutureNode, refuseCollision } from "../decide/plans/future-joins";
import { predecessorsOf } from "../decide/plans/predecessors";
import { isRefusal } from "../decide/plans/refusal";
import { upgradeByJoin } from "../decide/plans/upgrade-by-join";
import { type AddOnHost, isJoin } from "../decide/tasks/add";
import type { Facts, Plan } from "../decide/tasks/facts";
import { shareAddress } from "../model/addresses";
import { holdsUnknown } from "../model/bag";
import { ticketOn } from "../model/bootstrap";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import { survey } from "../operations/bootstrap/survey";
import { afterOwnReset, dryRunFutureJoin, dryRunWithoutCluster } from "../operations/create/candidate";
import { withSuccessor } from "../operations/delete/check-successor";
import { type OpenDryRun, withDryRun } from "../operations/dry-run";
import { openDependent } from "../operations/reconcile/dependents";
import { successionOf } from "../operations/reconcile/remove-dead";
import { openTarget } from "../operations/reconcile/target";
import type { NodeOutputs } from "../state/outputs";
import { withoutWaiting } from "./live-inputs";
import type { LiveCheck } from "./live-report";

export const JOIN = "the join";
const BOOTSTRAP = "the bootstrap";

/** Returns false if the create's effect on the cluster could not be predicted. */
export async function checkCreate(check: LiveCheck, given: NodeInputs, isClusterAssumed: boolean): Promise<boolean> {
    const { run, steps } = check;
    const inputs = withoutWaiting(run.program.withRoomToReplace(given));
    const noCluster = steps.mayBootstrap() ? "its cluster is not bootstrapped yet" : undefined;
    try {
        if (inputs.cluster.controllers.length === 0) {
            await checkHost(check, inputs, noCluster ?? "its `cluster` is not known yet");
            return false;
        }
        return await withDryRun(run, inputs, undefined, {
            project: ({ cluster }) => clusterBeforeJoin(check, cluster, inputs),
            succession: (facts) => successionOf(run, facts),
            use: (result) => reportCreate(check, result, isClusterAssumed),
        });
    } catch (error) {
        if (error instanceof NoClusterError) await checkHost(check, inputs, noCluster ?? reasonOf(error));
        else throw error;
        return false;
    }
}

function clusterBeforeJoin({ steps }: LiveCheck, cluster: ClusterFacts, inputs: NodeInputs): ClusterFacts {
    const { removed, joined } = steps.before(cluster.helper.clusterId);
    return clusterAfter(cluster, { removed, joined: joined.filter((host) => !shareAddress([host], [inputs.host])) });
}

/** Reports the dead nodes that a plan removes first (safety.md 25), and records that for later steps. */
export function noteDeadNodes({ run, steps, report }: LiveCheck, facts: Facts, plan: Plan, noun: string): void {
    const { clusterId } = facts.cluster.helper;
    // The real replacement of a dead node tolerates other broken nodes, but the dry run does not. Record the effect as
    // unpredictable, so that such a refusal does not fail the preview.
    if (predecessorsOf(successionOf(run, facts), facts.cluster).some(({ isPermitted }) => isPermitted))
        steps.add({ clusterId, changes: report.name });
    for (const removes of plan.removeFirst ?? []) {
        report.found(`first removes ${noun} ${removes.host} from the cluster, if that is proven dead`);
        steps.add({ clusterId, removes });
    }
}

async function reportCreate(check: LiveCheck, result: OpenDryRun, isClusterAssumed: boolean): Promise<boolean> {
    const { steps, report, unknown } = check;
    const { create, facts, checksOf } = result;
    const { inputs } = facts;
    const { clusterId } = facts.cluster.helper;
    if (inputs.role !== "worker") steps.clusters.set(clusterId, inputs.cluster.controllers);
    if (facts.host === undefined) {
        report.notChecked(JOIN, facts.unreachable ?? "the host is unreachable");
        return false;
    }
    noteDeadNodes(check, facts, create, "its predecessor");
    const circumstances = { after: steps.before(clusterId).after, isClusterAssumed };
    if (!isRefusal(create))
        return reportAdd(check, { facts, plan: create }, await checksOf(create, unknown), circumstances);
    report.refused(JOIN, inputs.host, create, circumstances);
    return false;
}

function reportAdd(
    check: LiveCheck,
    { facts: { inputs, cluster, nodeName }, plan }: { readonly facts: Facts; readonly plan: AddOnHost },
    findings: Findings,
    circumstances: ForecastContext,
): boolean {
    const { steps, report } = check;
    const { host, role } = inputs;
    const { clusterId, address } = cluster.helper;
    const assumed = circumstances.isClusterAssumed ? `, assuming that its \`cluster\` is that of ${address}` : "";
    const description = describeAdd(plan, nodeName) + assumed;
    const all = isJoin(plan) ? withCollision(check, { host: plan.host, inputs }, clusterId, findings) : findings;
    if (!report.checked({ subject: JOIN, host, description }, all, circumstances)) return false;
    if (!isJoin(plan)) return plan.steps.kind === "adopt";
    if (role !== "worker") steps.add({ clusterId, joins: host });
    if (upgradeByJoin(inputs, cluster) !== undefined) steps.add({ clusterId, changes: report.name });
    return true;
}

/**
 * Adds a failure if the node conflicts with one that joins earlier in this run, and so is not in the cluster yet. If
 * the cluster is unknown, the two nodes may be joining different clusters, so the conflict does not fail the preview.
 */
function withCollision(
    { steps }: LiveCheck,
    node: FutureNode,
    clusterId: string | undefined,
    findings: Findings,
): Findings {
    const refusal = refuseCollision(node, steps.addNode(node, clusterId));
    if (refusal === undefined) return findings;
    return { ...findings, failed: [{ refusal, isExternal: clusterId === undefined }, ...findings.failed] };
}

/**
 * Checks a join on a host that still runs a node, which an earlier step of the run will remove. `old` is the node that
 * this resource replaces.
 */
export async function checkAfterReset(check: LiveCheck, given: NodeInputs, old?: NodeOutputs): Promise<boolean> {
    const { run, steps, report, unknown } = check;
    if (old === undefined || !shareAddress([old.host], [given.host])) {
        await checkHost(check, given, "it depends on the reset of the host", true);
        return false;
    }
    const inputs = withoutWaiting(run.program.withRoomToReplace(given));
    const circumstances = {
        after: steps.before(old.clusterId).after,
        // Changed `triggers` may replace the machine.
        isTentative: !isDeepStrictEqual(old.triggers, inputs.triggers),
        isClusterAssumed: unknown.includes("cluster"),
    };
    const project = (cluster: ClusterFacts): ClusterFacts => clusterBeforeJoin(check, cluster, inputs);
    return withSuccessor({ run, old, inputs, serves: false, project }, async (successor) => {
        if ("skipped" in successor) report.notChecked(JOIN, successor.skipped);
        else if (!("plan" in successor)) report.refused(JOIN, inputs.host, successor, circumstances);
        else {
            const findings = successor.join ? await dryRunFutureJoin(successor.join, unknown) : NO_FINDINGS;
            return reportAdd(check, successor, findings, circumstances);
        }
        return false;
    });
}

export function describeAdd({ steps, undo }: AddOnHost, nodeName: string): string {
    switch (steps.kind) {
        case "join":
            return `${undo === undefined ? "" : "rolls back an interrupted join, then "}joins the cluster as ${nodeName}`;
        case "adopt":
            return `adopts the running node ${nodeName}`;
        case "wait-ready":
            return `adopts the node ${nodeName} once it is ready`;
        case "restart":
            return `adopts the node ${nodeName} and restarts k0s`;
        case "continue-controller":
        case "continue-worker":
            return `completes the interrupted join of ${nodeName}`;
    }
}

/**
 * Checks the first node of a control plane that has `bootstrap` set. Returns false if the node would not bootstrap a
 * cluster, and so needs an existing one.
 */
export async function checkBootstrap({ run, steps, report }: LiveCheck, given: NodeInputs): Promise<boolean> {
    const inputs = withoutWaiting(given);
    const { host } = inputs;
    const found = await survey(openTarget({ inputs, state: {} }), inputs);
    const plan = planBootstrap(found, inputs);
    const ticket = run.program.ticketOf(inputs);
    // A ticket is the random ID that permits one bootstrap. If the state has one, the host must have the same.
    const hasTicket =
        ticket === undefined ||
        holdsUnknown(ticket) ||
        (responds(found.first) && ticketOn(found.first)?.token === ticket.id);
    if (plan.kind === "exists" || !hasTicket) return false;
    const silent = [found.first, ...found.others].filter((one) => !responds(one)).map(({ address }) => address);
    if (plan.kind === "bootstrap") {
        report.found(`creates a new k0s ${plan.version} cluster`);
        steps.addNode({ host: plan.host, inputs }, undefined);
    } else if (silent.length > 0) report.notChecked(BOOTSTRAP, `unreachable, or not created yet: ${shortList(silent)}`);
    else report.refused(BOOTSTRAP, host, plan, { after: [] });
    return true;
}

/**
 * Runs the checks that need no cluster. `why` explains why the others cannot run. `isReset` is true if an earlier step
 * of the run resets the host.
 */
async function checkHost(check: LiveCheck, inputs: NodeInputs, why: string, isReset = false): Promise<void> {
    const { report, unknown } = check;
    // Skip the cgroup check if the k0s version is unknown, because the requirement depends on it.
    const preflight = { ...inputs.preflight, ...(inputs.k0s.version === undefined && { cgroupV2: false }) };
    const machine = await openDependent(withoutWaiting({ ...inputs, preflight }));
    if ("skipped" in machine || (!isReset && hasK0sState(machine.hostFacts))) {
        report.notChecked(JOIN, "skipped" in machine ? `${why}; ${machine.skipped}` : why);
        return;
    }
    const candidate = isReset ? afterOwnReset(machine) : machine;
    const findings = await dryRunWithoutCluster(candidate, { version: "", config: inputs.k0sConfig }, unknown);
    const all = withCollision(check, { host: candidate.hostFacts, inputs }, undefined, findings);
    const description = `the host passes preflight; the rest of ${JOIN} was not checked: ${why}`;
    report.checked({ subject: JOIN, host: inputs.host, description }, { ...all, unchecked: [] }, { after: [] });
}
