/**
 * Checks the health of etcd and the Nodes before and after an operation changes a node.
 *
 * Some nodes are expected to be unhealthy. For example, w1 is NotReady while it joins, and that must not block w2's
 * concurrent join. The "exemptions" list what a check ignores. "Facts" are a snapshot of the cluster's state;
 * `operation.clusterFacts` is the snapshot from which the operation was planned.
 */
import {
    classifyProblems,
    collectAdvice,
    clusterProblems,
    type HealthExemptions,
    type Problem,
    withNodeTolerance,
} from "../../decide/health/cluster-health";
import { refuseUnhealthyCluster } from "../../decide/plans/initial-checks";
import { toRefusedError } from "../../decide/plans/refusal";
import { type Deadline, waitFor, type PollResult } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import { LOCK_NAMESPACE, LOCK_SELECTOR, ConcurrentChangeWatcher } from "../../lock";
import { NO_LOCK } from "../../lock/no-lock";
import { formatCount, formatList } from "../../basics/text";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { Operation } from "../operation";
import { stage, withWarning } from "../stage";
import { exemptDeparting } from "../../decide/removal/departing-nodes";
import { exemptForRepair } from "../../decide/dead-nodes/dead-nodes";
import { givesUpCluster } from "../../decide/api-access/external-address";
import { findNewlySilenced, groupSinceJoin } from "../../decide/health/other-nodes";
import { SILENCED_ANNOTATION } from "../../model/membership/worker-group";
import { bestEffort } from "../../basics/best-effort";
import { retrying } from "../../basics/retry";
import { assumeRecovery } from "../../decide/health/recovering-members";

/**
 * Refuses to start on an unhealthy cluster (MKE 4 "Add nodes", "Cluster state check", "Etcd cluster state check").
 * Waits for transient problems to pass, such as a new Node's flapping readiness.
 */
export const requireStableCluster = stage(
    "checking the cluster",
    ({ timeouts }) => timeouts.ready,
    async (operation: Operation, requested: HealthExemptions, deadline: Deadline) => {
        const baseExemptions = allowForDestroy(operation, requested);
        // This is a dry run, or an early check before the operation takes its lock.
        if (operation.heldLock === NO_LOCK) {
            requireHealthySnapshot(operation, baseExemptions);
            return;
        }
        const watcher = new ConcurrentChangeWatcher(operation.heldLock.lease.holder);
        let isFirstPoll = true;
        const check = (): Promise<true> =>
            waitFor<true>({
                stage: "checking the cluster",
                host: operation.cluster.helperController.address,
                deadline,
                interval: 1000,
                poll: async () => {
                    // Try the planning snapshot first. If it shows a problem, ignore that result and read the cluster
                    // again.
                    const mayReuse = isFirstPoll && mayReusePlanningFacts(operation);
                    isFirstPoll = false;
                    if (mayReuse) {
                        const { facts, exemptions } = await readWithExemptions(
                            operation,
                            baseExemptions,
                            watcher,
                            deadline,
                            operation.clusterFacts,
                        );
                        if (clusterProblems(facts, exemptions).length === 0) return { done: true };
                    }
                    const { facts, exemptions } = await readWithExemptions(
                        operation,
                        baseExemptions,
                        watcher,
                        deadline,
                    );
                    await recordSilencedGroup(operation, facts);
                    // A repair removes or replaces a dead node. Other broken nodes must not block the repair.
                    const allExemptions = operation.isForDeadNode ? exemptForRepair(exemptions, facts) : exemptions;
                    const problems = clusterProblems(facts, allExemptions);
                    if (!problems.every(({ transient }) => transient))
                        throw unhealthyClusterError(operation, facts, allExemptions);
                    return problems.length === 0 ? { done: true } : toPendingResult(problems);
                },
            });
        await retrying(check, { waits: true, firstPause: false });
    },
);

