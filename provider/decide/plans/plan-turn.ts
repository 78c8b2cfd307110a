/**
 * Plans a turn: one running node's part of a rollout, such as an upgrade, maintenance, changed settings or a switch to
 * another API server (safety.md 36).
 */
import { shortList } from "../../basics/text";
import { addressesOf } from "../../model/addresses";
import type { NodeObject, NodeTaint } from "../../model/cluster";
import { isOlder } from "../../model/k0s-version";
import type { RemainingMaintenance } from "../../model/maintenance";
import { findNodeByName } from "../../model/node-lookup";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../host/names";
import { taintId } from "../host/taints";
import type { Problem } from "../state/cluster-health";
import { hasWorkingKubelet } from "../state/readiness";
import { refuseRestartIfRenamed } from "../state/renamed-host";
import { hasUnverifiedChange, unfinishedWorkOnNode } from "../state/unfinished-turn";
import type { Changes } from "../tasks/changes";
import {
    isDisruptive,
    type MaintenanceSituation,
    planMaintenance,
    PLANNING_MAINTENANCE,
    refuseUnverifiableReboot,
} from "./plan-maintenance";
import type { Rollback } from "./plan-rollback";
import { installedVersion, isHealthyAndIdle, PLANNING_UPGRADE, planUpgrade, type Upgrade } from "./plan-upgrade";
import type { Refusal } from "./refusal";
import { needsNoRepair, type Repair } from "./repair-plan";
import { causesDisruption, interruptsHealthyNode, type ChangeSequence, planChangeSequence } from "./change-sequence";
import { type ApiAccess, strandedWorkers } from "./stranded-workers";
import { failureBlockers, healthBlockers, type RolloutSituation } from "./turn-blockers";

export interface TurnSituation extends RolloutSituation, MaintenanceSituation {
    readonly repair: Repair;
    readonly changes: Changes;
    readonly rollback: Rollback | undefined;
    readonly api: ApiAccess;
    /** This update only repairs the node, and a later one does its maintenance. */
    readonly postponesMaintenance: boolean;
}

export interface TurnPlan {
    readonly upgrade: Upgrade | undefined;
    readonly maintenance: RemainingMaintenance | undefined;
    readonly sequence: ChangeSequence;
    /** The disruption comes from a change to the program, so it may be postponed. A repair is never postponed. */
    readonly isVoluntary: boolean;
    readonly drain: boolean;
    /** An earlier run changed the node, and its health checks have not passed since. */
    readonly resumes: boolean;
    /** The node's unfinished maintenance is postponed, so the node stays cordoned and marked as under maintenance. */
    readonly staysInMaintenance: boolean;
    readonly blockers: readonly Problem[];
    readonly warnings: readonly string[];
}

export function planTurn(situation: TurnSituation): TurnPlan | Refusal {
    const { target, inputs, changes } = situation;
    const upgrade =
        target === undefined
            ? undefined
            : planUpgrade({ ...situation, target, changesSettings: changes.settings !== undefined });
    if (upgrade?.kind === "refuse") return upgrade;
    const maintenance = mayMaintain(situation, upgrade) ? planMaintenance(situation) : undefined;
    const refusal = refuseDisruption(situation, upgrade, maintenance);
    if (refusal !== undefined) return refusal;

    const leavesService = upgrade?.restart === true || isDisruptive(maintenance);
    const dueWork = { ...situation, upgrade, maintenance };
    const sequence = planChangeSequence(dueWork, inputs);
    const isVoluntary = leavesService || interruptsHealthyNode(dueWork, sequence);
    return {
        upgrade,
        maintenance,
        sequence,
        isVoluntary,
        drain: leavesService && findReasonToSkipDrain(situation) === undefined,
        resumes: hasUnverifiedChange(situation),
        staysInMaintenance: maintenance === undefined && unfinishedWorkOnNode(situation).includes("maintenance"),
        blockers: [
            ...(isVoluntary ? failureBlockers(situation) : []),
            ...(leavesService ? healthBlockers(situation) : []),
        ],
        warnings: causesDisruption(sequence, "reboot") ? rebootWarnings(situation) : [],
    };
}

/** True if the plan starts or finishes an upgrade or a maintenance. */
export function hasScheduledWork({ upgrade, maintenance }: TurnPlan): boolean {
    return upgrade !== undefined || maintenance !== undefined;
}

