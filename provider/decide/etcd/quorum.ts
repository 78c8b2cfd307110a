import { adviceText } from "../../basics/errors";
import type { MembershipProtocol } from "./membership-protocol";
import { formatCount } from "../../basics/text";
import { majority } from "../../model/membership/majority";
import { RESTORE_ADVICE, START_REQUIRES_DATA_WARNING } from "../../model/membership/start-advice";
import { STOP_MANAGING_ADVICE } from "../../model/refusals";

/** etcd's voter counts before a removal, and the state of the target: the member to be removed. */
export interface MemberRemoval {
    /** All voting members, the target included if it is one. */
    readonly voters: number;
    /** Voters proven healthy (safety.md 9), the target included if it is one. */
    readonly healthy: number;
    /** False for a learner. */
    readonly targetIsVoter: boolean;
    readonly targetHealthy: boolean;
    /** True if the target's health is unknown. Otherwise `targetHealthy: false` means that it is proven unhealthy. */
    readonly targetUnknown?: boolean;
    readonly minControllers: number;
}

export interface MemberAddition extends Pick<MemberRemoval, "voters" | "healthy"> {
    readonly learners: number;
    /** Members that were added and never started (they have no name); they may count as voters or learners as well. */
    readonly unstarted: number;
    readonly maxControllers: number;
}

export type QuorumDecision =
    | { readonly ok: true }
    | {
          readonly ok: false;
          readonly why: string;
          /** What to do first: a step, or the input to change. */
          readonly advice: string;
          /** The cause is a configured limit, not a transient state. */ readonly isLimit?: true;
      };

/** `spec-leave`: k0s removes the member. `member-remove`: etcd's MemberRemove by ID, through another controller. */
export type LeaveMethod = "spec-leave" | "member-remove";

/** Advice if other members are unhealthy. */
export const RECOVER_OTHERS_ADVICE =
    "First recover the unhealthy controllers (check `systemctl status k0scontroller` on each), or remove " +
    "those that are gone for good from the program.";
/** Advice if an unhealthy member blocks a join. Pulumi creates before it deletes, so one run cannot do both. */
export const REMOVE_BEFORE_JOIN_ADVICE =
    "To replace a controller that responds but cannot be repaired, first remove it in a run that adds no controller.";
const RECOVER_QUORUM_ADVICE =
    "First recover an unhealthy controller (run `systemctl start k0scontroller` on it). " +
    `${START_REQUIRES_DATA_WARNING}\n${RESTORE_ADVICE}`;
/** Advice for the last controller, whose removal destroys the cluster. */
export const LAST_CONTROLLER_ADVICE = adviceText([
    'To destroy the cluster and all its data, set `onDestroy: "reset"` on the control plane ' +
        '(`onLastController: "reset"` on a standalone resource), run `pulumi up` to store the setting, ' +
        "then remove it.",
    "To keep the cluster, add another controller first.",
    STOP_MANAGING_ADVICE,
]);
/** Advice for a member that is not yet a voter. */
export const UNFINISHED_JOIN_ADVICE = adviceText([
    "Wait until the member becomes a voter.",
    "If it never will, remove it from etcd first: remove its resource, or see the runbook.",
]);

/** The quorum rule for removing a member (safety.md 8). */
export function mayRemove(removal: MemberRemoval): QuorumDecision {
    const { voters, healthy, targetIsVoter, targetHealthy } = removal;
    if (!targetIsVoter) return { ok: true };
    if (voters <= 1) return deny("it is the last controller of the cluster", LAST_CONTROLLER_ADVICE);
    const minimumDenial = denyIfBelowMinimum(removal);
    if (minimumDenial !== undefined) return minimumDenial;
    if (!targetHealthy) {
        return healthy >= majority(voters)
            ? { ok: true }
            : deny(`${describeVoters(healthy, voters)}: etcd has no quorum to remove a member`, RECOVER_QUORUM_ADVICE);
    }
    const remainingHealthy = healthy - 1;
    if (remainingHealthy >= majority(voters - 1)) return { ok: true };
    return deny(
        `${describeVoters(healthy, voters)}: without this member etcd would lose its quorum`,
        RECOVER_OTHERS_ADVICE,
    );
}

