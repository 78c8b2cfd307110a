/**
 * A "verdict" classifies a controller by comparing its entry in etcd's member list with its EtcdMember, a k0s custom
 * resource (CR). A "scenario" classifies the host, for example as clean or as already running k0s. The decision table
 * (matrix.ts) has a cell for each scenario, verdict and operation (add or remove), which holds the action to take.
 *
 * One controller can match several etcd members or EtcdMembers, and then has several verdicts. This file selects the
 * strictest verdict, so that a healthy match cannot hide a match that must stop the operation.
 */
import type { Verdict } from "./verdicts";
import { lookUpMatrixCell, type Cell, type NodeOperation, type Scenario } from "./matrix";

/**
 * What a cell's action means for etcd, strictest first:
 * - "fail": refuse the operation.
 * - "wait": wait for a change that is already in progress.
 * - "act": join, repair or remove the member, or delete its EtcdMember.
 * - "nothing": leave etcd as it is.
 */
export const ETCD_OUTCOMES = ["fail", "wait", "act", "nothing"] as const;
export type EtcdOutcome = (typeof ETCD_OUTCOMES)[number];

/** Among verdicts with the same outcome, the earliest in this list wins (observed.md 13). OOB means out of band. */
const TIE_BREAK_ORDER: readonly Verdict[] = [
    "VerdictUnknown",
    "VerdictHazardCRMissing",
    "VerdictCorruptedRemoval",
    "VerdictOOBRemovalStaleCR",
    "VerdictCRStatusStale",
    "VerdictCRStatusNeverWritten",
    "VerdictLeaveRequested",
    "VerdictLeftCRNotUpdated",
    "VerdictHealthy",
    "VerdictMemberLeftCRNeedsCleanup",
    "VerdictClean",
];

/** Classifies a controller's matrix cell by its effect on etcd. */
export function etcdOutcomeOf({ action }: Pick<Cell, "action">): EtcdOutcome {
    if (action.kind === "fail") return "fail";
    if (action.kind === "add") {
        const { kind, cleanStaleObject } = action.steps;
        if (kind === "wait-ready") return "wait";
        // Adopting a running controller changes nothing, unless a stale EtcdMember must be deleted first.
        return kind === "adopt" && !cleanStaleObject ? "nothing" : "act";
    }
    const { leave, deleteObject } = action.steps;
    // The removal is in progress: wait for the member to leave etcd, or for its EtcdMember to report `Joined=False`.
    if (leave === "wait-left" || leave === "wait-joined-false") return "wait";
    // "leave" asks k0s to remove the member from etcd. `deleteObject` deletes the EtcdMember.
    return leave === "leave" || deleteObject ? "act" : "nothing";
}

/** Selects the verdict whose cell has the strictest outcome for this scenario and operation. */
export function selectStrictestVerdict(
    verdicts: readonly [Verdict, ...Verdict[]],
    scenario: Scenario,
    operation: NodeOperation,
): Verdict {
    // Orders by outcome, then by `TIE_BREAK_ORDER`. A lower rank is stricter.
    const rank = (verdict: Verdict): number => {
        const outcome = etcdOutcomeOf(lookUpMatrixCell(scenario, verdict, "controller", operation));
        return ETCD_OUTCOMES.indexOf(outcome) * TIE_BREAK_ORDER.length + TIE_BREAK_ORDER.indexOf(verdict);
    };
    return verdicts.reduce((strictestSoFar, verdict) =>
        rank(verdict) < rank(strictestSoFar) ? verdict : strictestSoFar,
    );
}
