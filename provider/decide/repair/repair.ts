/**
 * Finds out how an existing node has drifted from a healthy node, and selects the action that repairs the drift. For
 * example, if someone has stopped k0s on w1, the drift is "k0sworker is not running" and the action is `start`.
 *
 * The action comes from a decision table (tables/repair-table.ts), which is indexed by two classifications:
 * - The "scenario" is the state of the host, numbered 0 to 10 as in node-matrix.md.
 * - The "verdict" is the state of a controller's etcd membership.
 *
 * The actions are:
 * - `nothing`: the node has no drift.
 * - `adopt`: rewrite the node's metadata, such as its labels and annotations.
 * - `wait-ready`: wait for the Node to become Ready by itself.
 * - `start`, `restart`: start or restart the k0s service.
 * - `finish`: complete an interrupted join.
 * - `rebuild`: remove the node from the cluster, and join it again.
 * - `fail`: the user must repair the node. `topic` names the runbook section that explains how.
 */
import { type Classification, classify } from "../../basics/concerns";
import { shortList } from "../../basics/text";
import { findMemberByAddress, haveCommonAddress, serverOfUrl } from "../../model/addresses";
import { tryParseMemberId } from "../../model/cluster";
import { type Drift, type FixedDriftKind, driftOf, otherDrift } from "../../model/drift";
import { type HostFacts, type OperationRecord, RECONFIGURE } from "../../model/host";
import { nodeKindOf, type NodeKind } from "../../model/inputs";
import { findUnappliedSettings, unappliedInputDrift } from "../host/applied-inputs";
import { findDriftedFiles } from "../host/file-drift";
import { findDriftedFlags, hasEnvironmentDrift } from "../host/flag-drift";
import { podNetworkDrift } from "../host/pod-network";
import { processDrift } from "../host/processes";
import { ghostDrift } from "../inventory/ghosts";
import { explainRetiredServer, listSettingsToLoad, listUnloadedSettings, selectOwnSettings } from "../settings/workers";
import type { VerdictReport } from "../etcd/etcd-verdict";
import { isOtherMachine, ownershipMarkerOf } from "../identity/identity";
import { refuseMovedController } from "../etcd/moved-controller";
import { planNewMachineId, planReplacedMachineRepair } from "./replaced-machine";
import { awaitsNetwork, describeNotReady } from "../health/readiness";
import { failRepairIfRenamed } from "../identity/renamed-host";
import { runsWorker } from "../identity/role";
import {
    isNodeDownScenario,
    isInstalledInThisCluster,
    isForeignClusterScenario,
    isActiveOrActivating,
    findNodeOfHost,
    classifyHostScenario,
    k0sUnitOf,
} from "../identity/scenario";
import { hasUnverifiedChange, unfinishedUpdatesOnNode } from "../rollout/unfinished-update";
import { needsVerdict, type Scenario } from "../tables/matrix";
import { isRepairKind, type RepairAction } from "../tables/repair-actions";
import { type RepairRow, repairRowFor, WAIT_READY } from "../tables/repair-table";
import { interruptedMembershipChange, refuseWrongHost, verdictOf } from "../plans/plan-common";
import { planMetadataRepair } from "./repair-metadata";
import { withStartRepair } from "./repair-next-start";
import {
    etcdDrift,
    repairFromRefusal,
    mergeRepairs,
    reportOnly,
    type Repair,
    type RepairSituation,
    type StaleApiServer,
    NO_REPAIR,
} from "./repair-plan";
import { usesRemovedController } from "../api-access/stranded-workers";
import { unappliedVersionDrift } from "../upgrade/unapplied-version";
import { isBrieflyNotReady } from "../dead-nodes/liveness";

export type { Repair, RepairSituation } from "./repair-plan";

