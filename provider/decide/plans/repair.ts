import { memberAt, normalAddress, shareAddress } from "../../model/addresses";
import { memberIdIn } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { kindOf, type NodeKind } from "../../model/inputs";
import { INTERRUPTED_MAINTENANCE } from "../../model/maintenance";
import { INTERRUPTED_SETTINGS, UNVERIFIED_CHANGE } from "../../model/turn";
import { INTERRUPTED_UPGRADE } from "../../model/upgrade";
import { differingFiles } from "../host/file-drift";
import { lostFlags, missesEnvironment } from "../host/flag-drift";
import { podNetworkDrift } from "../host/pod-network";
import { isBrieflyNotReady } from "../state/cluster-health";
import type { VerdictReport } from "../state/etcd-verdict";
import { isOtherMachine, markerOf } from "../state/identity";
import { refuseMovedController } from "../state/moved-controller";
import { forOtherMachine } from "../state/other-machine";
import { awaitsNetwork, describeNotReady } from "../state/readiness";
import { failRenamed } from "../state/renamed";
import { runsWorker } from "../state/role";
import { isDown, isInstalledHere, isOfAnotherCluster, isStarting, nodeOf, scenarioOf, unitOf } from "../state/scenario";
import { hasUnverifiedChange, ownUnfinishedWork } from "../state/unfinished-turn";
import { needsVerdict, type Scenario } from "../tables/matrix";
import { isRepairKind, type RepairAction } from "../tables/mending";
import { type RepairRow, repairRowFor, WAIT_READY } from "../tables/repair-table";
import { interruptedOperation, refuseWrongHost, verdictOf } from "./plan-common";
import { marksRepair } from "./repair-marks";
import { etcdDrift, repairFromRefusal, merge, REPAIR_DEFAULTS, type Repair, type RepairSituation } from "./repair-plan";
import { usesGoneController } from "./stranded";

export type { Repair, RepairSituation } from "./repair-plan";

/**
 * Finds the drift of an existing node, and selects its repair from the `REPAIRS` table by the state of the host
 * (scenario) and of its etcd membership (verdict).
 */
export function repairFor(situation: RepairSituation): Repair {
    const { host, state, role, cluster, nodeName } = situation;
    if (isOtherMachine(host, state)) return forOtherMachine(situation, repairFor);
    const wrong = refuseWrongHost(situation) ?? refuseMovedController(host, cluster);
    if (wrong !== undefined) return repairFromRefusal(wrong);
    const scenario = scenarioOf(host, cluster, nodeName);
    if (scenario.kind === "refuse") return repairFromRefusal(scenario);
    const verdict = needsVerdict(scenario.scenario, kindOf(role)) ? verdictOf(situation) : undefined;
    const node = nodeRepair(situation, scenario.scenario, verdict);
    const renameFailure = failRenamed(situation, scenario.scenario, node);
    if (renameFailure !== undefined) return renameFailure;
    const shouldRecheck = scenario.isTransientState || verdict?.isTransientState === true;
    const redirected = withRedirect(situation, scenario.scenario, { ...node, shouldRecheck });
    const settings = settingsRepair(situation, scenario.scenario);
    return merge(merge(redirected, settings), marksRepair(situation, scenario.scenario));
}

function nodeRepair(
    situation: RepairSituation,
    scenario: Scenario,
    verdict: VerdictReport | undefined,
): Pick<Repair, "drift" | "action" | "uncordon" | "topic"> {
    const kind = kindOf(situation.role);
    const { owner, host } = situation;
    const record = interruptedOperation({ ...situation, inputs: { owner, host: host.address } });
    const tableRow = repairRowFor(scenario, verdict?.verdict, kind);
    const node = nodeOf(host, situation.cluster, situation.nodeName);
    const network = isInstalledHere(scenario) ? podNetworkDrift(host.podNetwork, node) : [];
    const drift = [...hostDrift(situation, scenario), ...etcdDrift(verdict?.verdict), ...network];
    // The `wait-ready` action also repairs a stale pod network.
    const row = network.length > 0 && tableRow.action === "nothing" ? WAIT_READY : tableRow;
    if (record !== undefined && !isOfAnotherCluster(scenario)) {
        const begun = `an earlier operation on this node (${record.kind}) was interrupted`;
        return {
            drift: [...drift, begun],
            uncordon: false,
            ...actionAfterInterruption(situation, row, record, { drift, verdict }),
        };
    }
    const action = drift.length === 0 ? "nothing" : actionOf(situation, row, verdict, kind);
    const { topic = "broken-installation" } = row;
    return { drift, action, uncordon: false, ...(action === "fail" ? { topic } : {}) };
}

