import { memberAt, normalAddress } from "../../model/addresses";
import { isDown } from "../state/scenario";
import type { Scenario } from "../tables/matrix";
import { isMending } from "../tables/mending";
import type { Repair, RepairSituation } from "./repair-plan";
import { usesGoneController } from "./stranded";

/**
 * Extends the repair of a worker that is down and whose kubelet uses an unhealthy or removed controller. Waiting or restarting
 * cannot help such a worker until its kubelet is redirected.
 */
export function withRedirect(situation: RepairSituation, scenario: Scenario, repair: Repair): Repair {
    const { role, host, cluster } = situation;
    const { apiServer = "" } = host;
    const action = repair.action === "nothing" ? "wait-ready" : repair.action;
    if (role !== "worker" || !isDown(scenario) || !isMending(action) || !URL.canParse(apiServer)) return repair;

    const { hostname, port } = new URL(apiServer);
    const lostServer = { host: normalAddress(hostname), port: Number(port || 443) };
    const isUnhealthy = memberAt(cluster.members, lostServer.host)?.health === "unhealthy";
    if (!isUnhealthy && !usesGoneController(situation)) return repair;
    const reason = `its kubelet uses the API server ${apiServer}, which is not a healthy controller`;
    return { ...repair, action, lostServer, drift: [reason, ...repair.drift] };
}