/** Returns one repair that covers the k0s service, a worker's API server, k0s's settings and the node's metadata. */
export function planNodeRepair(situation: RepairSituation): Repair {
    const { host, state, role, cluster, nodeName } = situation;
    if (isOtherMachine(host, state)) return planReplacedMachineRepair(situation, planNodeRepair);
    const hostRefusal = refuseWrongHost(situation) ?? refuseMovedController(host, cluster);
    if (hostRefusal !== undefined) return repairFromRefusal(hostRefusal);
    const scenario = classifyHostScenario(host, cluster, nodeName);
    if (scenario.kind === "refuse") return repairFromRefusal(scenario);
    const verdict = needsVerdict(scenario.scenario, nodeKindOf(role)) ? verdictOf(situation) : undefined;
    const baseRepair = selectRepairFromTable(situation, scenario.scenario, verdict);
    const renameFailure = failRepairIfRenamed(situation, scenario.scenario, baseRepair);
    if (renameFailure !== undefined) return renameFailure;
    const shouldRecheck = scenario.isTransientState || verdict?.isTransientState === true;
    const repairWithRedirect = withApiServerRedirect(situation, scenario.scenario, { ...baseRepair, shouldRecheck });
    const settingsRepair = mergeRepairs(
        planSettingsRepair(situation, scenario.scenario),
        planValueRepair(situation, scenario.scenario),
    );
    const { requested, hasPartialInputs } = situation;
    const clusterReport = reportOnly([
        ...ghostDrift(situation.ghosts ?? [], cluster, situation.owner),
        ...(requested && !hasPartialInputs ? unappliedVersionDrift(requested, host, cluster) : []),
    ]);
    const repair = mergeRepairs(
        mergeRepairs(mergeRepairs(repairWithRedirect, settingsRepair), planPendingSettings(situation)),
        mergeRepairs(
            mergeRepairs(planMetadataRepair(situation, scenario.scenario), planNewMachineId(situation)),
            clusterReport,
        ),
    );
    return isInstalledInThisCluster(scenario.scenario) ? withStartRepair(repair, situation) : repair;
}

function selectRepairFromTable(
    situation: RepairSituation,
    scenario: Scenario,
    verdict: VerdictReport | undefined,
): Pick<Repair, "drift" | "action" | "uncordon" | keyof Classification> {
    const kind = nodeKindOf(situation.role);
    const { owner, host } = situation;
    const record = interruptedMembershipChange({ ...situation, inputs: { owner, host: host.address } });
    const tableRow = repairRowFor(scenario, verdict?.verdict, kind);
    const node = findNodeOfHost(host, situation.cluster, situation.nodeName);
    const networkDrift = isInstalledInThisCluster(scenario) ? podNetworkDrift(host.podNetwork, node) : [];
    const drift = [...hostDrift(situation, scenario), ...etcdDrift(verdict?.verdict), ...networkDrift].map(otherDrift);
    // The host's pod network may no longer match the Node's pod CIDR. The table does not cover that drift, but the
    // `wait-ready` action repairs it.
    const row = networkDrift.length > 0 && tableRow.action === "nothing" ? WAIT_READY : tableRow;
    if (record !== undefined && !isForeignClusterScenario(scenario)) {
        const interruptionDrift = otherDrift(`an earlier operation on this node (${record.kind}) was interrupted`);
        return {
            drift: [...drift, interruptionDrift],
            uncordon: false,
            action: actionAfterInterruption(situation, row, record, { drift, verdict }),
        };
    }
    const action = drift.length === 0 ? "nothing" : resolveRepairAction(situation, row, verdict, kind);
    return {
        drift,
        action,
        uncordon: false,
        ...(action === "fail" ? { topic: "broken-installation", ...classify(row) } : {}),
    };
}

/**
 * Finds drift in k0s's flags, environment, files and processes. Also reports an interrupted
 * settings change, upgrade or maintenance. The action is only `adopt`, because other steps of the update do that work.
 */
function planSettingsRepair(situation: RepairSituation, scenario: Scenario): Repair {
    if (!isInstalledInThisCluster(scenario)) return NO_REPAIR;
    const { host, role, installFlags, environment, files } = situation;
    // The marker records the settings that the provider has applied. `marker.operation` is set while an operation is
    // unfinished.
    const marker = ownershipMarkerOf(host);
    const driftedFlags = findDriftedFlags(marker, host.units[nodeKindOf(role)]?.args, installFlags);
    const isEnvironmentDrifted =
        marker?.operation === undefined && hasEnvironmentDrift(marker, host.environment, environment);
    const serviceDifferences: Drift[] = [
        ...driftedFlags.map((name): Drift => ({ kind: "flag", subject: name })),
        ...(isEnvironmentDrifted ? [{ kind: "environment" } as const] : []),
    ];
    const differences = [
        ...(situation.keepsRunning === true ? [] : serviceDifferences),
        ...findDriftedFiles(marker, host.files, files)
            .filter((path) => situation.values?.keptFiles.includes(path) !== true)
            .map((path): Drift => ({ kind: "file", subject: path })),
    ];
    const isSettled = marker?.operation === undefined && marker?.token === situation.state.token;
    const unapplied = isSettled ? findUnappliedSettings(host, situation).map(unappliedInputDrift) : [];
    const processes = processDrift(host);
    const drift = [...unfinishedUpdateDrift(situation, marker?.operation), ...differences, ...unapplied, ...processes];
    // A process may have only just started.
    if (drift.length === 0) return NO_REPAIR;
    return { ...NO_REPAIR, drift, action: "adopt", shouldRecheck: processes.length > 0 };
}

