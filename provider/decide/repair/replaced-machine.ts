import { adviceText } from "../../basics/errors";
import { otherDrift } from "../../model/drift";
import { nodeKindOf } from "../../model/inputs";
import { FIRST_TRIGGERS_ADVICE } from "../../model/refusals";
import { type NodeLiveness, LIVENESS_RECHECK_SECONDS, assessLiveness } from "../dead-nodes/liveness";
import { ownershipMarkerOf } from "../identity/identity";
import { READOPT_ADVICE } from "../identity/new-machine-id";
import { interruptedMembershipChange, verdictOf } from "../plans/plan-common";
import {
    etcdDrift,
    unrepairableDrift,
    mergeRepairs,
    NO_REPAIR,
    type Repair,
    type RepairSituation,
} from "./repair-plan";
import { repairRowFor } from "../tables/repair-table";
import { classifyHostScenario, findNodeOfHost } from "../identity/scenario";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import { compareMachineIds } from "../../model/membership/machine-id";

const MACHINE_ID_DRIFT = "the host's machine ID differs from the one in state";

/** Stores the new ID of a machine that is still the node. A kubelet reports that ID only after a restart. */
export function planNewMachineId({ host, cluster, nodeName }: RepairSituation): Repair {
    if (host.formerMachineId === undefined) return NO_REPAIR;
    const node = findNodeOfHost(host, cluster, nodeName);
    const drift = [otherDrift("the host has a new machine ID, but is the same machine")];
    const needsRestart = node !== undefined && compareMachineIds(node.machineId, host.machineId) !== "same";
    return { ...NO_REPAIR, drift, action: "adopt", ...(needsRestart && { loadsSettings: true }) };
}

/**
 * Plans the repair of a node whose machine was replaced outside Pulumi. For example, the VM of w1 was recreated at the
 * same address, so its machine ID differs from the ID in the Pulumi state.
 *
 * The repair is a "rebuild": the old node is removed from the cluster, and the new machine joins. The old machine is
 * not touched (safety.md 4). The new machine must be blank. The old node must be dead, because two machines would
 * otherwise act as the same node.
 */
export function planReplacedMachineRepair(
    situation: RepairSituation,
    planOrdinaryRepair: (situation: RepairSituation) => Repair,
): Repair {
    const { host, state, cluster, nodeName } = situation;
    // A join writes the node's random ID (`token`) to the host's marker. If the new machine has that token, an
    // interrupted rebuild has already claimed the machine. Plan an ordinary repair without the old machine's stored
    // identity. If nothing else needs repair, the action is `adopt`, which only updates metadata.
    if (ownershipMarkerOf(host)?.token === state.token && state.token !== undefined) {
        const repair = planOrdinaryRepair({ ...situation, state: { token: state.token } });
        return mergeRepairs(repair, {
            ...repair,
            ...NO_REPAIR,
            drift: [otherDrift(MACHINE_ID_DRIFT)],
            action: "adopt",
        });
    }
    const scenario = classifyHostScenario(host, cluster, nodeName);
    // Scenarios 0 and 1 of node-matrix.md are hosts with neither a k0s service nor k0s data.
    const isBlank = scenario.kind === "scenario" && scenario.scenario < 2;
    if (!isBlank) {
        const isCopyOfDisk = host.marker !== undefined && host.marker.token === state.token;
        return {
            ...unrepairableDrift([MACHINE_ID_DRIFT], { topic: "unknown-state" }),
            ...(isCopyOfDisk && { advice: READOPT_ADVICE }),
        };
    }
    // The "verdict" is the state of the old node's etcd membership. `host` is left out, as it describes the new
    // machine.
    const verdict = verdictOf({ ...situation, host: undefined });
    const member = situation.role === "worker" ? undefined : verdict.member;
    const { node } = findNodeAndMember({ ...state, nodeName }, cluster);
    const oldNodeLiveness = assessLiveness({ node, member }, cluster);
    if (oldNodeLiveness.livenessState !== "dead") return refuseWhileAlive(oldNodeLiveness);
    // Look up the repair for a blank host (scenario 1) with that verdict.
    const row = repairRowFor(1, verdict.verdict, nodeKindOf(situation.role));
    const inputs = { owner: situation.owner, host: host.address };
    const wasInterrupted = interruptedMembershipChange({ ...situation, host: undefined, inputs }) !== undefined;
    const baseRepair = {
        ...NO_REPAIR,
        drift: [otherDrift(MACHINE_ID_DRIFT)],
        shouldRecheck: verdict.isTransientState === true,
    };
    // An interrupted operation of this resource explains a membership state that the table would otherwise reject.
    if (row.action === "rebuild" || wasInterrupted) return { ...baseRepair, action: "rebuild" };
    return {
        ...unrepairableDrift([MACHINE_ID_DRIFT, ...etcdDrift(verdict.verdict)], row),
        shouldRecheck: baseRepair.shouldRecheck,
    };
}

function refuseWhileAlive({ livenessState, why }: NodeLiveness): Repair {
    const livenessText =
        livenessState === "alive" ? "the previous machine is alive" : "the previous machine may be alive";
    return {
        ...unrepairableDrift([MACHINE_ID_DRIFT, `${livenessText}: ${why}`], "living-node"),
        shouldRecheck: true,
        recheckSeconds: LIVENESS_RECHECK_SECONDS,
        advice: adviceText([
            "To replace the node with the machine now at this address, change `triggers`: the old node is " +
                "drained and removed, and the new machine joins.",
            FIRST_TRIGGERS_ADVICE,
            "Otherwise, point the address back to the previous machine.",
        ]),
    };
}
