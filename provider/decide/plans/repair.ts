import { findMemberByAddress, normalizeAddress, haveCommonAddress } from "../../model/addresses";
import { tryParseMemberId } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { nodeKindOf, type NodeKind } from "../../model/inputs";
import { INTERRUPTED_MAINTENANCE } from "../../model/maintenance";
import { INTERRUPTED_SETTINGS, UNVERIFIED_CHANGE } from "../../model/rollout-turn";
import { INTERRUPTED_UPGRADE } from "../../model/upgrade";
import { findDriftedFiles } from "../host/file-drift";
import { findDriftedFlags, hasEnvironmentDrift } from "../host/flag-drift";
import { podNetworkDrift } from "../host/pod-network";
import { isBrieflyNotReady } from "../state/cluster-health";
import type { VerdictReport } from "../state/etcd-verdict";
import { isOtherMachine, markerOf } from "../state/identity";
import { refuseMovedController } from "../state/moved-controller";
import { planReplacedMachineRepair } from "../state/replaced-machine";
import { awaitsNetwork, describeNotReady } from "../state/readiness";
import { failRepairIfRenamed } from "../state/renamed-host";
import { runsWorker } from "../state/role";
import {
    isNodeDownScenario,
    isInstalledInThisCluster,
    isForeignClusterScenario,
    isActiveOrActivating,
    findNodeOfHost,
    classifyHostScenario,
    k0sUnitOf,
} from "../state/scenario";
import { hasUnverifiedChange, unfinishedWorkOnNode } from "../state/unfinished-turn";
import { needsVerdict, type Scenario } from "../tables/matrix";
import { isRepairKind, type RepairAction } from "../tables/repair-actions";
import { type RepairRow, repairRowFor, WAIT_READY } from "../tables/repair-table";
import { interruptedOperation, refuseWrongHost, verdictOf } from "./plan-common";
import { planMetadataRepair } from "./repair-metadata";
import {
    etcdDrift,
    repairFromRefusal,
    mergeRepairs,
    REPAIR_DEFAULTS,
    type Repair,
    type RepairSituation,
} from "./repair-plan";
import { usesRemovedController } from "./stranded-workers";

export type { Repair, RepairSituation } from "./repair-plan";

/**
 * Finds the drift of an existing node, and selects its repair from the `REPAIRS` table by the state of the host
 * (scenario) and of its etcd membership (verdict). `RepairAction` describes the actions.
 */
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
    const redirected = withApiServerRedirect(situation, scenario.scenario, { ...baseRepair, shouldRecheck });
    const settings = planSettingsRepair(situation, scenario.scenario);
    return mergeRepairs(mergeRepairs(redirected, settings), planMetadataRepair(situation, scenario.scenario));
}

function selectRepairFromTable(
    situation: RepairSituation,
    scenario: Scenario,
    verdict: VerdictReport | undefined,
): Pick<Repair, "drift" | "action" | "uncordon" | "topic"> {
    const kind = nodeKindOf(situation.role);
    const { owner, host } = situation;
    const record = interruptedOperation({ ...situation, inputs: { owner, host: host.address } });
    const tableRow = repairRowFor(scenario, verdict?.verdict, kind);
    const node = findNodeOfHost(host, situation.cluster, situation.nodeName);
    const networkDrift = isInstalledInThisCluster(scenario) ? podNetworkDrift(host.podNetwork, node) : [];
    const drift = [...hostDrift(situation, scenario), ...etcdDrift(verdict?.verdict), ...networkDrift];
    // The `wait-ready` action also repairs a stale pod network.
    const row = networkDrift.length > 0 && tableRow.action === "nothing" ? WAIT_READY : tableRow;
    if (record !== undefined && !isForeignClusterScenario(scenario)) {
        const interruptionDrift = `an earlier operation on this node (${record.kind}) was interrupted`;
        return {
            drift: [...drift, interruptionDrift],
            uncordon: false,
            ...actionAfterInterruption(situation, row, record, { drift, verdict }),
        };
    }
    const action = drift.length === 0 ? "nothing" : resolveRepairAction(situation, row, verdict, kind);
    const { topic = "broken-installation" } = row;
    return { drift, action, uncordon: false, ...(action === "fail" ? { topic } : {}) };
}

/**
 * Finds drift in k0s's flags, environment and files, and reports interrupted changes. It applies whenever k0s is
 * installed, whether it is stopped or running with the old or the new settings.
 */