/** A destroy silences the workers of a join token on purpose. */
function allowForDestroy(
    { clusterFacts, inputs, departures }: Operation,
    exemptions: HealthExemptions,
): HealthExemptions {
    const endsGroup =
        exemptions.purpose === "removal" &&
        clusterFacts.workerGroup?.joinToken !== undefined &&
        givesUpCluster(clusterFacts, inputs, departures());
    return endsGroup ? { ...exemptions, purpose: "cut-off" } : exemptions;
}

/** Checks only the planning snapshot. Does not read the cluster again, and does not wait. */
function requireHealthySnapshot(
    { inputs, clusterFacts: cluster, isForDeadNode, departures }: Operation,
    baseExemptions: HealthExemptions,
): void {
    const exemptions = isForDeadNode ? exemptForRepair(baseExemptions, cluster) : baseExemptions;
    const refusal = refuseUnhealthyCluster({ inputs, cluster, departures: departures() }, exemptions);
    if (refusal !== undefined) throw toRefusedError({ ...refusal, stage: "checking the cluster" }, inputs.host);
}

/**
 * Verifies after a membership change that all other members are still present and healthy, that no other member has
 * joined, and that the cluster has no new problems (MKE 4 "Add nodes", "Etcd state verification (post-check)").
 */
export const verifyMembership = stage(
    "verifying etcd",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation, change: MembershipChange, deadline: Deadline) => {
        const expected = expectedIds(operation.clusterFacts, change);
        const baseExemptions: HealthExemptions = { purpose: "update", nodeNames: [operation.nodeName], memberIds: [] };
        const watcher = new ConcurrentChangeWatcher(operation.heldLock.lease.holder);
        // Problems that already existed when the operation was planned were accepted then, so they are ignored here.
        const existingProblems = new Set(
            clusterProblems(operation.clusterFacts, baseExemptions).map(({ what }) => what),
        );
        const newNodeProblems = await waitFor<readonly Problem[]>({
            stage: "verifying etcd",
            host: operation.cluster.helperController.address,
            deadline,
            interval: 1000,
            poll: async () => {
                const { facts, exemptions } = await readWithExemptions(operation, baseExemptions, watcher, deadline);
                await recordSilencedGroup(operation, facts);
                const actualIds = facts.members.map((member) => member.id);
                const difference = describeDifference(expected, actualIds);
                if (difference !== undefined) return { pendingReason: difference };
                const problems = clusterProblems(facts, exemptions).filter(({ what }) => !existingProblems.has(what));
                // A Node that failed in the meantime only causes a warning here. It blocks the next membership change.
                const isSettled = problems.every(
                    ({ isNodeProblem, transient }) => isNodeProblem === true && !transient,
                );
                return isSettled ? { done: problems } : toPendingResult(problems);
            },
        });
        const members = formatCount(expected.length, existingProblems.size === 0 ? "healthy member" : "member");
        return newNodeProblems.length === 0 ? members : withWarning(`${members}; ${describeProblems(newNodeProblems)}`);
    },
);

/** The ID of the etcd member that the operation has added or removed. */
export interface MembershipChange {
    readonly added?: bigint;
    readonly removed?: bigint;
}

function expectedIds({ members }: ClusterFacts, { added, removed }: MembershipChange): bigint[] {
    const ids = new Set(members.map((member) => member.id));
    if (removed !== undefined) ids.delete(removed);
    if (added !== undefined) ids.add(added);
    return [...ids];
}

function describeDifference(expected: readonly bigint[], actualIds: readonly bigint[]): string | undefined {
    const missing = expected.filter((id) => !actualIds.includes(id)).map((id) => `${memberIdToHex(id)} is missing`);
    const extra = actualIds.filter((id) => !expected.includes(id)).map((id) => `${memberIdToHex(id)} is unexpected`);
    const differences = [...missing, ...extra];
    return differences.length === 0 ? undefined : `member ${differences.join(", member ")}`;
}

/** Milliseconds; less than the time Kubernetes takes to mark a Node NotReady. */
const MAX_FACTS_AGE = 30_000;

