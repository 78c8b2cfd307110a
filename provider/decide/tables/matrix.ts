/**
 * Decides how to add or remove a node, given the state that it is in. The decision has two keys:
 * - The "scenario" (0 to 10) classifies the host's k0s installation and its Node. See each `title` below.
 * - The "verdict", for controllers only, compares etcd's member list with the controller's EtcdMember, a k0s custom
 *   resource ("CR"). Setting `spec.leave` on the CR makes k0s remove the member and then report `Joined=False`.
 *
 * The strings in the rows quote MKE's documentation, including its question marks. matrix-steps.ts defines the actions.
 * The argument of a removal action is the etcd work that remains: for example, `NO_ETCD` is none, and `DELETE_OBJECT`
 * only deletes the CR.
 */
import type { NodeKind } from "../../model/inputs";
import type { Verdict } from "./verdicts";
import {
    type Action,
    ADOPT,
    removeBrokenRegistered,
    removeUnregistered,
    type Cell,
    CLEAN_THEN_JOIN,
    DELETE_OBJECT,
    DEREGISTER,
    FAIL,
    EMPTY_DIRECTORIES,
    removeRunningNode,
    removeWithoutDrain,
    JOIN,
    LEAVE,
    removeLeftoverFiles,
    NO_ETCD,
    type NodeOperation,
    RESET,
    RESET_AND_DELETE_NODE,
    RESTART,
    type Scenario,
    WAIT_JOINED_FALSE,
    WAIT_LEFT,
    WAIT_READY,
} from "./matrix-steps";

export type { Action, AddSteps, Cell, NodeOperation, RemoveSteps, Scenario } from "./matrix-steps";

/** One row of the decision table: MKE's documented wording and the action for an add, then the same for a removal. */
type Row = readonly [addWords: string, add: Action, removeWords: string, remove: Action];

interface ScenarioRows {
    readonly title: string;
    readonly worker: Row;
    /** One row per state of the etcd membership (verdict), or a single row if that state does not matter. */
    readonly controller: Row | Readonly<Record<VerdictGroup, Row>>;
}

/**
 * - `clean`: neither an etcd member nor a CR exists.
 * - `healthy`: the member and its CR exist and agree.
 * - `leaveRequested`: `spec.leave` is set, but etcd still lists the member.
 * - `leftNotUpdated`: the member has left as requested, but its CR still reports `Joined=True`.
 * - `leftNeedsCleanup`: the member has left as requested, and its CR only needs to be deleted.
 * - `fail`: the six inconsistent or unknown states, in which both adding and removing fail in every scenario.
 */
type VerdictGroup = "clean" | "healthy" | "leaveRequested" | "leftNotUpdated" | "leftNeedsCleanup" | "fail";

const GROUP_BY_VERDICT: Readonly<Record<Verdict, VerdictGroup>> = {
    VerdictClean: "clean",
    VerdictHealthy: "healthy",
    VerdictLeaveRequested: "leaveRequested",
    VerdictLeftCRNotUpdated: "leftNotUpdated",
    VerdictMemberLeftCRNeedsCleanup: "leftNeedsCleanup",
    VerdictHazardCRMissing: "fail",
    VerdictOOBRemovalStaleCR: "fail",
    VerdictCorruptedRemoval: "fail",
    VerdictCRStatusNeverWritten: "fail",
    VerdictCRStatusStale: "fail",
    VerdictUnknown: "fail",
};

const REPORT_FAIL = "report, fail";
const BOTH_FAIL: Row = [REPORT_FAIL, FAIL, REPORT_FAIL, FAIL];

/** A row for a state in which adding the node fails, but removing it is possible. */
const removeOnlyRow = (removeText: string, remove: Action): Row => [REPORT_FAIL, FAIL, removeText, remove];

/** The controller rows that scenarios 0 and 1 share. The two scenarios differ only for workers. */
const CLEAN_HOST_ROWS: Readonly<Record<VerdictGroup, Row>> = {
    clean: ["happy path", JOIN, "k0s reset (best effort)", RESET],
    leftNeedsCleanup: [
        "cleanup stale CR, then happy path",
        CLEAN_THEN_JOIN,
        "cleanup stale CR, k0s reset (best effort)",
        removeUnregistered(DELETE_OBJECT),
    ],
    leftNotUpdated: removeOnlyRow(
        "exclude from etcd removal; wait for CR to reach Joined=False (best effort?); remove CR?",
        removeUnregistered(WAIT_JOINED_FALSE),
    ),
    healthy: removeOnlyRow(
        "happy path, skip node drain/cordon, k0s reset best effort, cleanup",
        removeWithoutDrain(LEAVE),
    ),
    leaveRequested: removeOnlyRow(
        "wait until member left etcd, skip node cordon and drain, k0s reset best effort, cleanup",
        removeWithoutDrain(WAIT_LEFT),
    ),
    fail: BOTH_FAIL,
};