function planSettingsRepair(situation: RepairSituation, scenario: Scenario): Repair {
    const noRepair: Repair = { ...REPAIR_DEFAULTS, drift: [], action: "nothing" };
    if (!isInstalledInThisCluster(scenario)) return noRepair;
    const { host, role, installFlags, environment, files } = situation;
    const marker = markerOf(host);
    const driftedFlags = findDriftedFlags(marker, host.units[nodeKindOf(role)]?.args, installFlags);
    const lacksEnvironment =
        marker?.operation === undefined && hasEnvironmentDrift(marker, host.environment, environment);
    const interruptionDrift = [
        ...(marker?.operation?.kind === "reinstall" ? [INTERRUPTED_SETTINGS] : []),
        ...(marker?.operation?.kind === "upgrade" ? [INTERRUPTED_UPGRADE] : []),
        ...(unfinishedWorkOnNode(situation).includes("maintenance") ? [INTERRUPTED_MAINTENANCE] : []),
    ];
    const drift = [
        ...(interruptionDrift.length === 0 && hasUnverifiedChange(situation) ? [UNVERIFIED_CHANGE] : interruptionDrift),
        ...driftedFlags.map((name) => `flag ${name} of the k0s service differs from the program`),
        ...(lacksEnvironment ? ["the environment of the k0s service differs from the program"] : []),
        ...findDriftedFiles(marker, host.files, files).map((path) => `file ${path} differs from the program`),
    ];
    return drift.length === 0 ? noRepair : { ...noRepair, drift, action: "adopt" };
}

/**
 * Selects the action after an interrupted membership change. A join is finished. A removal that left the node in a
 * state that the table cannot repair is finished too, and the node joins again (`rebuild`). Any other removal is
 * abandoned.
 */
function actionAfterInterruption(
    situation: RepairSituation,
    row: RepairRow,
    { kind }: OperationRecord,
    { drift, verdict }: { readonly drift: readonly string[]; readonly verdict: VerdictReport | undefined },
): Pick<Repair, "action"> {
    if (kind === "add") return { action: "finish" };
    if (row.action === "fail") return { action: "rebuild" };
    return {
        action: drift.length === 0 ? "adopt" : resolveRepairAction(situation, row, verdict, nodeKindOf(situation.role)),
    };
}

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
    // Fail if etcd lists a different member at this address than the state does: starting k0s would not bring that
    // member back.
    const isDifferentMember =
        state.memberId !== undefined &&
        verdict?.member !== undefined &&
        verdict.member.id !== tryParseMemberId(state.memberId);
    if (isDifferentMember) return "fail";
    return isActiveOrActivating(unit) ? "wait-ready" : "start";
}

function hostDrift(situation: RepairSituation, scenario: Scenario): string[] {
    const { host, nodeName } = situation;
    // The scenario numbers are those of `MATRIX` in tables/matrix.ts.
    switch (scenario) {
        case 0:
            return ["k0s is not installed as a service"];
        case 1:
            return ["k0s is not installed"];
        case 2:
            return [];
        case 3:
            return notReadyDrift(situation);
        case 4:
            return [`Node ${nodeName} is not registered`];
        case 5:
        case 8:
            return ["the host belongs to another cluster"];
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
    if (node === undefined || isBrieflyNotReady(node, cluster.now)) return [];
    return waitFor === "registered" && awaitsNetwork(node) ? [] : [describeNotReady(node)];
}

/**
 * Adds a switch to another API server to a worker's repair. That is needed if this run removes the controller that the
 * kubelet uses (safety.md 20), or if the worker is down and that controller is unhealthy or gone, so that neither
 * waiting nor restarting can help.
 */
function withApiServerRedirect(situation: RepairSituation, scenario: Scenario, repair: Repair): Repair {
    const { role, host, cluster, apiAccess, departingAddresses = [] } = situation;
    const { apiServer = "" } = host;
    const action = repair.action === "nothing" ? "wait-ready" : repair.action;
    if (role !== "worker" || !isRepairKind(action) || !URL.canParse(apiServer)) return repair;

    const { hostname, port } = new URL(apiServer);
    const lostServer = { host: normalizeAddress(hostname), port: Number(port || 443) };
    const isUnhealthy = findMemberByAddress(cluster.members, lostServer.host)?.health === "unhealthy";
    // The node-local load balancer starts only once k0s has reached a controller. After a restore, all the controllers
    // that the worker knows may be gone. Such a worker is therefore checked as if it connected to a controller
    // directly.
    const unit = k0sUnitOf(host);
    const isBalancerStuck = apiAccess === "node-local" && unit !== undefined && isActiveOrActivating(unit);
    const isServerUnavailable =
        isNodeDownScenario(scenario) &&
        (isUnhealthy ||
            usesRemovedController({ ...situation, apiAccess: isBalancerStuck ? "controllers" : apiAccess }));
    const canRedirectToHelper =
        apiAccess === "controllers" && !haveCommonAddress(cluster.helper.addresses, departingAddresses);
    if (!isServerUnavailable && !(canRedirectToHelper && haveCommonAddress([lostServer.host], departingAddresses)))
        return repair;
    const reason = isServerUnavailable ? "is not a healthy controller" : "this run removes";
    const drift = [`its kubelet uses the API server ${apiServer}, which ${reason}`, ...repair.drift];
    return { ...repair, action, lostServer, drift, ...(!isNodeDownScenario(scenario) && { isPreventive: true }) };
}
