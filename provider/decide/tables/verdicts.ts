/** The verdicts of MKE 4 "Node scenarios", in the order in which scenario 2 lists them. */
export const VERDICTS = [
    "VerdictClean",
    "VerdictHealthy",
    "VerdictLeaveRequested",
    "VerdictLeftCRNotUpdated",
    "VerdictMemberLeftCRNeedsCleanup",
    "VerdictHazardCRMissing",
    "VerdictOOBRemovalStaleCR",
    "VerdictCorruptedRemoval",
    "VerdictCRStatusNeverWritten",
    "VerdictCRStatusStale",
    "VerdictUnknown",
] as const;

export type Verdict = (typeof VERDICTS)[number];
