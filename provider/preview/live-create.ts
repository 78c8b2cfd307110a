/** The live check of a node that is created, or that succeeds a replaced one. */
import { reasonOf } from "../basics/errors";
import { shortList } from "../basics/text";
import { NoClusterError } from "../cluster/no-helper";
import { preflightFor, preflightProblems } from "../decide/host/preflight";
import { holdsK0s, planBootstrap, responds } from "../decide/plans/bootstrap";
import { clusterAfter } from "../decide/plans/forecast";
import {
    blockingPredecessors,
    predecessorsOf,
    removableOf,
    withoutNodes,
    withPredecessorAdvice,
} from "../decide/plans/predecessors";
import { isRefusal, refuse } from "../decide/plans/refusal";
import { upgradeByJoin } from "../decide/plans/upgrade-by-join";
import type { AddOnHost } from "../decide/tasks/add";
import type { Facts } from "../decide/tasks/facts";
import { holdsUnknown } from "../model/bag";
import { ticketOn } from "../model/bootstrap";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import { survey } from "../operations/bootstrap/survey";
import { type DryRun, withDryRun } from "../operations/dry-run";
import { openDependent } from "../operations/reconcile/dependents";
import { successionOf } from "../operations/reconcile/remove-dead";
import { openTarget } from "../operations/reconcile/target";
import { withoutWaiting } from "./live-inputs";
import type { LiveCheck } from "./live-report";

export const JOIN = "the join";
const BOOTSTRAP = "the bootstrap";

/** Returns false if the result is unknown. */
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
            project: (facts) => {
                const { removed, joined } = steps.before(facts.cluster.helper.clusterId);
                const others = joined.filter((host) => host !== inputs.host);
                const cluster = clusterAfter(facts.cluster, { removed, joined: others });
                return withoutDeadPredecessors(check, { ...facts, cluster });
            },
            use: (result) => reportCreate(check, result, isClusterAssumed),
        });
    } catch (error) {
        if (error instanceof NoClusterError) await checkHost(check, inputs, noCluster ?? reasonOf(error));
        else throw error;
        return false;
    }
}

/** A join or a controller's upgrade first removes the dead predecessors that block it (safety.md 25). */
export function withoutDeadPredecessors(
    { run, steps, report }: LiveCheck,
    facts: Facts,
    noun = "its predecessor",
): ClusterFacts {
    const { cluster, nodeName } = facts;
    const succession = successionOf(run, facts);
    const { clusterId } = cluster.helper;
    // The replacement of a dead node tolerates other broken nodes, which the dry run does not know.
    if (predecessorsOf(succession, cluster).some(({ isPermitted }) => isPermitted))
        steps.add({ clusterId, changes: report.name });
    const dead = removableOf(blockingPredecessors(succession, nodeName, cluster), []);
    for (const removes of dead) {
        report.found(`first removes ${noun} ${removes.host} from the cluster, if that is proven dead`);
        steps.add({ clusterId, removes });
    }
    return withoutNodes(cluster, dead);
}

function reportCreate(check: LiveCheck, { create, facts }: DryRun, isClusterAssumed: boolean): boolean {
    const { run, steps, report } = check;
    const {
        host,
        role,
        cluster: { controllers },
    } = facts.inputs;
    const { cluster, nodeName } = facts;
    const { clusterId } = cluster.helper;
    if (role !== "worker") steps.clusters.set(clusterId, controllers);
    if (facts.host === undefined) {
        report.notChecked(JOIN, facts.unreachable ?? "the host is unreachable");
        return false;
    }
    if (isRefusal(create)) {
        const succession = successionOf(run, facts);
        const blocking = blockingPredecessors(succession, nodeName, cluster);
        const refusal =
            blocking.length === 0
                ? create
                : withPredecessorAdvice(create, succession, { cluster, blocking, tried: [] });
        report.refused(JOIN, host, refusal, { after: steps.before(clusterId).after, isClusterAssumed });
        return false;
    }
    const assumed = isClusterAssumed ? `, assuming that its \`cluster\` is that of ${cluster.helper.address}` : "";
    report.found(describeAdd(create, nodeName) + assumed);
    if (create.steps.kind === "adopt") return true;
    if (create.steps.kind !== "join") return false;
    if (role !== "worker") steps.add({ clusterId, joins: host });
    if (upgradeByJoin(facts.inputs, cluster) !== undefined) steps.add({ clusterId, changes: report.name });
    return true;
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

/** Checks the first node of a control plane with `bootstrap`. Returns false if the node needs an existing cluster instead. */
export async function checkBootstrap({ run, report }: LiveCheck, given: NodeInputs): Promise<boolean> {
    const inputs = withoutWaiting(given);
    const { host } = inputs;
    const found = await survey(openTarget({ inputs, state: {} }), inputs);
    const plan = planBootstrap(found, inputs);
    const ticket = run.program.ticketOf(inputs);
    const hasTicket =
        ticket === undefined ||
        holdsUnknown(ticket) ||
        (responds(found.first) && ticketOn(found.first)?.token === ticket.id);
    if (plan.kind === "exists" || !hasTicket) return false;
    const silent = [found.first, ...found.others].filter((one) => !responds(one)).map(({ address }) => address);
    if (plan.kind === "bootstrap") report.found(`creates a new k0s ${plan.version} cluster`);
    else if (silent.length > 0) report.notChecked(BOOTSTRAP, `unreachable, or not created yet: ${shortList(silent)}`);
    else report.refused(BOOTSTRAP, host, plan, { after: [] });
    return true;
}

/** Runs the preflight checks without a cluster. `why`: the reason that the rest cannot be checked. */
export async function checkHost({ report }: LiveCheck, inputs: NodeInputs, why: string, reset?: Reset): Promise<void> {
    const machine = await openDependent(withoutWaiting(inputs));
    if ("skipped" in machine) {
        report.notChecked(JOIN, `${why}; ${machine.skipped}`);
        return;
    }
    if (reset === undefined && holdsK0s(machine.hostFacts)) {
        report.notChecked(JOIN, why);
        return;
    }
    const version = inputs.k0s.version ?? reset?.k0sVersion;
    const preflight = {
        ...preflightFor(inputs, version ?? ""),
        // The cgroup check depends on the version, and the reset frees disk space.
        ...(version === undefined && { cgroupV2: false }),
        ...(reset !== undefined && { minDiskMiB: false as const }),
    };
    const problems = preflightProblems(machine.hostFacts, preflight, inputs.role);
    if (problems.length === 0) {
        report.found(`the host passes preflight; the rest of ${JOIN} was not checked: ${why}`);
        return;
    }
    const refusal = { ...refuse(problems.join("; "), []), stage: "pre-flight" };
    report.refused(JOIN, inputs.host, refusal, { after: [] });
}

/** An earlier step of the run resets the host. */
export interface Reset {
    readonly k0sVersion?: string | undefined;
}