/** `minControllers` counts healthy controllers, so it never blocks the removal of one that is known to be unhealthy. */
function denyIfBelowMinimum(removal: MemberRemoval): QuorumDecision | undefined {
    const { voters, healthy, targetHealthy, targetUnknown = false, minControllers } = removal;
    if (!targetHealthy && !targetUnknown) return undefined;
    const belowLimitText = `would be left, fewer than cluster.minControllers (${minControllers})`;
    if (voters - 1 < minControllers) {
        const advice = adviceText([
            'To destroy an MkeControlPlane, first apply `onDestroy: "reset"` with `pulumi up`.',
            "To keep the cluster, add another controller first, or lower `cluster.minControllers`.",
            "For a host that was deleted from an MkeControlPlane, run `pulumi up` without `--target`.",
            "Otherwise the stored limit applies: run `pulumi up` with the lower limit while the resource is " +
                "still in the program.",
        ]);
        return denyByLimit(`${formatCount(voters - 1, "controller")} ${belowLimitText}`, advice);
    }
    const remainingHealthy = healthy - (targetHealthy ? 1 : 0);
    return remainingHealthy < minControllers
        ? deny(
              `${formatCount(remainingHealthy, "healthy controller")} ${belowLimitText}`,
              adviceText([
                  RECOVER_OTHERS_ADVICE,
                  "Or lower `cluster.minControllers`; a deleted resource has its stored limit, so declare it until " +
                      "`pulumi up` has stored the new one.",
              ]),
          )
        : undefined;
}

/** The quorum rule for adding a member (safety.md 8). */
export function mayAdd({ voters, healthy, learners, unstarted, maxControllers }: MemberAddition): QuorumDecision {
    if (voters + 1 > maxControllers) {
        return denyByLimit(
            `there would be ${formatCount(voters + 1, "controller")}, more than cluster.maxControllers (${maxControllers})`,
            "Remove a controller first, or raise `cluster.maxControllers`.",
        );
    }
    if (unstarted > 0) return deny("an etcd member was added and never started", UNFINISHED_JOIN_ADVICE);
    if (learners > 0) return deny("an etcd member is still a learner", UNFINISHED_JOIN_ADVICE);
    if (healthy < voters)
        return deny(
            `${describeVoters(healthy, voters)}; all must be healthy to add a controller`,
            adviceText([RECOVER_OTHERS_ADVICE, REMOVE_BEFORE_JOIN_ADVICE]),
        );
    return { ok: true };
}

/** Whether etcd would still have its quorum if a healthy voter stopped now. */
export function toleratesOneFailure({ voters, healthy }: Pick<MemberRemoval, "voters" | "healthy">): boolean {
    return healthy - 1 >= majority(voters);
}

/**
 * Lets k0s remove the member only if that is known to be safe (safety.md 10). The target must be a healthy voter with
 * an EtcdMember object, and quorum must hold even if the target stops before its removal is committed, which is never
 * true with two voters. Older k0s releases (membership protocol "A") remove members by name and never retry, so with
 * those releases the provider always removes the member by ID.
 */
export function chooseLeaveMethod(
    removal: Omit<MemberRemoval, "minControllers"> & {
        readonly protocol: MembershipProtocol;
        readonly hasEtcdMember: boolean;
    },
): LeaveMethod {
    const { voters, healthy, targetIsVoter, targetHealthy, protocol, hasEtcdMember } = removal;
    const canLeaveThroughK0s = targetIsVoter && targetHealthy && hasEtcdMember;
    return canLeaveThroughK0s && protocol !== "A" && toleratesOneFailure({ voters, healthy })
        ? "spec-leave"
        : "member-remove";
}

function describeVoters(healthy: number, voters: number): string {
    return `${healthy} of ${voters} voting members are healthy`;
}

function denyByLimit(why: string, advice: string): QuorumDecision {
    return { ...deny(why, advice), isLimit: true };
}

function deny(why: string, advice: string): QuorumDecision & { readonly ok: false } {
    return { ok: false, why, advice };
}
