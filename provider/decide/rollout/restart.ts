import type { Member } from "../../model/cluster";
import { countVoters } from "../plans/plan-common";

/** Whether a controller may restart to apply new settings, and whether that interrupts the API. */
export type RestartDecision =
    | {
          readonly ok: true;
          /** etcd has no quorum meanwhile, so the API is unavailable. */ readonly interruptsApi: boolean;
      }
    | { readonly ok: false; readonly why: string };

/**
 * An optional restart requires all other members to be healthy voters, so that at most one is down at a time. With one
 * or two voters, a temporary loss of quorum is unavoidable. The target itself may be unhealthy, because the restart may
 * repair it.
 */
export function mayRestart(members: readonly Member[], target: Member | undefined): RestartDecision {
    if (target === undefined) return deny("etcd does not list it as a member");
    const others = members.filter(({ id }) => id !== target.id);
    if (target.learner || others.some(({ learner }) => learner)) return deny("an etcd member is still a learner");
    if (others.some(({ name }) => name === "")) return deny("an etcd member was added and never started");
    const { voters, healthy } = countVoters({ members: others });
    if (healthy < voters) return deny(`${healthy} of ${voters} other voting members are healthy; all of them must be`);
    return { ok: true, interruptsApi: members.length <= 2 };
}

function deny(why: string): RestartDecision {
    return { ok: false, why };
}
