import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { type Member, tryParseMemberId } from "../../model/cluster";
import { isOtherMachine, checkHostOwnership } from "./identity";
import { interruptedOperation, isRemovalOfMember, isInRecordedBaseline } from "../plans/plan-common";
import type { RemovalSituation } from "../plans/plan-types";

/**
 * True if the etcd member provably belongs to this node (safety.md 5, 11): the state or an interrupted removal has
 * recorded its ID, it is the unstarted member of this resource's join, or its machine or Node is this resource's. A
 * matching address alone is no proof, because addresses can be reassigned.
 */
export function isOwnMember(member: Member, situation: RemovalSituation): boolean {
    const record = interruptedOperation(situation);
    if (member.id === tryParseMemberId(situation.state?.memberId) || isRemovalOfMember(record, member.id)) return true;
    // The record's baseline lists etcd's members from before the operation. A member has no name until it starts.
    const isJoining = record !== undefined && record.kind !== "remove" && !isInRecordedBaseline(record, member);
    return (
        (isJoining && member.name === "") ||
        isOnOwnedMachine(member, situation) ||
        hasNodeOfStoredMachine(member, situation)
    );
}

function isOnOwnedMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (host === undefined || isOtherMachine(host, state)) return false;
    return haveCommonAddress(peerHosts, addressesOf(host)) && checkHostOwnership(host, state, cluster.helper).isOwned;
}

/**
 * True if a Node at the member's address has the machine ID in the state. A Node can outlive its machine, so this
 * counts as proof only if the state has no member ID and no other machine responds at the host's address.
 */
function hasNodeOfStoredMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (state?.memberId !== undefined || (host !== undefined && isOtherMachine(host, state))) return false;
    return cluster.nodes
        .filter(({ addresses }) => haveCommonAddress(addresses, peerHosts))
        .some(({ machineId }) => machineId !== "" && machineId === state?.machineId);
}
