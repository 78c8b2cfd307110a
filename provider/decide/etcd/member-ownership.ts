import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { type Member, tryParseMemberId } from "../../model/cluster";
import { isOtherMachine, checkHostOwnership } from "../identity/identity";
import { interruptedMembershipChange, isRemovalOfMember, wasMemberBeforeOperation } from "../plans/plan-common";
import type { RemovalSituation } from "../plans/plan-types";
import { compareMachineIds } from "../../model/membership/machine-id";

/**
 * True if the etcd member provably belongs to the node being removed (safety.md 5, 11). A matching address is no proof,
 * because the address may have been reassigned to another controller. Any of these is proof:
 * - The Pulumi state has the member's ID.
 * - An interrupted removal has recorded the member's ID.
 * - The member appeared during this resource's interrupted join, and never started.
 * - The member has an address of the probed machine, and this resource owns that machine.
 * - A Node at the member's address has the machine ID that is in the Pulumi state.
 */
export function isOwnMember(member: Member, situation: RemovalSituation): boolean {
    const record = interruptedMembershipChange(situation);
    if (member.id === tryParseMemberId(situation.state?.memberId) || isRemovalOfMember(record, member.id)) return true;
    // Before its first change, an operation records the IDs of all etcd members (the "baseline"). A member that is not
    // in the baseline was added later. etcd reports an empty name until a member has started.
    const wasAddedDuringJoin =
        record !== undefined && record.kind !== "remove" && !wasMemberBeforeOperation(record, member);
    return (
        (wasAddedDuringJoin && member.name === "") ||
        isOnOwnedMachine(member, situation) ||
        hasNodeOfStoredMachine(member, situation)
    );
}

function isOnOwnedMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (host === undefined || isOtherMachine(host, state)) return false;
    return (
        haveCommonAddress(peerHosts, addressesOf(host)) &&
        checkHostOwnership(host, state, cluster.helperController).isOwned
    );
}

/**
 * True if a Node at the member's address has the machine ID in the state. A Node can outlive its machine, so this
 * counts as proof only if the state has no member ID and no other machine responds at the host's address.
 */
function hasNodeOfStoredMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (state?.memberId !== undefined || (host !== undefined && isOtherMachine(host, state))) return false;
    return cluster.nodes
        .filter(({ addresses }) => haveCommonAddress(addresses, peerHosts))
        .some(({ machineId }) => compareMachineIds(machineId, state?.machineId) === "same");
}
