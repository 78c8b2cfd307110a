import { defined } from "../../basics/defined";
import type { HostFacts } from "../../model/host";
import { duplicateMachineIdRefusal } from "../host/collisions";
import { type AddPlan, planAdd } from "../plans/plan";
import type { Succession } from "../plans/predecessors";
import { isRefusal, type Refusal, refuse } from "../plans/refusal";
import { adviceWithoutAlias } from "../state/moved-node";
import { type Facts, forMatrix, guarded, type Plan, type Situation, withoutDead } from "./facts";

export type AddOnHost = AddPlan & Plan & { readonly host: HostFacts };

export function decideAdd(facts: Facts): AddOnHost | Refusal {
    return guarded<AddOnHost>(facts, ({ host, run }) => {
        if (host === undefined) return refuseWithoutHost(facts);
        const plan = planAdd({ ...forMatrix(facts), host });
        if (isRefusal(plan))
            return plan.topic === "other-owner" ? { ...plan, ...defined({ advice: adviceWithoutAlias(facts) }) } : plan;
        if (!isJoin(plan) || run.clone === undefined) return { ...plan, host };
        return { ...duplicateMachineIdRefusal(run.clone), shouldRecheck: false };
    });
}

/**
 * Like `decideAdd`, but first removes any dead node that this node replaces and that blocks its join (safety.md 25).
 */
export function decideSuccession(facts: Facts, succession: Succession): AddOnHost | Refusal {
    return withoutDead(facts, succession, decideAdd, isJoin);
}

/** False if the plan adopts a node, or resumes a join after k0s has started. */
export function isJoin({ steps }: AddPlan): boolean {
    return steps.kind === "join";
}

export function refuseWithoutHost({ unreachable = "unknown reason" }: Situation): Refusal {
    return {
        ...refuse(`the host is unreachable: ${unreachable}`, []),
        advice:
            "Check that the machine is up and sshd is running, then run again. If the machine is gone for good, remove " +
            "the resource, or set `host` to another machine.",
    };
}
