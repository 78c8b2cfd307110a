/**
 * A controller's etcd membership is recorded twice: in etcd's member list, and in k0s's EtcdMember custom resource
 * (CR). The two records can disagree. A "verdict" names the combination that was found (node-matrix.md). The names
 * and their order come from scenario 2 of MKE 4's "Node scenarios" document.
 */
export const VERDICTS = [
    // Neither a member nor a CR exists.
    "VerdictClean",
    // The member is a started voter, and the CR agrees.
    "VerdictHealthy",
    // The CR has `spec.leave`, which asks k0s to remove the member, but etcd still lists the member.
    "VerdictLeaveRequested",
    // The member left at pulumi-mke's request, but the CR still reports `Joined=True`.
    "VerdictLeftCRNotUpdated",
    // The member left at pulumi-mke's request, and the CR agrees. The CR has yet to be deleted.
    "VerdictMemberLeftCRNeedsCleanup",
    // The member has no CR.
    "VerdictHazardCRMissing",
    // Another tool removed the member (OOB: out of band), and the CR remains.
    "VerdictOOBRemovalStaleCR",
    // The member is gone. pulumi-mke's request to leave sets `spec.leave` and an annotation, but the CR has only one of
    // the two.
    "VerdictCorruptedRemoval",
    // The CR's status is missing or incomplete.
    "VerdictCRStatusNeverWritten",
    // etcd lists the member, but the CR reports a different member ID or `Joined=False`.
    "VerdictCRStatusStale",
    // Any other case, such as a learner or several matching members.
    "VerdictUnknown",
] as const;

export type Verdict = (typeof VERDICTS)[number];
