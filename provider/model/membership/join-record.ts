import type { OperationRecord } from "../host";

/** What a Lease's record adds, so that a later run can tell whether its join is abandoned. Releases up to 0.11.0 add nothing. */
export interface JoinEvidence {
    /** Its writer sets `storedToken`, so the lack of one shows that Pulumi never stored the join. */
    readonly tracksStorage?: true;
    /** Pulumi has stored the unfinished join, with this token. */
    readonly storedToken?: string;
    /** The program had several batches of nodes, so this node may be declared after an `await`. */
    readonly isLate?: true;
    /** A run has found the join abandoned, and has begun to remove its node. */
    readonly isAbandoned?: true;
}

export type JoinRecord = OperationRecord & JoinEvidence;
