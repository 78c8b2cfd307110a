import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { permitRemovalAdvice } from "../../model/waivers";
import { type Refusal, refuse } from "../plans/refusal";
import { describeMember } from "../health/cluster-health";

/**
 * Refuses a controller whose IP address has changed. For example, c2 joined etcd at 10.0.0.2 and now has 10.0.0.9, so
 * the other members cannot reach it. The IDs in the host's etcd data identify c2's member despite the new address.
 *
 * Returns no refusal if that member is healthy. The member then still runs elsewhere, and this host only has a copy of
 * its disk.
 */
export function refuseMovedController(
    host: HostFacts,
    { members, helperController }: ClusterFacts,
): Refusal | undefined {
    const { etcdIds } = host.data;
    // `helperController` is the running controller from which `members` was read.
    const member = members.find(
        ({ id }) => id === etcdIds?.memberId && etcdIds.clusterId === helperController.etcdClusterId,
    );
    if (member === undefined || member.health === "healthy" || haveCommonAddress(member.peerHosts, addressesOf(host)))
        return undefined;
    const previousAddresses = member.peerHosts.join(", ");
    const evidence = [`the host has the etcd database of member ${describeMember(member)}`];
    return {
        ...refuse(
            `the controller's address has changed: etcd expects it at ${previousAddresses}`,
            evidence,
            // The section of docs/runbook.md that the error refers to.
            { topic: "broken-installation" },
        ),
        advice:
            `Give the machine ${previousAddresses} again, restart k0s on it, and use that address in the program.\n` +
            permitRemovalAdvice(
                "To join as a new member at the new address instead, reset the host, which erases it. After that",
                member.peerHosts,
            ),
    };
}