/** The controller rows that scenarios 2 and 3 share. */
const LEAVING_NODE_ROWS = {
    leaveRequested: removeOnlyRow(
        "skip etcd removal, wait for member to leave etcd, happy path",
        removeRunningNode(WAIT_LEFT),
    ),
    leftNotUpdated: removeOnlyRow(
        "skip etcd removal, wait for CR to reach Joined=False, remove CR, happy path",
        removeRunningNode(WAIT_JOINED_FALSE),
    ),
    leftNeedsCleanup: removeOnlyRow("skip etcd removal, cleanup CR, happy path", removeRunningNode(DELETE_OBJECT)),
};

/**
 * The decision table for adding and removing nodes, transcribed from the "Node Lifecycle Scenario Matrix" in MKE 4's
 * "Node scenarios" document. A test compares it with the published table.
 */
export const MATRIX: Readonly<Record<Scenario, ScenarioRows>> = {
    0: {
        title: "Clean host with k0s binary installed",
        worker: ["happy path", JOIN, "k0s reset (best effort)", RESET],
        controller: CLEAN_HOST_ROWS,
    },
    1: {
        title: "Clean host",
        worker: ["happy path", JOIN, "report; de-register from MKEConfig only", DEREGISTER],
        controller: CLEAN_HOST_ROWS,
    },
    2: {
        title: "k0s installed, part of this cluster, node ready",
        worker: ["report; register in MKEConfig only", ADOPT, "happy path", removeRunningNode(NO_ETCD)],
        controller: {
            clean: removeOnlyRow("skip etcd removal, happy path", removeRunningNode(NO_ETCD)),
            healthy: ["report; register in MKEConfig only", ADOPT, "happy path", removeRunningNode(LEAVE)],
            ...LEAVING_NODE_ROWS,
            fail: BOTH_FAIL,
        },
    },
    3: {
        title: "k0s installed, part of this cluster, node NOT ready",
        worker: ["exclude from adding, but wait for readiness", WAIT_READY, "happy path", removeRunningNode(NO_ETCD)],
        controller: {
            clean: removeOnlyRow("skip removal from etcd, happy path", removeRunningNode(NO_ETCD)),
            healthy: [
                "exclude from adding, but wait for readiness",
                WAIT_READY,
                "happy path",
                removeRunningNode(LEAVE),
            ],
            ...LEAVING_NODE_ROWS,
            fail: BOTH_FAIL,
        },
    },
    4: {
        title: "k0s installed, part of this cluster, node NOT registered",
        worker: [
            "restart k0sworker service, wait for node readiness",
            RESTART,
            "report, k0s reset (best effort)",
            RESET,
        ],
        controller: {
            clean: removeOnlyRow(
                "skip removal from etcd, happy path (exclude cordon, drain)",
                removeWithoutDrain(NO_ETCD),
            ),
            healthy: [
                "restart k0scontroller service, wait for node readiness",
                RESTART,
                "happy path (exclude cordon, drain)",
                removeWithoutDrain(LEAVE),
            ],
            leaveRequested: removeOnlyRow(
                "skip etcd removal, wait for member to leave etcd, happy path (exclude cordon, drain)",
                removeWithoutDrain(WAIT_LEFT),
            ),
            leftNotUpdated: removeOnlyRow(
                "skip etcd removal, wait for CR to reach Joined=False, remove CR, happy path (exclude cordon, drain)",
                removeWithoutDrain(WAIT_JOINED_FALSE),
            ),
            leftNeedsCleanup: removeOnlyRow(
                "skip etcd removal, cleanup CR, happy path (exclude cordon, drain)",
                removeWithoutDrain(DELETE_OBJECT),
            ),
            fail: BOTH_FAIL,
        },
    },
    5: {
        title: "k0s installed, NOT part of this cluster, but part of another cluster",
        worker: BOTH_FAIL,
        controller: BOTH_FAIL,
    },
    6: {
        title: "k0s installation corrupted, part of this cluster, node registered in cluster",
        worker: removeOnlyRow("k0s reset (best effort) + node removal", RESET_AND_DELETE_NODE),
        controller: {
            clean: removeOnlyRow("skip etcd leave, k0s reset (best effort) + node removal", RESET_AND_DELETE_NODE),
            healthy: removeOnlyRow(
                "leave etcd, wait for leaving, cleanup CR, node cordon and drain, k0s reset best effort",
                removeBrokenRegistered(LEAVE),
            ),
            leaveRequested: removeOnlyRow(
                "wait for etcd member to leave etcd (best effort); if waiting failed, fail — otherwise proceed to node cordon, drain, and k0s reset best effort",
                removeBrokenRegistered(WAIT_LEFT),
            ),
            leftNotUpdated: removeOnlyRow(
                "wait for CR to have Joined=False (best effort); if waiting failed, fail — otherwise skip leaving etcd and proceed to node cordon, drain, and k0s reset best effort",
                removeBrokenRegistered(WAIT_JOINED_FALSE),
            ),
            leftNeedsCleanup: removeOnlyRow(
                "skip etcd leave and waiting, remove CR, proceed to node cordon, drain, and k0s reset best effort",
                removeBrokenRegistered(DELETE_OBJECT),
            ),
            fail: BOTH_FAIL,
        },
    },
    7: {
        title: "k0s installation corrupted, part of this cluster, node NOT registered in cluster",
        worker: removeOnlyRow("k0s reset (best effort)", RESET),
        controller: {
            clean: removeOnlyRow("skip etcd leave, k0s reset (best effort)", RESET),
            healthy: removeOnlyRow(
                "leave etcd, wait for leaving, cleanup CR, skip node cordon and drain, k0s reset best effort",
                removeUnregistered(LEAVE),
            ),
            leaveRequested: removeOnlyRow(
                "wait for etcd member to leave etcd (best effort); if waiting failed, fail — otherwise proceed to k0s reset best effort",
                removeUnregistered(WAIT_LEFT),
            ),
            leftNotUpdated: removeOnlyRow(
                "wait for CR to have Joined=False (best effort); if waiting failed, fail — otherwise skip leaving etcd and proceed to k0s reset best effort",
                removeUnregistered(WAIT_JOINED_FALSE),
            ),
            leftNeedsCleanup: removeOnlyRow(
                "skip etcd leave and waiting, remove CR, proceed to k0s reset best effort",
                removeUnregistered(DELETE_OBJECT),
            ),
            fail: BOTH_FAIL,
        },
    },
    8: {
        title: "k0s installation corrupted, NOT part of this cluster",
        worker: BOTH_FAIL,
        controller: BOTH_FAIL,
    },
    9: {
        title: "k0s installation corrupted, NOT part of ANY cluster",
        worker: BOTH_FAIL,
        controller: BOTH_FAIL,
    },
    10: {
        title: "k0s not installed, part of this cluster",
        worker: ["report, fail (needs manual cleanup)", FAIL, "cleanup folders", EMPTY_DIRECTORIES],
        controller: {
            clean: removeOnlyRow("cleanup folders", EMPTY_DIRECTORIES),
            healthy: removeOnlyRow(
                "leave etcd, wait for leaving, cleanup CR, skip node cordon and drain, cleanup folders",
                removeLeftoverFiles(LEAVE),
            ),
            leaveRequested: removeOnlyRow(
                "wait for etcd member to leave etcd (best effort); if waiting failed, fail — otherwise proceed to cleanup folders",
                removeLeftoverFiles(WAIT_LEFT),
            ),
            leftNotUpdated: removeOnlyRow(
                "wait for CR to have Joined=False (best effort); if waiting failed, fail — otherwise skip leaving etcd and proceed to cleanup folders",
                removeLeftoverFiles(WAIT_JOINED_FALSE),
            ),
            leftNeedsCleanup: removeOnlyRow(
                "skip etcd leave and waiting, remove CR, proceed to folder cleanup",
                removeLeftoverFiles(DELETE_OBJECT),
            ),
            fail: BOTH_FAIL,
        },
    },
};

