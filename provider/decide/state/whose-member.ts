import { addressesOf, shareAddress } from "../../model/addresses";
import { type Member, memberIdIn } from "../../model/cluster";
import { isOtherMachine, isOurs } from "./identity";
import { interruptedOperation, isRemoving, isInRecordedBaseline } from "../plans/plan-common";
import type { RemovalSituation } from "../plans/plan-types";

/**
 * True if the member provably belongs to this node (safety.md 5, 11): the state or an interrupted removal has recorded
 * its ID, it is the unstarted member of this resource's join, or its machine or Node is this resource's. The address
 * alone may have been reassigned.
 */
export function isOwnMember(member: Member, situation: RemovalSituation): boolean {
    const record = interruptedOperation(situation);
    if (member.id === memberIdIn(situation.state?.memberId) || isRemoving(record, member.id)) return true;
    const isJoining = record !== undefined && record.kind !== "remove" && !isInRecordedBaseline(record, member);
    return (isJoining && member.name === "") || isOnOurMachine(member, situation) || hasOurNode(member, situation);
}

function isOnOurMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (host === undefined || isOtherMachine(host, state)) return false;
    return shareAddress(peerHosts, addressesOf(host)) && isOurs(host, state, cluster.helper).ours;
}

/** A Node outlives its machine, so it counts only if the state has no member ID and no other machine responds. */
function hasOurNode({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (state?.memberId !== undefined || (host !== undefined && isOtherMachine(host, state))) return false;
    return cluster.nodes
        .filter(({ addresses }) => shareAddress(addresses, peerHosts))
        .some(({ machineId }) => machineId !== "" && machineId === state?.machineId);
}
