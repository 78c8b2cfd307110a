import type { Era } from "../state/era";
import { counted } from "../../basics/text";
import { majority } from "../../model/majority";
import { RESTORE_ADVICE, START_ONLY_WITH_DATA } from "../../model/start-advice";

/** How many of a cluster's voters count, and what the target is among them. */
export interface MemberRemoval {
    /** All voting members, the target included if it is one. */
    readonly voters: number;
    /** Voters proven healthy (safety.md 9), the target included if it is one. */
    readonly healthy: number;
    /** False for a learner. */
    readonly targetIsVoter: boolean;
    readonly targetHealthy: boolean;
    /** Nobody could tell its health; false by default: one that is not healthy is known not to be. */
    readonly targetUnknown?: boolean;
    readonly minControllers: number;
}

export interface MemberAddition {
    readonly voters: number;
    readonly healthy: number;
    readonly learners: number;
    /** Members that were added and never started (they have no name); they may count as voters or learners as well. */
    readonly unstarted: number;
    readonly maxControllers: number;
}

export type Permission =
    | { readonly ok: true }
    | {
          readonly ok: false;
          readonly why: string;
          /** What to do first: a step, or the input to change. */
          readonly advice: string;
          /** It is the program's limit, and no state that passes. */ readonly isLimit?: true;
      };

/** `spec-leave`: k0s takes the member out itself. `member-remove`: etcd's MemberRemove through a survivor, by ID. */
export type LeaveMethod = "spec-leave" | "member-remove";

/** For members that are not healthy. */
export const MEND_OTHERS =
    "First recover the unhealthy controllers (check `systemctl status k0scontroller` on each), or remove " +
    "those that are gone for good from the program.";
const BRING_BACK =
    "First recover an unhealthy controller (run `systemctl start k0scontroller` on it). " +
    `${START_ONLY_WITH_DATA} ${RESTORE_ADVICE}`;
/** For the last one, whose cluster ends with it. */
export const END_OR_ADD =
    'To destroy the cluster and all its data, set `onDestroy: "reset"` on the control plane (`onLastController: "reset"` on a ' +
    "standalone resource), run `pulumi up` to store the setting, then remove it. To keep the cluster, add another controller first.";
/** For a member that does not vote yet. */
export const END_JOIN =
    "Wait until the member becomes a voter. If it never will, remove it from etcd first: remove its " +
    "resource, or see the runbook.";

export { majority };

/** safety.md 8, removing. */
export function mayRemove(removal: MemberRemoval): Permission {
    const { voters, healthy, targetIsVoter, targetHealthy } = removal;
    if (!targetIsVoter) return { ok: true };
    if (voters <= 1) return no("it is the last controller of the cluster", END_OR_ADD);
    const below = belowMinimum(removal);
    if (below !== undefined) return below;
    if (!targetHealthy) {
        return healthy >= majority(voters)
            ? { ok: true }
            : no(`${count(healthy, voters)}: etcd has no quorum to remove a member`, BRING_BACK);
    }
    const left = healthy - 1;
    if (left >= majority(voters - 1)) return { ok: true };
    return no(`${count(healthy, voters)}: without this member etcd would lose its quorum`, MEND_OTHERS);
}

/** The program's limit counts controllers that work: whoever is known not to be healthy is none of them, and may go. */
function belowMinimum(removal: MemberRemoval): Permission | undefined {
    const { voters, healthy, targetHealthy, targetUnknown = false, minControllers } = removal;
    if (!targetHealthy && !targetUnknown) return undefined;
    const than = `would be left, fewer than cluster.minControllers (${minControllers})`;
    if (voters - 1 < minControllers) {
        const advice =
            'To destroy an MkeControlPlane, first apply `onDestroy: "reset"` with `pulumi up`. ' +
            "To keep the cluster, add another controller first, or lower `cluster.minControllers`. For a host that was deleted from an MkeControlPlane, " +
            "run `pulumi up` without `--target`. Otherwise the stored limit applies: run `pulumi up` with the lower limit while the " +
            "resource is still in the program.";
        return limit(`${counted(voters - 1, "controller")} ${than}`, advice);
    }
    const left = healthy - (targetHealthy ? 1 : 0);
    return left < minControllers
        ? no(`${counted(left, "healthy controller")} ${than}`, `${MEND_OTHERS} Or lower \`cluster.minControllers\`.`)
        : undefined;
}

/** safety.md 8, adding. */
export function mayAdd({ voters, healthy, learners, unstarted, maxControllers }: MemberAddition): Permission {
    if (voters + 1 > maxControllers) {
        return limit(
            `there would be ${counted(voters + 1, "controller")}, more than cluster.maxControllers (${maxControllers})`,
            "Remove a controller first, or raise `cluster.maxControllers`.",
        );
    }
    if (unstarted > 0) return no("an etcd member was added and never started", END_JOIN);
    if (learners > 0) return no("an etcd member is still a learner", END_JOIN);
    if (healthy < voters) return no(`${count(healthy, voters)}; all must be healthy to add a controller`, MEND_OTHERS);
    return { ok: true };
}

/** Whether etcd would still have its quorum if a healthy voter stopped now. */
export function outlivesOne({ voters, healthy }: Pick<MemberRemoval, "voters" | "healthy">): boolean {
    return healthy - 1 >= majority(voters);
}

/**
 * safety.md 10: k0s takes the member out itself only where that is known to end well: a live voter with an object, an era
 * that removes before it stops or stops safely, and a quorum that holds even if the target stops before its removal is
 * committed (so never with two voters). Era A removes by name, once and without trying again; there it is done by ID too.
 */
export function howToLeave(
    removal: Omit<MemberRemoval, "minControllers"> & { readonly era: Era; readonly hasObject: boolean },
): LeaveMethod {
    const { voters, healthy, targetIsVoter, targetHealthy, era, hasObject } = removal;
    const live = targetIsVoter && targetHealthy && hasObject;
    return live && era !== "A" && outlivesOne({ voters, healthy }) ? "spec-leave" : "member-remove";
}

function count(healthy: number, voters: number): string {
    return `${healthy} of ${voters} voting members are healthy`;
}

function limit(why: string, advice: string): Permission {
    return { ...no(why, advice), isLimit: true };
}

function no(why: string, advice: string): Permission & { readonly ok: false } {
    return { ok: false, why, advice };
}
