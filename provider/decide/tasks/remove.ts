/**
 * Decides how to remove a node, without side effects. From the observed state of the host and the cluster (`Facts`),
 * each `decide` function returns a plan, a reason to skip the removal ("leave-alone"), or a reason to fail (`Refusal`).
 * `decideWithGuards` first runs the safety checks that all operations share.
 */
import { adviceText } from "../../basics/errors";
import { formatList } from "../../basics/text";
import { memberIdToHex } from "../../model/cluster";
import type { DepartingNode } from "../../model/program/intent";
import { planClusterDestroy } from "../removal/last-controller";
import { type SkipDeletePlan, planRemove, type RemovePlan } from "../plans/plan";
import { blocksJoin } from "../dead-nodes/predecessors";
import { DELETE_ORDER_ADVICE, type Refusal, refuse } from "../plans/refusal";
import { isErasedHostOf, findNodeAndMember, statusOf } from "../dead-nodes/dead-nodes";
import { isController, isOtherMachine } from "../identity/identity";
import { type Facts, toMatrixSituation, decideWithGuards, type Plan, type Situation } from "./facts";
import { findRunningNodeAt } from "../removal/reused-address";
import { isExactNodeOf } from "../identity/scenario";
import { haveCommonAddress } from "../../model/addresses";
import { allowForTerminations } from "../removal/remaining-nodes";

/**
 * Seconds to wait for a node to count as dead: a minute without heartbeats, plus the time that Kubernetes needs to
 * notice.
 */
const WAIT_UNTIL_DEAD_SECONDS = 90;

export type RemovalDecision = RemovePlan | SkipDeletePlan | Refusal;

/** The plan to remove the last controller, which destroys the cluster (safety.md 24). */
export interface DestroyClusterPlan extends Plan {
    readonly kind: "end-cluster";
}

/** Plans the removal of a node from a cluster that keeps running, by the decision table in node-matrix.md. */
export function decideRemoveFromCluster(facts: Facts, isGhost = false): RemovalDecision {
    return decideWithGuards(facts, () =>
        refuseIfRemovingHelper(facts, planRemove({ ...toMatrixSituation(facts), isGhost })),
    );
}

/**
 * Plans Pulumi's `delete` of a node. Deleting the last controller destroys the cluster. That plan ignores `record`, the
 * interrupted operation that is recorded on the lock's Lease.
 */
export function decideDelete(facts: Facts): RemovalDecision | DestroyClusterPlan {
    return isLastController(facts)
        ? decideWithGuards({ ...facts, record: undefined }, decideDestroyCluster)
        : decideRemoveFromCluster(facts);
}

export function isLastController({ isOnlyController, inputs }: Pick<Facts, "isOnlyController" | "inputs">): boolean {
    return isOnlyController && inputs.role !== "worker";
}

/** Refuses to remove the helper: the controller through which this operation accesses the cluster. */
export function refuseIfRemovingHelper(
    { cluster: { helperController } }: Facts,
    plan: RemovalDecision,
): RemovalDecision {
    if (plan.kind !== "remove" || plan.member?.id !== helperController.memberId) return plan;
    return {
        ...refuse(`${helperController.address} in cluster.controllers is the controller being removed`, []),
        advice: "Name another controller of this cluster in `cluster.controllers`.",
    };
}

/**
 * Plans the removal of the last controller, and refuses while other Nodes exist. `mayResolveInRun` tells the caller to
 * wait and plan again if this Pulumi run is removing those Nodes.
 */
function decideDestroyCluster(facts: Facts): DestroyClusterPlan | SkipDeletePlan | Refusal {
    const plan = planClusterDestroy(toMatrixSituation(facts), facts.inputs);
    if (plan.kind !== "end-cluster") return plan;
    if (plan.otherNodes.length === 0) return { kind: "end-cluster", shouldRecheck: false };
    const refusal: Refusal = {
        ...refuse(`other Nodes still exist: ${formatList(plan.otherNodes)}`, []),
        stage: "removing the last controller",
        advice: adviceText(["Remove them first.", DELETE_ORDER_ADVICE]),
        mayResolveInRun: true,
    };
    return allowForTerminations(refusal, plan.otherNodes, facts.cluster);
}

/**
 * Plans the removal of a presumably dead node during another node's operation. For example, the program replaces the
 * dead controller c1 with c4, its "successor". Pulumi creates c4 before it deletes c1, but etcd accepts no new member
 * while c1 is down. The create of c4 must therefore remove c1 first.
 */
export function decideDeadRemoval(facts: Facts, deadNode: DepartingNode): RemovalDecision {
    const { cluster, record } = facts;
    const interruptedOperations = record === undefined ? [] : [record];
    // Given the dead node's own name, `blocksJoin` tests whether that node is still wholly or partly in the cluster.
    const isStillInCluster = blocksJoin(deadNode, deadNode.nodeName, cluster, interruptedOperations);
    return isStillInCluster
        ? decideRemovalIfDead(facts, deadNode)
        : skip(`${deadNode.host} is already out of the cluster`);
}

/** Plans the removal of a node from the cluster only if it is proven dead. */
export function decideRemovalIfDead(observed: Facts, deadNode: DepartingNode): RemovalDecision {
    const facts = withoutWorkerAtAddress(observed, deadNode);
    if (respondsToSsh(facts, deadNode))
        return skip(`${deadNode.host} responds to SSH, so its successor does not remove it`);
    const { livenessState, why } = statusOf(deadNode, facts.cluster);
    if (livenessState === "dead") return decideRemoveFromCluster(facts, deadNode.isGhost);
    return {
        ...refuse(`the host is unreachable, but not proven dead: ${why}`, [], "living-node"),
        shouldRecheck: true,
        recheckSeconds: WAIT_UNTIL_DEAD_SECONDS,
        advice: "Repair the machine, or power it off and wait a minute. Then run `pulumi up` again.",
    };
}

function skip(why: string): SkipDeletePlan {
    return { kind: "leave-alone", why, shouldRecheck: false };
}

/** If a worker of this cluster has the dead node's address now, its response to SSH says nothing about the dead node. */
function withoutWorkerAtAddress(facts: Facts, deadNode: DepartingNode): Facts {
    const { host, cluster } = facts;
    const node = findRunningNodeAt(deadNode, cluster);
    const isWorkerResponding =
        node !== undefined &&
        (host === undefined
            ? haveCommonAddress(node.addresses, [deadNode.host])
            : isExactNodeOf(host, node) && !isController(host));
    return isWorkerResponding ? { ...facts, host: undefined, loginRejected: false } : facts;
}

/**
 * True if the supposedly dead machine responds to SSH, even by rejecting the login. A different or erased machine at
 * its address does not count.
 */
function respondsToSsh({ host, loginRejected, cluster }: Situation, deadNode: DepartingNode): boolean {
    if (host === undefined) return loginRejected === true;
    const { member } = findNodeAndMember(deadNode, cluster);
    return !isOtherMachine(host, deadNode) && !(member && isErasedHostOf(member, host));
}

export function isHealthyMember({ state, cluster }: Facts): boolean {
    return findNodeAndMember(state, cluster).member?.health === "healthy";
}

/** IDs of the unhealthy etcd members that block this controller's removal. They block only a healthy controller. */
export function blockingMemberIds(facts: Facts): string[] {
    const unhealthy = facts.cluster.members.filter(({ health }) => health !== "healthy");
    return isHealthyMember(facts) ? unhealthy.map(({ id }) => memberIdToHex(id)) : [];
}