/**
 * Finds drift in k0s's flags, environment and files, and reports interrupted changes. It applies whenever k0s is
 * installed, whether it is stopped or running with the old or the new settings.
 */
function settingsRepair(situation: RepairSituation, scenario: Scenario): Repair {
    const nothing: Repair = { ...REPAIR_DEFAULTS, drift: [], action: "nothing" };
    if (!isInstalledHere(scenario)) return nothing;
    const { host, role, installFlags, environment, files } = situation;
    const marker = markerOf(host);
    const lost = lostFlags(marker, host.units[kindOf(role)]?.args, installFlags);
    const lacksEnvironment =
        marker?.operation === undefined && missesEnvironment(marker, host.environment, environment);
    const interrupted = [
        ...(marker?.operation?.kind === "reinstall" ? [INTERRUPTED_SETTINGS] : []),
        ...(marker?.operation?.kind === "upgrade" ? [INTERRUPTED_UPGRADE] : []),
        ...(ownUnfinishedWork(situation).includes("maintenance") ? [INTERRUPTED_MAINTENANCE] : []),
    ];
    const drift = [
        ...(interrupted.length === 0 && hasUnverifiedChange(situation) ? [UNVERIFIED_CHANGE] : interrupted),
        ...lost.map((name) => `flag ${name} of the k0s service differs from the program`),
        ...(lacksEnvironment ? ["the environment of the k0s service differs from the program"] : []),
        ...differingFiles(marker, host.files, files).map((path) => `file ${path} differs from the program`),
    ];
    return drift.length === 0 ? nothing : { ...nothing, drift, action: "adopt" };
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
    return { action: drift.length === 0 ? "adopt" : actionOf(situation, row, verdict, kindOf(situation.role)) };
}

function actionOf(
    situation: RepairSituation,
    row: RepairRow,
    verdict: VerdictReport | undefined,
    kind: NodeKind,
): RepairAction {
    if (row.action !== "start") return row.action;
    const { host, state } = situation;
    const unit = unitOf(host);
    // A controller without its database would start a new cluster with the same CA.
    if (unit === undefined || (kind === "controller" && !host.data.etcdDatabase)) return "rebuild";
    // Fail if etcd lists a different member at this address than the state does: starting k0s would not bring that
    // member back.
    const isOther =
        state.memberId !== undefined &&
        verdict?.member !== undefined &&
        verdict.member.id !== memberIdIn(state.memberId);
    if (isOther) return "fail";
    return isStarting(unit) ? "wait-ready" : "start";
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
    const unit = unitOf(host);
    if (unit === undefined) return "the k0s service is gone";
    const name = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return isStarting(unit) ? `k0s does not respond, although ${name} is started` : `${name} is not running`;
}

function notReadyDrift({ host, cluster, nodeName, waitFor }: RepairSituation): string[] {
    const node = nodeOf(host, cluster, nodeName);
    if (node === undefined || isBrieflyNotReady(node, cluster.now)) return [];
    return waitFor === "registered" && awaitsNetwork(node) ? [] : [describeNotReady(node)];
}

/**
 * Adds a switch to another API server to a worker's repair. That is needed if this run removes the controller that the
 * kubelet uses (safety.md 20), or if the worker is down and that controller is unhealthy or gone, so that neither
 * waiting nor restarting can help.
 */
function withRedirect(situation: RepairSituation, scenario: Scenario, repair: Repair): Repair {
    const { role, host, cluster, apiAccess, departing = [] } = situation;
    const { apiServer = "" } = host;
    const action = repair.action === "nothing" ? "wait-ready" : repair.action;
    if (role !== "worker" || !isRepairKind(action) || !URL.canParse(apiServer)) return repair;

    const { hostname, port } = new URL(apiServer);
    const lostServer = { host: normalAddress(hostname), port: Number(port || 443) };
    const isUnhealthy = memberAt(cluster.members, lostServer.host)?.health === "unhealthy";
    // The node-local load balancer starts only once k0s has reached a controller. After a restore, all the controllers
    // that the worker knows may be gone.
    const unit = unitOf(host);
    const isStuck = apiAccess === "node-local" && unit !== undefined && isStarting(unit);
    const isLost =
        isDown(scenario) &&
        (isUnhealthy || usesGoneController({ ...situation, apiAccess: isStuck ? "controllers" : apiAccess }));
    const hasSuccessor = apiAccess === "controllers" && !shareAddress(cluster.helper.addresses, departing);
    if (!isLost && !(hasSuccessor && shareAddress([lostServer.host], departing))) return repair;
    const why = isLost ? "is not a healthy controller" : "this run removes";
    const drift = [`its kubelet uses the API server ${apiServer}, which ${why}`, ...repair.drift];
    return { ...repair, action, lostServer, drift, ...(!isDown(scenario) && { isPreventive: true }) };
}
