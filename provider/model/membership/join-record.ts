import type { OperationRecord } from "../host";

/** What a Lease's record adds, so that a later run can tell whether its join is abandoned. Releases up to 0.11.0 add nothing. */
export interface JoinEvidence {
    /** The token of the create that wrote the record. Releases up to 0.12.0 omit it. */
    readonly createToken?: string;
    /** Pulumi has stored the unfinished join, with this token. */
    readonly storedToken?: string;
    /** The program had several batches of nodes, so this node may be declared after an `await`. */
    readonly isLate?: true;
    /** A run has found the join abandoned, and has begun to remove its node. */
    readonly isAbandoned?: true;
}

export type JoinRecord = OperationRecord & JoinEvidence;
