import { addressesOf, sharedAddresses } from "../../model/addresses";
import { REMOVED_ANNOTATION, withJoined, withRemoved } from "../../cluster/removed-controllers";
import { memberIdToHex } from "../../model/cluster";
import type { HostOperation, Operation } from "../operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

/**
 * Records the removed controller in a cluster annotation. The last controller can then destroy the cluster even if its
 * inputs still list the removed one, whose machine is often deleted right afterwards (safety.md 24).
 */
export const recordRemoved = stage(
    "recording the removal",
    COMMAND_SECONDS,
    async (operation: Operation, memberId: bigint, host: HostOperation | undefined) => {
        const { cluster, inputs, peerAddress } = operation;
        const { helperFacts } = cluster;
        const own = host === undefined ? [] : addressesOf(host.hostFacts);
        // An address that a remaining controller (the helper) also has does not identify the removed one.
        const shared = sharedAddresses(own, helperFacts.addresses);
        const machineId = host?.hostFacts.machineId ?? "";
        const removed = {
            addresses: [...new Set([inputs.host, peerAddress, ...own.filter((address) => !shared.includes(address))])],
            ...(machineId === "" ? {} : { machineId }),
            memberId: memberIdToHex(memberId),
            etcdClusterId: memberIdToHex(helperFacts.etcdClusterId),
        };
        const annotations = await cluster.kube.clusterAnnotations();
        await cluster.kube.annotateCluster({ [REMOVED_ANNOTATION]: withRemoved(annotations, removed) });
    },
);

/** Clears the removal records that would otherwise match a joining controller. */
export async function forgetRemoved({ cluster, inputs, peerAddress, hostFacts }: HostOperation): Promise<void> {
    const { machineId } = hostFacts;
    const joining = { names: [inputs.host, peerAddress], addresses: addressesOf(hostFacts), machineId };
    const changed = withJoined(await cluster.kube.clusterAnnotations(), joining);
    if (changed !== undefined) await cluster.kube.annotateCluster({ [REMOVED_ANNOTATION]: changed });
}
