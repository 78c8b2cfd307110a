import type { RestorePoint, WriteFailureKind } from "./restore-point";

/** What one test of a controller has found. A new kind of evidence is a new member, and a case in `advance`. */
export type Finding = { readonly type: "accepted" } | FailedWrite | NotStarted | Unreachable;

/** The server is up, but the write has failed or hung. */
export interface FailedWrite {
    readonly type: "failed";
    readonly kind: WriteFailureKind;
    readonly reason: string;
    /** An overloaded etcd can cause this failure too, unlike a denial or a full database. */
    readonly mayBeOverload: boolean;
    /** A controller that the change has not affected, through which the same write fails too. */
    readonly alsoFailsOn?: string | undefined;
}

/** The server does not serve requests yet. */
export interface NotStarted {
    readonly type: "starting";
    readonly kind: WriteFailureKind;
    readonly reason: string;
    /** The service manager reports that k0s has exited. */
    readonly hasK0sExited: boolean;
    /** k0s has given up waiting for etcd. */
    readonly mayLackQuorum?: boolean;
    /** The exits in the last lines of k0s's log. Some may precede the change. */
    readonly exits: readonly LoggedExit[];
    /** The last errors in those lines. */
    readonly errors: readonly string[];
}

/** The host cannot be inspected over SSH. */
export interface Unreachable {
    readonly type: "unreachable";
    readonly reason: string;
}

export interface LoggedExit {
    /** `k0s`, or the name of a process that it supervises. */
    readonly process: string;
    /** Identifies the exit when the log is read again. */
    readonly id: string;
}

/** A finding, with the start and the end of its test as `performance.now()` values. */
export type Observation = Finding & { readonly startedAt: number; readonly endedAt: number };

export type Verdict = { readonly result: "works" } | Outage | Unknown;

export interface Outage {
    readonly result: "outage";
    readonly reason: string;
    readonly evidence: readonly string[];
    /** Writes work, but Secrets cannot be read. */
    readonly isUnreadable?: true;
}

export interface Unknown {
    readonly result: "unknown";
    readonly reason: string;
    /**
     * - `pending`: further tests can decide.
     * - `undecidable`: writes fail, but only the other health checks can tell whether the change is the cause.
     * - `as-before`: the test failed or was slow before the change too.
     */
    readonly cause: "pending" | "undecidable" | "as-before";
}

/** The state of the tests of a controller since its change, or since the rollback. */
export interface WriteWatch {
    readonly point: RestorePoint;
    readonly isRestored: boolean;
    readonly verdict: Verdict;
    readonly last?: Observation;
    readonly streak?: FailureStreak | undefined;
    /** A test has passed. */
    readonly hasWorked?: boolean;
    /** etcd has accepted a test write. */
    readonly hasEtcdWorked?: boolean;
    /** The API server has responded, and so may have encrypted objects with its new settings. */
    readonly hasServed?: boolean;
    readonly isRollbackTried?: true;
}

/** Consecutive tests that have not passed. Durations are milliseconds. */
export interface FailureStreak {
    readonly since: number;
    /** For how long the latest tests have had the same type and kind. */
    readonly unchangedFor: number;
    /** For how long, in total, a server has been up and failing. */
    readonly failedFor: number;
    /** The exits that the log had when it was first read. They do not count. */
    readonly oldExits?: readonly LoggedExit[] | undefined;
    readonly newExits: readonly LoggedExit[];
}
