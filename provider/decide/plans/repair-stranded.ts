import { memberAt, normalAddress, shareAddress } from "../../model/addresses";
import { isDown, isStarting, unitOf } from "../state/scenario";
import type { Scenario } from "../tables/matrix";
import { isMending } from "../tables/mending";
import type { Repair, RepairSituation } from "./repair-plan";
import { usesGoneController } from "./stranded";

/**
 * Extends the repair of a worker whose kubelet must use another controller: because the run is going to remove its own (safety.md 20),
 * or because that one is unhealthy or gone and the worker is down, so that waiting or restarting cannot help.
 */
export function withRedirect(situation: RepairSituation, scenario: Scenario, repair: Repair): Repair {
    const { role, host, cluster, apiAccess, departing = [] } = situation;
    const { apiServer = "" } = host;
    const action = repair.action === "nothing" ? "wait-ready" : repair.action;
    if (role !== "worker" || !isMending(action) || !URL.canParse(apiServer)) return repair;

    const { hostname, port } = new URL(apiServer);
    const lostServer = { host: normalAddress(hostname), port: Number(port || 443) };
    const isUnhealthy = memberAt(cluster.members, lostServer.host)?.health === "unhealthy";
    // A node-local balancer starts only once k0s has reached a controller, and after a restore it knows none.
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
