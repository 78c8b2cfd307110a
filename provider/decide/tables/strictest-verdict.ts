/**
 * A "verdict" classifies a controller by comparing its entry in etcd's member list with its EtcdMember, a k0s custom
 * resource (CR). A "scenario" classifies the host, for example as clean or as already running k0s. The decision table
 * (matrix.ts) has a cell for each scenario, verdict and operation (add or remove), which holds the action to take.
 *
 * One controller can match several etcd members or EtcdMembers, and then has several verdicts. This file selects the
 * strictest verdict, so that a healthy match cannot hide a match that must stop the operation.
 */
import type { Verdict } from "./verdicts";

/** The verdicts that fail every operation in every scenario, strictest first (observed.md 13). OOB means out of band. */
const FAILING_VERDICTS: readonly Verdict[] = [
    "VerdictUnknown",
    "VerdictHazardCRMissing",
    "VerdictCorruptedRemoval",
    "VerdictOOBRemovalStaleCR",
    "VerdictCRStatusStale",
    "VerdictCRStatusNeverWritten",
];

/** Selects the strictest of the verdicts that cause a failure, if there is one. */
export function selectStrictestVerdict(verdicts: readonly Verdict[]): Verdict | undefined {
    return FAILING_VERDICTS.find((verdict) => verdicts.includes(verdict));
}