function planValueRepair({ values }: RepairSituation, scenario: Scenario): Repair {
    if (values === undefined || !isInstalledInThisCluster(scenario)) return NO_REPAIR;
    const drift = values.restored;
    return { ...reportOnly(values.reported), drift, action: drift.length === 0 ? "nothing" : "adopt", values };
}

/** Finds the controllers' settings that this node has yet to load. */
function planPendingSettings(situation: RepairSituation): Repair {
    const { host, cluster, nodeName } = situation;
    const [node, flags] = [findNodeOfHost(host, cluster, nodeName), k0sUnitOf(host)?.args ?? []];
    const names = listSettingsToLoad(node, situation, flags);
    if (names.length === 0 || situation.keepsRunning === true) {
        const unloaded = selectOwnSettings(listUnloadedSettings(node), situation, flags);
        return reportOnly(unloaded.length === 0 ? [] : [{ kind: "settings-unloaded", subject: shortList(unloaded) }]);
    }
    const drift: Drift[] = [{ kind: "settings-to-load", subject: shortList(names) }];
    return { ...NO_REPAIR, drift, action: "adopt", loadsSettings: true };
}

/** Names the interrupted updates. If there are none, reports a change that has not passed its health checks yet. */
function unfinishedUpdateDrift(situation: RepairSituation, operation: OperationRecord | undefined): Drift[] {
    const kinds: FixedDriftKind[] = [];
    if (operation?.kind === RECONFIGURE)
        kinds.push(operation.isRolledBack ? "settings-rolled-back" : "settings-interrupted");
    if (operation?.kind === "upgrade") kinds.push("upgrade-interrupted");
    if (unfinishedUpdatesOnNode(situation).includes("maintenance")) kinds.push("maintenance-interrupted");
    if (kinds.length === 0 && hasUnverifiedChange(situation)) kinds.push("change-unverified");
    return kinds.map(driftOf);
}

/**
 * Selects the action for a node whose join ("add"), removal or rebuild was interrupted. The program still declares the
 * node, so the node must end up in the cluster:
 * - An interrupted join is completed.
 * - If a removal got so far that the table has no repair, the removal is completed and the node joins again.
 * - Any other removal is not continued, and the node gets the usual repair for its current state.
 */
function actionAfterInterruption(
    situation: RepairSituation,
    row: RepairRow,
    { kind }: OperationRecord,
    { drift, verdict }: { readonly drift: readonly Drift[]; readonly verdict: VerdictReport | undefined },
): RepairAction {
    if (kind === "add") return "finish";
    if (row.action === "fail") return "rebuild";
    if (drift.length === 0) return "adopt";
    return resolveRepairAction(situation, row, verdict, nodeKindOf(situation.role));
}

/** Returns the table's action, but replaces `start` if starting k0s would be unsafe or useless. */
function resolveRepairAction(
    situation: RepairSituation,
    row: RepairRow,
    verdict: VerdictReport | undefined,
    kind: NodeKind,
): RepairAction {
    if (row.action !== "start") return row.action;
    const { host, state } = situation;
    const unit = k0sUnitOf(host);
    // A controller without its database would start a new cluster with the same CA.
    if (unit === undefined || (kind === "controller" && !host.data.etcdDatabase)) return "rebuild";
    // If etcd lists a different member at this address than the Pulumi state records, starting k0s would not bring the
    // recorded member back.
    const isDifferentMember =
        state.memberId !== undefined &&
        verdict?.member !== undefined &&
        verdict.member.id !== tryParseMemberId(state.memberId);
    if (isDifferentMember) return "fail";
    return isActiveOrActivating(unit) ? "wait-ready" : "start";
}

function hostDrift(situation: RepairSituation, scenario: Scenario): string[] {
    const { host, nodeName } = situation;
    switch (scenario) {
        // Only the k0s binary is present.
        case 0:
            return ["k0s is not installed as a service"];
        case 1:
            return ["k0s is not installed"];
        // The node is healthy.
        case 2:
            return [];
        // k0s runs, but the Node is NotReady.
        case 3:
            return notReadyDrift(situation);
        case 4:
            return [`Node ${nodeName} is not registered`];
        case 5:
        case 8:
            return ["the host belongs to another cluster"];
        // k0s is installed, but does not respond. The Node exists in scenario 6, and is missing in scenario 7.
        case 6:
        case 7:
            return [
                serviceDrift(host),
                ...(scenario === 7 && expectsNode(host) ? [`Node ${nodeName} is not registered`] : []),
            ];
        case 9:
            return ["k0s is present on the host, but no cluster CA was found"];
        case 10:
            return ["k0s is not installed, but files of this cluster are left"];
    }
}

