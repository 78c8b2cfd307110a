import { adviceText, withoutLocation } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import type { HostFacts } from "../../model/host";
import { duplicateMachineIdRefusal } from "../host/collisions";
import { type AddPlan, planAdd } from "../plans/plan";
import type { ReplacementContext } from "../dead-nodes/predecessors";
import { isRefusal, type Refusal, refuse } from "../plans/refusal";
import { refuseOtherHostKey } from "../repair/refuse-repair";
import { refuseCopyOfLiveNode } from "../identity/copied-node";
import { adviceIfAliasImpossible } from "../identity/moved-node";
import { type Facts, toMatrixSituation, decideWithGuards, type Plan, decideWithoutDeadNodes } from "./facts";
import { withJoinRecord } from "./join-attempts";

export type AddPlanWithHost = AddPlan & Plan & { readonly host: HostFacts };

/**
 * Decides how to add a node, without side effects. From the observed state of the host and the cluster (`Facts`),
 * returns a plan or a reason to fail (`Refusal`). `decideWithGuards` first runs the safety checks that all operations
 * share.
 */
export function decideAdd(facts: Facts): AddPlanWithHost | Refusal {
    return decideWithGuards<AddPlanWithHost>(facts, ({ host, run }) => {
        if (host === undefined) return refuseUnreachableHost(facts);
        const plan = refuseCopyOfLiveNode(facts, host) ?? planAdd({ ...toMatrixSituation(facts), host });
        if (isRefusal(plan)) {
            if (plan.concern !== "other-owner") return plan;
            // Another resource owns the node. Replace the advice if a Pulumi alias cannot link the two resources.
            return { ...plan, ...omitUndefined({ advice: adviceIfAliasImpossible(facts) }) };
        }
        if (continuesJoin(plan)) return { ...plan, host: withJoinRecord(host, plan.resumedOperation) };
        // `cloneAddress` is set if another host with the same machine ID is joining in this run.
        if (!isJoin(plan) || run.cloneAddress === undefined) return { ...plan, host };
        return { ...duplicateMachineIdRefusal(run.cloneAddress), shouldRecheck: false };
    });
}

/**
 * Like `decideAdd`, but first removes any dead node that this node replaces and that blocks its join (safety.md 25).
 */
export function decideAddReplacingDead(facts: Facts, replacement: ReplacementContext): AddPlanWithHost | Refusal {
    return decideWithoutDeadNodes(facts, replacement, decideAdd, isJoin);
}

/** False if the plan adopts a node, or resumes a join after k0s has started. */
export function isJoin({ steps }: AddPlan): boolean {
    return steps.kind === "join";
}

/** True if the plan resumes a join after k0s has started. */
export function continuesJoin({ steps: { kind } }: Pick<AddPlan, "steps">): boolean {
    return kind === "continue-worker" || kind === "continue-controller";
}

export function refuseUnreachableHost(facts: Facts): Refusal {
    const { unreachableReason = "unknown reason", hasHostKeyMismatch, state } = facts;
    // A failed join has pinned the key, and its machine may have been reinstalled since.
    if (hasHostKeyMismatch === true && state.hostKey !== undefined) return refuseOtherHostKey(facts);
    return {
        ...refuse(`the host is unreachable: ${withoutLocation(unreachableReason, facts.inputs.host)}`, []),
        advice: adviceText([
            "Check that the machine is up and sshd is running, then run again.",
            "If the machine is gone for good, remove the resource, or set `host` to another machine.",
        ]),
    };
}
