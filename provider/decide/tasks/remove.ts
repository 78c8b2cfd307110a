import { memberIdToHex } from "../../model/cluster";
import type { DepartingNode } from "../../model/intent";
import { planEndOfCluster } from "../plans/last-controller";
import { type SkipDeletePlan, planRemove, type RemovePlan } from "../plans/plan";
import { blocksJoin } from "../plans/predecessors";
import { DELETE_ORDER_ADVICE, type Refusal, refuse } from "../plans/refusal";
import { isErasedHostOf, livenessOf, findNodeAndMember } from "../state/dead";
import { isOtherMachine } from "../state/identity";
import { type Facts, forMatrix, guarded, type Plan, type Situation } from "./facts";

/**
 * Seconds to wait for a node to count as dead: a minute without heartbeats, plus the time that Kubernetes needs to
 * notice.
 */
const WAIT_UNTIL_DEAD_SECONDS = 90;

export type Removal = RemovePlan | SkipDeletePlan | Refusal;

/** The plan to remove the last controller, which destroys the cluster (safety.md 24). */
export interface EndOfCluster extends Plan {
    readonly kind: "end-cluster";
}

export function decideRemove(facts: Facts): Removal {
    return guarded(facts, () => unlessHelper(facts, planRemove(forMatrix(facts))));
}

export function decideDelete(facts: Facts): Removal | EndOfCluster {
    return isLastController(facts) ? guarded({ ...facts, record: undefined }, decideEndOfCluster) : decideRemove(facts);
}

export function isLastController({ isAlone, inputs }: Pick<Facts, "isAlone" | "inputs">): boolean {
    return isAlone && inputs.role !== "worker";
}

/** Refuses to remove the helper: the controller through which this operation accesses the cluster. */
export function unlessHelper({ cluster: { helper } }: Facts, plan: Removal): Removal {
    if (plan.kind !== "remove" || plan.member?.id !== helper.memberId) return plan;
    return refuse(`${helper.address} in cluster.controllers is the controller being removed`, []);
}

/**
 * Refuses to destroy the cluster while other Nodes exist. The reconcile loop waits for Nodes that this run is removing.
 */
function decideEndOfCluster(facts: Facts): EndOfCluster | SkipDeletePlan | Refusal {
    const plan = planEndOfCluster(forMatrix(facts), facts.inputs);
    if (plan.kind !== "end-cluster") return plan;
    if (plan.otherNodes.length === 0) return { kind: "end-cluster", shouldRecheck: false };
    return {
        ...refuse(`other Nodes still exist: ${plan.otherNodes.join(", ")}`, []),
        stage: "removing the last controller",
        advice: `Remove them first. ${DELETE_ORDER_ADVICE}`,
        mayResolveInRun: true,
    };
}

/** Plans the removal of a node that is presumed dead and cannot wait until Pulumi calls `delete` for it. */
export function decideDeadRemoval(facts: Facts, dead: DepartingNode): Removal {
    const { cluster, record } = facts;
    const skip = (why: string): SkipDeletePlan => ({ kind: "leave-alone", why, shouldRecheck: false });
    if (!blocksJoin(dead, dead.nodeName, cluster, record === undefined ? [] : [record]))
        return skip(`${dead.host} is already out of the cluster`);
    if (responds(facts, dead)) return skip(`${dead.host} responds to SSH, so its successor does not remove it`);
    const { livenessState, why } = livenessOf(dead, cluster);
    if (livenessState === "dead") return decideRemove(facts);
    return {
        ...refuse(`the host is unreachable, but not proven dead: ${why}`, [], "living-node", true),
        recheckSeconds: WAIT_UNTIL_DEAD_SECONDS,
        advice: "Repair the machine, or power it off and wait a minute. Then run `pulumi up` again.",
    };
}

/**
 * True if the supposedly dead machine responds to SSH, even by rejecting the login. A different or erased machine at
 * its address does not count.
 */
function responds({ host, loginRejected, cluster }: Situation, dead: DepartingNode): boolean {
    if (host === undefined) return loginRejected === true;
    const { member } = findNodeAndMember(dead, cluster);
    return !isOtherMachine(host, dead) && !(member && isErasedHostOf(member, host));
}

export function isHealthyMember({ state, cluster }: Facts): boolean {
    return findNodeAndMember(state, cluster).member?.health === "healthy";
}

/** IDs of the unhealthy members that block the removal of this controller. Empty if it is unhealthy itself. */
export function blockersOf(facts: Facts): string[] {
    const unhealthy = facts.cluster.members.filter(({ health }) => health !== "healthy");
    return isHealthyMember(facts) ? unhealthy.map(({ id }) => memberIdToHex(id)) : [];
}
