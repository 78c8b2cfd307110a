/**
 * Disruptive changes are rolled out node by node, and one node's part of such a rollout is its "turn" (safety.md 36). A
 * turn combines all the work that is due on the node: a k0s upgrade, maintenance (the user's commands and a possible
 * reboot), changed settings, or a switch to another API server. This file decides which work is due, whether the Node
 * is drained first, and whether the turn must wait.
 */
import { shortList } from "../../basics/text";
import { addressesOf } from "../../model/addresses";
import type { NodeObject, NodeTaint } from "../../model/cluster";
import { isOlder } from "../../model/versions/k0s-version";
import { haveSameMinor, mayUpgradeUndrained } from "../../model/versions/undrained-upgrade";
import type { RawObject } from "../../model/raw-object";
import type { RemainingMaintenance } from "../../model/rollout/maintenance";
import { findNodeByName } from "../../model/membership/node-lookup";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../host/names";
import { keepsPodsOff, taintId } from "../host/taints";
import type { Problem } from "../health/cluster-health";
import { hasWorkingKubelet } from "../health/readiness";
import { ownershipMarkerOf } from "../identity/identity";
import { refuseRestartIfRenamed } from "../identity/renamed-host";
import { hasUnverifiedChange, unfinishedUpdatesOnNode } from "./unfinished-update";
import type { Changes } from "../tasks/changes";
import {
    isDisruptive,
    type MaintenanceSituation,
    planMaintenance,
    PLANNING_MAINTENANCE,
    refuseUnverifiableReboot,
} from "./plan-maintenance";
import type { Rollback } from "../upgrade/plan-rollback";
import {
    installedVersion,
    isHealthyAndIdle,
    PLANNING_UPGRADE,
    planUpgrade,
    type Upgrade,
    type VersionChange,
} from "../upgrade/plan-upgrade";
import type { Refusal } from "../plans/refusal";
import { isNodeWorking, type Repair } from "../repair/repair-plan";
import { causesDisruption, interruptsHealthyNode, type ChangeSequence, planChangeSequence } from "./change-sequence";
import { type ApiAccess, findStrandedWorkers } from "../api-access/stranded-workers";
import { failureBlockers, healthBlockers, type RolloutSituation } from "./rollout-blockers";

/** What a turn is planned from: the resource's inputs, and the observed state of the host and the cluster. */
export interface TurnSituation extends RolloutSituation, MaintenanceSituation {
    /** The node's drift, and the action that corrects it. */
    readonly repair: Repair;
    /** The configuration changes that this update must apply. */
    readonly changes: Changes;
    /** Set if the program has reverted an unfinished upgrade. */
    readonly rollback: Rollback | undefined;
    /** How workers reach the API server: through a load balancer, or directly through one controller. */
    readonly api: ApiAccess;
    /** True if this update only repairs the node, and leaves the maintenance to a later update. */
    readonly postponesMaintenance: boolean;
    /** The program's `drain`, without defaults. */
    readonly declaredDrain?: RawObject | undefined;
}

/** The way back to the previous binary, for an undrained node that fails its upgrade. */
export interface Fallback extends VersionChange {
    /** Another Node can take the pods, so a node that starts too slowly to keep them can be drained instead. */
    readonly canDrain: boolean;
}

export interface TurnPlan {
    readonly upgrade: Upgrade | undefined;
    readonly maintenance: RemainingMaintenance | undefined;
    /** The changes to apply to the node, in order. */
    readonly sequence: ChangeSequence;
    /** True if a change to the Pulumi program causes the disruption. Unlike a repair, such a turn can wait. */
    readonly isVoluntary: boolean;
    readonly drain: boolean;
    /** The drain is skipped after all if containerd keeps its minor version, which only the staged binary shows. */
    readonly maySkipDrain?: boolean;
    readonly fallback?: Fallback | undefined;
    /** True if an earlier run changed the node, and the node has not passed its health checks since. */
    readonly isResumed: boolean;
    /** The node's unfinished maintenance is postponed, so the node stays cordoned and marked as under maintenance. */
    readonly staysInMaintenance: boolean;
    /** Why the turn cannot start yet, such as another node's failed update or an unhealthy cluster. */
    readonly blockers: readonly Problem[];
    readonly warnings: readonly string[];
}