/**
 * True if the cluster state that was read for planning may be reused, which saves listing every Node again. Only a
 * joining worker reuses it, because a worker cannot endanger quorum.
 */
function mayReusePlanningFacts({ kind, nodeName, cluster, clusterFacts }: Operation): boolean {
    const isJoiningWorker = kind === "worker" && findNodeByName(clusterFacts.nodes, nodeName) === undefined;
    return isJoiningWorker && cluster.kube.now() - clusterFacts.now < MAX_FACTS_AGE;
}

/** Keeps a retry from accepting the loss of the group. A cloud controller may delete these Nodes at any time. */
async function recordSilencedGroup({ cluster }: Operation, facts: ClusterFacts): Promise<void> {
    for (const { name } of findNewlySilenced(facts))
        await bestEffort(cluster.kube.annotateNode(name, { [SILENCED_ANNOTATION]: String(facts.heartbeats[name]) }));
}

/**
 * Reads the cluster, unless `cachedFacts` is given. Adds these exemptions to the caller's:
 *
 * - Nodes that concurrent operations are changing. Those operations hold Leases as their locks.
 * - Nodes that this Pulumi run removes (`exemptDeparting`).
 * - NotReady Nodes that the inputs `preflight.maxNotReadyWorkers` and `waitFor` tolerate (`withNodeTolerance`).
 */
async function readWithExemptions(
    { cluster, clusterFacts, heldLock, inputs, kind, departures, handover }: Operation,
    baseExemptions: HealthExemptions,
    watcher: ConcurrentChangeWatcher,
    deadline: Deadline,
    cachedFacts?: ClusterFacts,
): Promise<{ readonly facts: ClusterFacts; readonly exemptions: HealthExemptions }> {
    const [current, leases] = await Promise.all([
        cachedFacts ?? readCluster(cluster, { lease: heldLock.lease }, deadline),
        cluster.kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR),
    ]);
    const facts = { ...current, wipedNodes: clusterFacts.wipedNodes };
    const { nodeNames, unconfirmedNodeNames, isControlPlaneChanging } = watcher.classifyLeases(leases, facts.nodes);
    const exemptWithLockHolders = { ...baseExemptions, nodeNames: [...baseExemptions.nodeNames, ...nodeNames] };
    const exemptWithDeparting = exemptDeparting(
        exemptWithLockHolders,
        { kind, owner: inputs.owner },
        departures(),
        facts,
    );
    const exemptions = {
        ...withNodeTolerance(exemptWithDeparting, inputs),
        // These Nodes are locked by an operation that may no longer be running. The check waits for them.
        unconfirmedNodeNames,
        isControlPlaneChanging,
    };
    const isReplacedController = kind === "controller" && handover?.kind === "replacement";
    const workerGroup = groupSinceJoin(clusterFacts, heldLock.unfinishedOperation, isReplacedController);
    return { facts: { ...facts, workerGroup }, exemptions };
}

function unhealthyClusterError(
    { cluster, wasAlreadyChanged }: Operation,
    facts: ClusterFacts,
    exemptions: HealthExemptions,
): RefusedError {
    const persistentProblemsOf = (state: ClusterFacts): Problem[] =>
        clusterProblems(state, exemptions).filter(({ transient }) => !transient);
    const problems = persistentProblemsOf(facts);
    const advice = [
        nothingChangedNote(wasAlreadyChanged),
        "Repair this first: members are neither added nor removed while another one is broken.",
    ];
    return new RefusedError({
        stage: "checking the cluster",
        host: cluster.helperController.address,
        what: describeProblems(problems),
        advice: [advice, ...collectAdvice(problems)],
        ...classifyProblems(problems),
        isTransient: persistentProblemsOf(assumeRecovery(facts) ?? facts).length === 0,
    });
}

function toPendingResult(problems: readonly Problem[]): PollResult<never> {
    return { pendingReason: describeProblems(problems), ...classifyProblems(problems) };
}

function describeProblems(problems: readonly Problem[]): string {
    return formatList(
        problems.map((problem) => problem.what),
        "; ",
    );
}
