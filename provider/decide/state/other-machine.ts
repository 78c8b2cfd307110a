import { kindOf } from "../../model/inputs";
import { type NodeLiveness, livenessOfStoredMachine, LIVENESS_RECHECK_SECONDS } from "./alive";
import { markerOf } from "./identity";
import { interruptedOperation, verdictOf } from "../plans/plan-common";
import { etcdDrift, failing, merge, REPAIR_DEFAULTS, type Repair, type RepairSituation } from "../plans/repair-plan";
import { repairRowFor } from "../tables/repair-table";
import { scenarioOf } from "./scenario";

const OTHER_MACHINE = "the host's machine ID differs from the one in state";

/**
 * Plans the repair of a node whose machine was replaced outside Pulumi. If an interrupted rebuild has already written
 * this resource's ownership marker to the new machine, `asOwn` plans an ordinary repair. If the new machine is blank,
 * it replaces the old node, which is removed from the cluster without touching the old machine (safety.md 4). That is
 * refused while the old node is alive, because two machines would then act as the same node.
 */
export function forOtherMachine(situation: RepairSituation, asOwn: (situation: RepairSituation) => Repair): Repair {
    const { host, state, cluster, nodeName } = situation;
    if (markerOf(host)?.token === state.token && state.token !== undefined) {
        const found = asOwn({ ...situation, state: { token: state.token } });
        return merge(found, { ...found, ...REPAIR_DEFAULTS, drift: [OTHER_MACHINE], action: "adopt" });
    }
    const scenario = scenarioOf(host, cluster, nodeName);
    // Scenarios 0 and 1 of docs/node-matrix.md are hosts with neither a k0s service nor k0s data.
    const isBlank = scenario.kind === "scenario" && scenario.scenario < 2;
    if (!isBlank) return failing([OTHER_MACHINE], "unknown-state");
    const verdict = verdictOf({ ...situation, host: undefined });
    const member = situation.role === "worker" ? undefined : verdict.member;
    const assessed = livenessOfStoredMachine({ nodeName, machineId: state.machineId, member }, cluster);
    if (assessed.livenessState !== "dead") return refuseWhileAlive(assessed);
    const row = repairRowFor(1, verdict.verdict, kindOf(situation.role));
    const inputs = { owner: situation.owner, host: host.address };
    const isExplained = interruptedOperation({ ...situation, host: undefined, inputs }) !== undefined;
    const common = { ...REPAIR_DEFAULTS, drift: [OTHER_MACHINE], shouldRecheck: verdict.isTransientState === true };
    if (row.action === "rebuild" || isExplained) return { ...common, action: "rebuild" };
    return {
        ...failing([OTHER_MACHINE, ...etcdDrift(verdict.verdict)], row.topic),
        shouldRecheck: common.shouldRecheck,
    };
}

function refuseWhileAlive({ livenessState, why }: NodeLiveness): Repair {
    const liveness = livenessState === "alive" ? "the previous machine is alive" : "the previous machine may be alive";
    return {
        ...failing([OTHER_MACHINE, `${liveness}: ${why}`], "living-node"),
        shouldRecheck: true,
        recheckSeconds: LIVENESS_RECHECK_SECONDS,
        advice:
            "To replace the node with the machine now at this address, change `triggers`: the old node is " +
            "drained and removed, and the new machine joins. Otherwise, point the address back to the " +
            "previous machine.",
    };
}
