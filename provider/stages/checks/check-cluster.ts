import {
    adviceAmong,
    clusterProblems,
    type Exempt,
    type Problem,
    topicAmong,
    withNodeTolerance,
} from "../../decide/state/cluster-health";
import { refuseUnstable } from "../../decide/plans/first-checks";
import { refusedBy } from "../../decide/plans/refusal";
import { type Deadline, waitFor } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import { LOCK_NAMESPACE, LOCK_SELECTOR, TransitionWatch } from "../../lock";
import { NO_LOCK } from "../../lock/no-lock";
import { counted } from "../../basics/text";
import { nodeNamed } from "../../model/named";
import type { Topic } from "../../basics/topics";
import type { Operation } from "../operation";
import { stage, withWarning } from "../stage";
import { exemptDeparting } from "../../decide/state/departing";
import { exemptForRepair } from "../../decide/state/dead";

/**
 * Refuses to start on an unhealthy cluster (MKE 4 "Add nodes", "Cluster state check", "Etcd cluster state check").
 * Waits for transient problems to pass, such as a new Node's flapping readiness. Ignores the nodes in `exempt`, and
 * Nodes that concurrent operations add or remove. If no lock is held, it checks only the cluster state that was read
 * for planning, and does not wait.
 */
export const requireStableCluster = stage(
    "checking the cluster",
    ({ timeouts }) => timeouts.ready,
    async (operation: Operation, exempt: Exempt, deadline: Deadline) => {
        if (operation.held === NO_LOCK) {
            requireStableFacts(operation, exempt);
            return;
        }
        const watch = watchOthers(operation);
        let isFirst = true;
        await waitFor<true>({
            stage: "checking the cluster",
            host: operation.cluster.helper.address,
            deadline,
            interval: 1000,
            poll: async () => {
                const mayReuse = isFirst && hasRecentFacts(operation);
                isFirst = false;
                if (mayReuse) {
                    const { facts, moving } = await readWithExemptions(
                        operation,
                        exempt,
                        watch,
                        deadline,
                        operation.clusterFacts,
                    );
                    if (clusterProblems(facts, moving).length === 0) return { done: true };
                }
                const problems = await findProblems(operation, exempt, watch, deadline);
                const persistentProblems = problems.filter((problem) => !problem.transient);
                if (persistentProblems.length > 0) throw refusal(operation, persistentProblems);
                return problems.length === 0 ? { done: true } : seen(problems);
            },
        });
    },
);

function requireStableFacts({ inputs, clusterFacts: cluster, isRepair, departures }: Operation, own: Exempt): void {
    const exempt = isRepair === true ? exemptForRepair(own, cluster) : own;
    const unstable = refuseUnstable({ inputs, cluster, departures: departures() }, exempt);
    if (unstable !== undefined) throw refusedBy({ ...unstable, stage: "checking the cluster" }, inputs.host);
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
        const exempt = { nodeNames: [operation.nodeName], memberIds: [] };
        const watch = watchOthers(operation);
        // Problems that already existed when the operation was planned were accepted then, so they are ignored here.
        const known = new Set(clusterProblems(operation.clusterFacts, exempt).map(({ what }) => what));
        const broken = await waitFor<readonly Problem[]>({
            stage: "verifying etcd",
            host: operation.cluster.helper.address,
            deadline,
            interval: 1000,
            poll: async () => {
                const { facts, moving } = await readWithExemptions(operation, exempt, watch, deadline);
                const found = facts.members.map((member) => member.id);
                const differing = describeDifference(expected, found);
                if (differing !== undefined) return { seen: differing };
                const problems = clusterProblems(facts, moving).filter(({ what }) => !known.has(what));
                // A Node that failed in the meantime only causes a warning here. It blocks the next membership change.
                const isOver = problems.every(({ ofNode, transient }) => ofNode === true && !transient);
                return isOver ? { done: problems } : seen(problems);
            },
        });
        const members = counted(expected.length, known.size === 0 ? "healthy member" : "member");
        return broken.length === 0 ? members : withWarning(`${members}; ${sentences(broken)}`);
    },
);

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

function describeDifference(expected: readonly bigint[], found: readonly bigint[]): string | undefined {
    const missing = expected.filter((id) => !found.includes(id)).map((id) => `${memberIdToHex(id)} is missing`);
    const extra = found.filter((id) => !expected.includes(id)).map((id) => `${memberIdToHex(id)} is unexpected`);
    const all = [...missing, ...extra];
    return all.length === 0 ? undefined : `member ${all.join(", member ")}`;
}

/** Milliseconds; less than the time Kubernetes takes to mark a Node NotReady. */
const MAX_FACTS_AGE = 30_000;

/**
 * True if the cluster state that was read for planning may be reused, which saves listing every Node again. Only a
 * joining worker reuses it, because a worker cannot endanger quorum.
 */
function hasRecentFacts({ kind, nodeName, cluster, clusterFacts }: Operation): boolean {
    const isJoiningWorker = kind === "worker" && nodeNamed(clusterFacts.nodes, nodeName) === undefined;
    return isJoiningWorker && cluster.kube.now() - clusterFacts.now < MAX_FACTS_AGE;
}

function watchOthers({ held }: Operation): TransitionWatch {
    return new TransitionWatch(held.lease.holder);
}

async function findProblems(
    operation: Operation,
    exempt: Exempt,
    watch: TransitionWatch,
    deadline: Deadline,
): Promise<readonly Problem[]> {
    const { facts, moving } = await readWithExemptions(operation, exempt, watch, deadline);
    return clusterProblems(facts, operation.isRepair === true ? exemptForRepair(moving, facts) : moving);
}

/**
 * Reads the cluster, unless `known` is given. `moving` extends `exempt` with the nodes that concurrent operations are
 * changing, so that the health check ignores them too.
 */
async function readWithExemptions(
    { cluster, held, inputs, kind, departures }: Operation,
    exempt: Exempt,
    watch: TransitionWatch,
    deadline: Deadline,
    known?: ClusterFacts,
): Promise<{ readonly facts: ClusterFacts; readonly moving: Exempt }> {
    const [facts, leases] = await Promise.all([
        known ?? readCluster(cluster, { lease: held.lease }, deadline),
        cluster.kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR),
    ]);
    const { nodeNames, undecided, controlPlane } = watch.classifyLeases(leases, facts.nodes);
    const locked = { ...exempt, nodeNames: [...exempt.nodeNames, ...nodeNames] };
    const moving = {
        ...withNodeTolerance(exemptDeparting(locked, { kind, owner: inputs.owner }, departures(), facts), inputs),
        undecided,
        controlPlaneMoves: controlPlane,
    };
    return { facts, moving };
}

function refusal({ cluster, wasAlreadyChanged }: Operation, problems: readonly Problem[]): RefusedError {
    const advice = [
        unchanged(wasAlreadyChanged),
        "Repair this first: members are neither added nor removed while another one is broken.",
    ];
    return new RefusedError({
        stage: "checking the cluster",
        host: cluster.helper.address,
        what: sentences(problems),
        advice: [advice, ...adviceAmong(problems)],
        topic: topicAmong(problems),
    });
}

function seen(problems: readonly Problem[]): { readonly seen: string; readonly topic: Topic | undefined } {
    return { seen: sentences(problems), topic: topicAmong(problems) };
}

function sentences(problems: readonly Problem[]): string {
    return problems.map((problem) => problem.what).join("; ");
}