/** True for controllers in scenarios whose row depends on the verdict; 5, 8 and 9 fail before verdicts are computed. */
export function needsVerdict(scenario: Scenario, kind: NodeKind): boolean {
    return kind === "controller" && !isRow(MATRIX[scenario].controller);
}

/** The matrix cell for one host. A required verdict that is missing counts as VerdictUnknown. */
export function lookUpMatrixCell(
    scenario: Scenario,
    verdict: Verdict | undefined,
    kind: NodeKind,
    operation: NodeOperation,
): Cell {
    const effectiveVerdict = needsVerdict(scenario, kind) ? (verdict ?? "VerdictUnknown") : undefined;
    const [addText, add, removeText, remove] = rowFor(scenario, effectiveVerdict, kind);
    const [documentedText, action] = operation === "add" ? [addText, add] : [removeText, remove];
    return { scenario, verdict: effectiveVerdict, kind, operation, documentedText, action };
}

function rowFor(scenario: Scenario, verdict: Verdict | undefined, kind: NodeKind): Row {
    const rows = MATRIX[scenario];
    if (kind === "worker") return rows.worker;
    if (isRow(rows.controller)) return rows.controller;
    return rows.controller[GROUP_BY_VERDICT[verdict ?? "VerdictUnknown"]];
}

function isRow(rows: Row | Readonly<Record<VerdictGroup, Row>>): rows is Row {
    return Array.isArray(rows);
}
