/**
 * The table of how `update` repairs a node. A "rebuild" removes the node from the cluster and joins its host again.
 *
 * The table has two keys, both from MKE 4's "Node scenarios" document. The "scenario" is a number for the state of the
 * host. The "verdict" compares a controller's entry in etcd's member list with its EtcdMember custom resource (CR):
 * - `VerdictClean`: neither the member nor the CR exists.
 * - `VerdictHealthy`: both exist and agree. The member may still be down.
 * - `VerdictLeaveRequested`: the CR asks the member to leave, but the member still exists.
 * - `VerdictLeftCRNotUpdated`: the member has left, but the CR does not report `Joined=False` yet.
 * - `VerdictMemberLeftCRNeedsCleanup`: the member has left, and only the deletion of the CR remains.
 *
 * `INCONSISTENT_ETCD_ROWS` describes the other verdicts.
 */
import { type Classification } from "../../basics/concerns";
import type { RepairAction } from "./repair-actions";
import type { NodeKind } from "../../model/inputs";
import type { Verdict } from "./verdicts";
import type { Scenario } from "./matrix-steps";
import type { Topic } from "../../basics/topics";

export interface RepairRow extends Classification {
    readonly description: string;
    readonly action: Exclude<RepairAction, "adopt" | "finish">;
}

export interface RepairRows {
    readonly worker: RepairRow;
    /** One row per state of the etcd membership (verdict), or a single row if that state does not matter. */
    readonly controller: RepairRow | Readonly<Record<Verdict, RepairRow>>;
}

const rebuild = (description: string): RepairRow => ({ description, action: "rebuild" });
const fail = (description: string, topic: Topic): RepairRow => ({ description, action: "fail", topic });

const NOTHING: RepairRow = { description: "nothing", action: "nothing" };
export const WAIT_READY: RepairRow = { description: "wait until the Node is Ready", action: "wait-ready" };
const RESTART: RepairRow = {
    description: "restart the service, wait until the Node is registered and Ready",
    action: "restart",
};
const START: RepairRow = {
    description: "start the service, wait until it answers; without a service or a controller's database: rebuild",
    action: "start",
};
const FOREIGN_CLUSTER = { ...fail("it belongs to another cluster", "foreign-cluster"), concern: "unfit-host" } as const;
const UNKNOWN_STATE = fail("k0s without a cluster's CA: not known what it is", "unknown-state");

/**
 * etcd's member list and the EtcdMember contradict each other. pulumi-mke refuses to remove such a node, so a rebuild
 * is impossible. OOB means out of band.
 */
const INCONSISTENT_ETCD_ROWS = {
    VerdictHazardCRMissing: fail("a member without an EtcdMember", "member-without-cr"),
    VerdictOOBRemovalStaleCR: fail("removed from etcd by somebody else", "removed-out-of-band"),
    VerdictCorruptedRemoval: fail("a removal that was half done by somebody else", "interrupted-removal"),
    VerdictCRStatusNeverWritten: fail("an EtcdMember without a status", "cr-status-never-written"),
    VerdictCRStatusStale: fail("an EtcdMember that contradicts etcd", "cr-status-stale"),
    VerdictUnknown: fail("members and EtcdMembers that fit no known state", "unknown-state"),
} as const;

/** If another client has asked a live controller to leave etcd, the update fails instead of revoking the request. */
const LEAVE_REQUESTED = {
    ...fail("somebody asked it to leave etcd", "leave-in-progress"),
    concern: "concurrent-change",
} as const;

/** k0s is not installed: any leftover etcd member and EtcdMember are removed, and the host joins as a new member. */
const NOT_INSTALLED_ROWS: RepairRows["controller"] = {
    VerdictClean: rebuild("join again"),
    VerdictHealthy: rebuild("remove the dead member by ID, join again"),
    VerdictLeaveRequested: rebuild("wait until the member has left, join again"),
    VerdictLeftCRNotUpdated: rebuild("wait for Joined=False, delete the EtcdMember, join again"),
    VerdictMemberLeftCRNeedsCleanup: rebuild("delete the EtcdMember, join again"),
    ...INCONSISTENT_ETCD_ROWS,
};

/** k0s is installed but is no longer a member, so it can only rejoin as a new one. */
const FORMER_MEMBER_ROWS = {
    VerdictClean: rebuild("reset it, join again"),
    VerdictLeaveRequested: LEAVE_REQUESTED,
    VerdictLeftCRNotUpdated: rebuild("wait for Joined=False, delete the EtcdMember, reset it, join again"),
    VerdictMemberLeftCRNeedsCleanup: rebuild("delete the EtcdMember, reset it, join again"),
    ...INCONSISTENT_ETCD_ROWS,
} as const;

/**
 * The repairs by scenario. They apply only if the host is still the machine recorded in Pulumi's state. A row may
 * rebuild a node only if the table of joins and removals (matrix.ts) allows both steps. A test verifies that.
 */
export const REPAIRS: Readonly<Record<Scenario, RepairRows>> = {
    // The host is clean, with (0) or without (1) a k0s binary.
    0: { worker: rebuild("join again"), controller: NOT_INSTALLED_ROWS },
    1: { worker: rebuild("join again"), controller: NOT_INSTALLED_ROWS },
    // k0s is healthy. The Node is Ready (2), NotReady (3) or missing (4).
    2: { worker: NOTHING, controller: { ...FORMER_MEMBER_ROWS, VerdictHealthy: NOTHING } },
    3: { worker: WAIT_READY, controller: { ...FORMER_MEMBER_ROWS, VerdictHealthy: WAIT_READY } },
    4: { worker: RESTART, controller: { ...FORMER_MEMBER_ROWS, VerdictHealthy: RESTART } },
    5: { worker: FOREIGN_CLUSTER, controller: FOREIGN_CLUSTER },
    // k0s is installed but unhealthy. The Node exists (6) or is missing (7).
    6: { worker: START, controller: { ...FORMER_MEMBER_ROWS, VerdictHealthy: START } },
    7: { worker: START, controller: { ...FORMER_MEMBER_ROWS, VerdictHealthy: START } },
    8: { worker: FOREIGN_CLUSTER, controller: FOREIGN_CLUSTER },
    9: { worker: UNKNOWN_STATE, controller: UNKNOWN_STATE },
    // k0s is not installed, but this cluster's CA is left on the host.
    10: { worker: rebuild("clean the folders, join again"), controller: NOT_INSTALLED_ROWS },
};

/** A required verdict that is missing counts as VerdictUnknown. */
export function repairRowFor(scenario: Scenario, verdict: Verdict | undefined, kind: NodeKind): RepairRow {
    const rows = REPAIRS[scenario];
    if (kind === "worker") return rows.worker;
    return "description" in rows.controller ? rows.controller : rows.controller[verdict ?? "VerdictUnknown"];
}
