/**
 * A verdict classifies a controller by comparing etcd's member list with its EtcdMember custom resource (CR). OOB means
 * out of band. The names and their order come from MKE 4 "Node scenarios", scenario 2.
 */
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