export function planTurn(situation: TurnSituation): TurnPlan | Refusal {
    // `target` is the k0s version that the node should run. It is undefined if this update keeps the version.
    const { target, inputs } = situation;
    const upgrade = target === undefined ? undefined : planUpgrade({ ...situation, target });
    if (upgrade?.kind === "refuse") return upgrade;
    const maintenance = mayMaintain(situation, upgrade) ? planMaintenance(situation) : undefined;
    const refusal = refuseDisruption(situation, upgrade, maintenance);
    if (refusal !== undefined) return refusal;

    // Only an upgrade or a maintenance takes the node out of service, which calls for a drain and a healthy cluster.
    const goesOutOfService = upgrade?.restart === true || isDisruptive(maintenance);
    const dueWork = { ...situation, upgrade, maintenance };
    const sequence = planChangeSequence(dueWork, inputs);
    const isVoluntary = goesOutOfService || interruptsHealthyNode(dueWork, sequence);
    const drain = goesOutOfService && findReasonToSkipDrain(situation) === undefined;
    const onlyUpgrades = upgrade !== undefined && !isDisruptive(maintenance);
    return {
        upgrade,
        maintenance,
        sequence,
        isVoluntary,
        drain,
        maySkipDrain: drain && onlyUpgrades && mayUpgradeUndrained(upgrade, inputs, situation.declaredDrain),
        fallback: onlyUpgrades ? planFallback(situation, upgrade) : undefined,
        isResumed: hasUnverifiedChange(situation),
        staysInMaintenance: maintenance === undefined && unfinishedUpdatesOnNode(situation).includes("maintenance"),
        blockers: [
            ...(isVoluntary ? failureBlockers(situation) : []),
            ...(goesOutOfService ? healthBlockers(situation) : []),
        ],
        warnings: causesDisruption(sequence, "reboot")
            ? [...undrainedRebootWarnings(situation), ...controllerRebootWarnings(situation)]
            : [],
    };
}

/** True if the plan starts or finishes an upgrade or a maintenance. */
export function hasUpgradeOrMaintenance({ upgrade, maintenance }: TurnPlan): boolean {
    return upgrade !== undefined || maintenance !== undefined;
}

/**
 * True if maintenance may run in this turn. Maintenance normally runs on a healthy node or together with an upgrade. It
 * may also run on a broken node whose previous turn is unfinished. For example, a maintenance command broke w1, and the
 * user has since corrected the command. Running the corrected command may be the only way to repair w1.
 */
function mayMaintain(situation: TurnSituation, upgrade: Upgrade | undefined): boolean {
    const { postponesMaintenance, host, target } = situation;
    const needsUpgrade = target !== undefined && isOlder(installedVersion(host) ?? target, target);
    const mayFixFailedChange = !needsUpgrade && unfinishedUpdatesOnNode(situation).length > 0;
    // "Idle" means that the host has no record of an unfinished operation.
    return !postponesMaintenance && (upgrade !== undefined || isHealthyAndIdle(situation) || mayFixFailedChange);
}

/**
 * Refuses two kinds of disruption:
 * - A restart of k0s after the host name has changed, because the kubelet would lose access to the cluster.
 * - A reboot of a host that reports no boot ID, because nothing would show that the reboot has happened.
 *
 * Changed settings are not checked here, because only the files on the host show whether they require a restart.
 */
