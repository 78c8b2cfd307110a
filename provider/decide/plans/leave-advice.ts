import { shareAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import { shellWord } from "../../basics/shell";
import { majority } from "./quorum";

/**
 * Advises how to manually remove the unhealthy etcd members that block a join. If the program still lists a controller,
 * the provider removes it only if its host was erased. Any other listed controller may be excluded by `--target`,
 * protected, or about to recover.
 */
export function manualLeaveAdvice({ members, etcdMembers }: Pick<ClusterFacts, "members" | "etcdMembers">): string[] {
    const voters = members.filter(({ learner }) => !learner);
    if (voters.filter(({ health }) => health === "healthy").length < majority(voters.length)) return [];
    // `k0s etcd leave` selects the member by address, so advise it only if no other member shares that address.
    const hasOwnAddress = (member: Member): boolean =>
        members.every((other) => other === member || !shareAddress(other.peerHosts, member.peerHosts));
    return voters
        .filter((member) => member.health === "unhealthy" && hasOwnAddress(member))
        .flatMap(({ id, peerHosts: [address] }) => {
            if (address === undefined) return [];
            const commands = [
                `k0s etcd leave --peer-address ${shellWord(address)}`,
                ...etcdMembers
                    .filter(({ memberId }) => memberId === id)
                    .map(({ name }) => `k0s kubectl delete etcdmember ${shellWord(name)}`),
            ];
            return (
                `If ${address} has lost its data for good and is being rebuilt at the same address, run ` +
                `\`${commands.join(" && ")}\` on a healthy controller, then \`pulumi up\`.`
            );
        });
}
