/**
 * Plans a turn: one running node's part of a rollout, such as an upgrade, maintenance, changed settings or a switch to
 * another API server (safety.md 36).
 */
import { shortList } from "../../basics/text";
import { addressesOf } from "../../model/addresses";
import type { NodeObject, NodeTaint } from "../../model/cluster";
import { isOlder } from "../../model/k0s-version";
import type { Maintenance } from "../../model/maintenance";
import { nodeNamed } from "../../model/named";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../host/names";
import { identityOf } from "../host/taints";
import type { Problem } from "../state/cluster-health";
import { hasWorkingKubelet } from "../state/readiness";
import { refuseRenamingRestart } from "../state/renamed";
import { hasUnverifiedChange, ownUnfinishedWork } from "../state/unfinished-turn";
import type { Changes } from "../tasks/changes";
import {
    isDisruptive,
    type MaintenanceSituation,
    planMaintenance,
    PLANNING_MAINTENANCE,
    refuseUnprovableReboot,
} from "./plan-maintenance";
import type { Rollback } from "./plan-rollback";
import { installedVersion, isSettled, PLANNING_UPGRADE, planUpgrade, type Upgrade } from "./plan-upgrade";
import type { Refusal } from "./refusal";
import { needsNoRepair, type Repair } from "./repair-plan";
import { disrupts, interruptsHealthyNode, type Sequence, sequenceOf } from "./sequence";
import { type ApiAccess, strandedWorkers } from "./stranded";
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
    readonly maintenance: Maintenance | undefined;
    readonly sequence: Sequence;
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
    const due = { ...situation, upgrade, maintenance };
    const sequence = sequenceOf(due, inputs);
    const isVoluntary = leavesService || interruptsHealthyNode(due, sequence);
    return {
        upgrade,
        maintenance,
        sequence,
        isVoluntary,
        drain: leavesService && whyNotDrained(situation) === undefined,
        resumes: hasUnverifiedChange(situation),
        staysInMaintenance: maintenance === undefined && ownUnfinishedWork(situation).includes("maintenance"),
        blockers: [
            ...(isVoluntary ? failureBlockers(situation) : []),
            ...(leavesService ? healthBlockers(situation) : []),
        ],
        warnings: disrupts(sequence, "reboot") ? rebootWarnings(situation) : [],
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
    const isBehind = target !== undefined && isOlder(installedVersion(host) ?? target, target);
    const mayFix = !isBehind && ownUnfinishedWork(situation).length > 0;
    return !postponesMaintenance && (upgrade !== undefined || isSettled(situation) || mayFix);
}

/**
 * Refuses a restart on a renamed host, and a reboot that could not be verified. Changed settings are checked later,
 * because only the files on the host show whether they need a restart.
 */
function refuseDisruption(
    situation: TurnSituation,
    upgrade: Upgrade | undefined,
    maintenance: Maintenance | undefined,
): Refusal | undefined {
    const { host, nodeName, changes, repair, rollback } = situation;
    const renamed = refuseRenamingRestart(host, nodeName);
    if (upgrade?.restart === true && renamed !== undefined) return { ...renamed, stage: PLANNING_UPGRADE };
    if (isDisruptive(maintenance)) {
        const refusal = renamed ?? refuseUnprovableReboot(situation);
        return refusal && { ...refusal, stage: PLANNING_MAINTENANCE };
    }
    return changes.restart || rollback !== undefined || repair.lostServer !== undefined ? renamed : undefined;
}

function whyNotDrained(situation: TurnSituation): string | undefined {
    const { cluster, nodeName, host, inputs, repair } = situation;
    const node = nodeNamed(cluster.nodes, nodeName);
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
    const own = nodeNamed(nodes, nodeName);
    if (own === undefined) return false;
    const isTolerated = ({ key, effect }: NodeTaint): boolean =>
        effect === "PreferNoSchedule" ||
        key.startsWith("node.kubernetes.io/") ||
        own.taints.some((taint) => taint.key === key);
    const takesPods = ({ unschedulable, annotations, taints }: NodeObject): boolean =>
        (!unschedulable || CORDON_ANNOTATION in annotations) &&
        taints.every((taint) => isTolerated(taint) || identityOf(taint) === annotations[EVICT_TAINT_ANNOTATION]);
    return nodes.some((node) => node !== own && takesPods(node));
}

function rebootWarnings(situation: TurnSituation): string[] {
    const { inputs, host, cluster, nodeName, peerAddress, api } = situation;
    const isDrained = nodeNamed(cluster.nodes, nodeName)?.annotations[CORDON_ANNOTATION] !== undefined;
    const why = inputs.role === "controller" || isDrained ? undefined : whyNotDrained(situation);
    const undrained =
        why === undefined
            ? []
            : [`the node is not drained, because ${why}; a reboot stops its pods regardless of disruption budgets`];
    if (inputs.role === "worker") return undrained;
    if (cluster.members.length === 1) {
        const isKeptElsewhere = !inputs.backup.skip && inputs.backup.directory !== undefined;
        const onlyCopy =
            "this host holds the only copy of etcd; set `backup.directory` to download a backup before a reboot";
        return [...undrained, ...(isKeptElsewhere ? [] : [onlyCopy])];
    }
    const stranded = strandedWorkers(cluster, addressesOf(host), api, [peerAddress]);
    return [
        ...undrained,
        ...(stranded.length === 0
            ? []
            : [`workers may become NotReady while this controller reboots: ${shortList(stranded)}`]),
    ];
}
