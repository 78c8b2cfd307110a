import type { Verdict } from "./verdicts";
import { lookUpMatrixCell, type Cell, type NodeOperation, type Scenario } from "./matrix";

/** The effects on etcd that a cell of the decision table (matrix.ts) can have, strictest first. */
export const OUTCOMES = ["fail", "wait", "act", "nothing"] as const;
export type Outcome = (typeof OUTCOMES)[number];

/** Breaks ties between verdicts (states of etcd membership) with the same outcome (observed.md 13). */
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
export function etcdOutcomeOf({ action }: Pick<Cell, "action">): Outcome {
    if (action.kind === "fail") return "fail";
    if (action.kind === "add") {
        const { kind, cleanStaleObject } = action.steps;
        if (kind === "wait-ready") return "wait";
        return kind === "adopt" && !cleanStaleObject ? "nothing" : "act";
    }
    const { leave, deleteObject } = action.steps;
    if (leave === "wait-left" || leave === "wait-joined-false") return "wait";
    return leave === "leave" || deleteObject ? "act" : "nothing";
}

/** Selects the verdict whose cell has the strictest outcome for this scenario and operation. */
export function selectStrictestVerdict(
    verdicts: readonly [Verdict, ...Verdict[]],
    scenario: Scenario,
    operation: NodeOperation,
): Verdict {
    const rank = (verdict: Verdict): number => {
        const outcome = etcdOutcomeOf(lookUpMatrixCell(scenario, verdict, "controller", operation));
        return OUTCOMES.indexOf(outcome) * TIE_BREAK_ORDER.length + TIE_BREAK_ORDER.indexOf(verdict);
    };
    return verdicts.reduce((strictestSoFar, verdict) =>
        rank(verdict) < rank(strictestSoFar) ? verdict : strictestSoFar,
    );
}