function refuseDisruption(
    situation: TurnSituation,
    upgrade: Upgrade | undefined,
    maintenance: RemainingMaintenance | undefined,
): Refusal | undefined {
    const { host, nodeName, changes, repair, rollback } = situation;
    const renameRefusal = refuseRestartIfRenamed(host, nodeName);
    if (upgrade?.restart === true && renameRefusal !== undefined) return { ...renameRefusal, ...PLANNING_UPGRADE };
    if (isDisruptive(maintenance)) {
        const refusal = renameRefusal ?? refuseUnverifiableReboot(situation);
        return refusal && { ...refusal, ...PLANNING_MAINTENANCE };
    }
    // `staleApiServer` is set if the kubelet must switch to another API server, which also restarts k0s.
    const restartsK0s = changes.restart || rollback !== undefined || repair.staleApiServer !== undefined;
    return restartsK0s ? renameRefusal : undefined;
}

/** Only a patch release is certain to leave the node's data readable for the previous binary. */
function planFallback(situation: TurnSituation, { from, to, binary }: Upgrade): Fallback | undefined {
    const record = ownershipMarkerOf(situation.host)?.operation;
    const previous = record?.kind === "upgrade" ? record.origin?.version : from;
    if (previous === undefined || previous === to || !haveSameMinor(previous, to) || !mayHavePods(situation))
        return undefined;
    return { from: to, to: previous, binary, canDrain: canMovePods(situation) };
}

/** False for the role "controller", which runs no kubelet, and for a Node that an earlier run has drained. */
function mayHavePods({ inputs, cluster, nodeName }: TurnSituation): boolean {
    const isDrained = findNodeByName(cluster.nodes, nodeName)?.annotations[CORDON_ANNOTATION] !== undefined;
    return inputs.role !== "controller" && !isDrained;
}

function findReasonToSkipDrain(situation: TurnSituation): string | undefined {
    const { cluster, nodeName, host, inputs, repair } = situation;
    const node = findNodeByName(cluster.nodes, nodeName);
    if (!inputs.drain.enabled) return "`drain.enabled` is false";
    const isK0sResponding = host.status.state === "responding";
    const isKubeletUp = node !== undefined && isK0sResponding && (isNodeWorking(repair) || hasWorkingKubelet(node));
    if (!isKubeletUp) return "its kubelet is down";
    return canMovePods(situation) ? undefined : "no other Node can take its pods";
}

/**
 * True if another Node can take this Node's pods. The other Node may be temporarily unavailable. Without such a Node, a
 * drain would only cause an outage.
 */
function canMovePods({ cluster: { nodes }, nodeName }: TurnSituation): boolean {
    const currentNode = findNodeByName(nodes, nodeName);
    if (currentNode === undefined) return false;
    // The pods presumably tolerate the taints of their current Node.
    const isTolerated = (taint: NodeTaint): boolean =>
        !keepsPodsOff(taint) || currentNode.taints.some(({ key }) => key === taint.key);
    // Ignore the cordon and the taint of pulumi-mke's own drain, which are temporary.
    const acceptsPods = ({ unschedulable, annotations, taints }: NodeObject): boolean =>
        (!unschedulable || CORDON_ANNOTATION in annotations) &&
        taints.every((taint) => isTolerated(taint) || taintId(taint) === annotations[EVICT_TAINT_ANNOTATION]);
    return nodes.some((node) => node !== currentNode && acceptsPods(node));
}

function undrainedRebootWarnings(situation: TurnSituation): string[] {
    if (!mayHavePods(situation)) return [];
    const reason = findReasonToSkipDrain(situation);
    if (reason === undefined) return [];
    return [`the node is not drained, because ${reason}; a reboot stops its pods regardless of disruption budgets`];
}

function controllerRebootWarnings({ inputs, host, cluster, peerAddress, api }: TurnSituation): string[] {
    if (inputs.role === "worker") return [];
    if (cluster.members.length === 1) {
        const hasOffHostBackup = !inputs.backup.skip && inputs.backup.directory !== undefined;
        if (hasOffHostBackup) return [];
        return ["this host holds the only copy of etcd; set `backup.directory` to download a backup before a reboot"];
    }
    // The workers that depend on this controller to reach the API.
    const stranded = findStrandedWorkers(cluster, addressesOf(host), api, [peerAddress]).map(({ reason }) => reason);
    if (stranded.length === 0) return [];
    return [`workers may become NotReady while this controller reboots: ${shortList(stranded)}`];
}