/**
 * True if maintenance may run in this turn. A broken node is normally repaired first. The exception is a node that its
 * last change may have broken, because the maintenance commands may be the fix.
 */
function mayMaintain(situation: TurnSituation, upgrade: Upgrade | undefined): boolean {
    const { postponesMaintenance, host, target } = situation;
    const needsUpgrade = target !== undefined && isOlder(installedVersion(host) ?? target, target);
    const mayFixFailedChange = !needsUpgrade && unfinishedWorkOnNode(situation).length > 0;
    return !postponesMaintenance && (upgrade !== undefined || isHealthyAndIdle(situation) || mayFixFailedChange);
}

/**
 * Refuses a restart on a renamed host, and a reboot that could not be verified. Changed settings are checked later,
 * because only the files on the host show whether they need a restart.
 */
function refuseDisruption(
    situation: TurnSituation,
    upgrade: Upgrade | undefined,
    maintenance: RemainingMaintenance | undefined,
): Refusal | undefined {
    const { host, nodeName, changes, repair, rollback } = situation;
    const renameRefusal = refuseRestartIfRenamed(host, nodeName);
    if (upgrade?.restart === true && renameRefusal !== undefined) return { ...renameRefusal, stage: PLANNING_UPGRADE };
    if (isDisruptive(maintenance)) {
        const refusal = renameRefusal ?? refuseUnverifiableReboot(situation);
        return refusal && { ...refusal, stage: PLANNING_MAINTENANCE };
    }
    return changes.restart || rollback !== undefined || repair.lostServer !== undefined ? renameRefusal : undefined;
}

function findReasonToSkipDrain(situation: TurnSituation): string | undefined {
    const { cluster, nodeName, host, inputs, repair } = situation;
    const node = findNodeByName(cluster.nodes, nodeName);
    if (!inputs.drain.enabled) return "`drain.enabled` is false";
    if (node === undefined || host.status.state !== "answers" || !(needsNoRepair(repair) || hasWorkingKubelet(node)))
        return "its kubelet is down";
    return canMovePods(situation) ? undefined : "no other Node can take its pods";
}

/**
 * True if another Node can take this Node's pods, even one that is temporarily unavailable. Without such a Node, a
 * drain would only cause an outage.
 */
function canMovePods({ cluster: { nodes }, nodeName }: TurnSituation): boolean {
    const currentNode = findNodeByName(nodes, nodeName);
    if (currentNode === undefined) return false;
    const isTolerated = ({ key, effect }: NodeTaint): boolean =>
        effect === "PreferNoSchedule" ||
        key.startsWith("node.kubernetes.io/") ||
        currentNode.taints.some((taint) => taint.key === key);
    // Ignore the cordon and the taint of pulumi-mke's own drain, which are temporary.
    const acceptsPods = ({ unschedulable, annotations, taints }: NodeObject): boolean =>
        (!unschedulable || CORDON_ANNOTATION in annotations) &&
        taints.every((taint) => isTolerated(taint) || taintId(taint) === annotations[EVICT_TAINT_ANNOTATION]);
    return nodes.some((node) => node !== currentNode && acceptsPods(node));
}

function rebootWarnings(situation: TurnSituation): string[] {
    const { inputs, host, cluster, nodeName, peerAddress, api } = situation;
    const isDrained = findNodeByName(cluster.nodes, nodeName)?.annotations[CORDON_ANNOTATION] !== undefined;
    const skipDrainReason = inputs.role === "controller" || isDrained ? undefined : findReasonToSkipDrain(situation);
    const drainWarnings =
        skipDrainReason === undefined
            ? []
            : [
                  `the node is not drained, because ${skipDrainReason}; a reboot stops its pods regardless of disruption budgets`,
              ];
    if (inputs.role === "worker") return drainWarnings;
    if (cluster.members.length === 1) {
        const hasOffHostBackup = !inputs.backup.skip && inputs.backup.directory !== undefined;
        const backupWarning =
            "this host holds the only copy of etcd; set `backup.directory` to download a backup before a reboot";
        return [...drainWarnings, ...(hasOffHostBackup ? [] : [backupWarning])];
    }
    const stranded = strandedWorkers(cluster, addressesOf(host), api, [peerAddress]);
    return [
        ...drainWarnings,
        ...(stranded.length === 0
            ? []
            : [`workers may become NotReady while this controller reboots: ${shortList(stranded)}`]),
    ];
}