/** A controller without a kubelet has no Node. */
function expectsNode({ units }: HostFacts): boolean {
    return units.controller === undefined || runsWorker(units.controller);
}

function serviceDrift(host: HostFacts): string {
    const unit = k0sUnitOf(host);
    if (unit === undefined) return "the k0s service is gone";
    const name = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return isActiveOrActivating(unit) ? `k0s does not respond, although ${name} is started` : `${name} is not running`;
}

function notReadyDrift({ host, cluster, nodeName, waitFor }: RepairSituation): string[] {
    const node = findNodeOfHost(host, cluster, nodeName);
    if (node === undefined || isBrieflyNotReady(node, cluster)) return [];
    // With the input `waitFor: "registered"`, the user accepts a Node that is NotReady for lack of a CNI plugin.
    return waitFor === "registered" && awaitsNetwork(node) ? [] : [describeNotReady(node)];
}

/**
 * Extends a worker's repair so that the kubelet is pointed at another API server. Suppose that the kubelet of w1
 * connects to controller c1. The kubelet must be redirected in two cases:
 * - w1 is down, and c1 is unhealthy or gone. Neither waiting nor restarting w1 would help.
 * - This run will remove c1 (safety.md 20). If w1 still works, the repair is marked `isPreventive`.
 *
 * In both cases, `staleApiServer` in the result is the address of c1. A kubelet is also redirected if the controllers'
 * settings have replaced its address.
 */
function withApiServerRedirect(situation: RepairSituation, scenario: Scenario, repair: Repair): Repair {
    const { role, host } = situation;
    const { apiServer = "" } = host;
    const server = serverOfUrl(apiServer);
    const action = repair.action === "nothing" ? "wait-ready" : repair.action;
    if (role !== "worker" || !isRepairKind(action) || server === undefined) return repair;

    let reason = explainRetiredServer(situation, server, isNodeDownScenario(scenario));
    const staleApiServer: StaleApiServer = reason === undefined ? server : { ...server, isRetired: true };
    if (isCutOffFromApi(situation, scenario, server.host)) reason ??= "is not a healthy controller";
    if (needsRedirectBeforeRemoval(situation, server.host)) reason ??= "this run removes";
    if (reason === undefined) return repair;
    const drift: Drift[] = [{ kind: "stale-api-server", subject: apiServer, reason }, ...repair.drift];
    return { ...repair, action, staleApiServer, drift, ...(!isNodeDownScenario(scenario) && { isPreventive: true }) };
}

/** True if the worker is down, and the controller at `apiServerHost` is unhealthy or has been removed. */
function isCutOffFromApi(situation: RepairSituation, scenario: Scenario, apiServerHost: string): boolean {
    const { host, cluster, apiAccess } = situation;
    const isUnhealthy = findMemberByAddress(cluster.members, apiServerHost)?.health === "unhealthy";
    const unit = k0sUnitOf(host);
    // `apiAccess` is "controllers" if workers connect to a controller directly, and "node-local" if they use k0s's load
    // balancer on their own host. That balancer starts only after k0s has reached a controller. After a restore from a
    // backup, all controllers that the worker knows may be gone, so the balancer never starts. A worker that is down
    // although its k0s service is started is therefore checked as if it connected directly.
    const mayBalancerBeStuck = apiAccess === "node-local" && unit !== undefined && isActiveOrActivating(unit);
    const effectiveAccess = mayBalancerBeStuck ? "controllers" : apiAccess;
    if (!isNodeDownScenario(scenario)) return false;
    return isUnhealthy || usesRemovedController({ ...situation, apiAccess: effectiveAccess });
}

/** True if this run removes the controller at `apiServerHost`, and the kubelet can be pointed at one that stays. */
function needsRedirectBeforeRemoval(situation: RepairSituation, apiServerHost: string): boolean {
    const { cluster, apiAccess, departingAddresses = [] } = situation;
    // The "helper" is the controller through which the provider accesses the cluster. The kubelet would be pointed at
    // the helper, which is useless if this run removes the helper too.
    const canRedirectToHelper =
        apiAccess === "controllers" && !haveCommonAddress(cluster.helperController.addresses, departingAddresses);
    return canRedirectToHelper && haveCommonAddress([apiServerHost], departingAddresses);
}
