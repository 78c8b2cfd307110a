import { addressesOf, intersectAddresses } from "../../model/addresses";
import { REMOVED_ANNOTATION, annotationAfterJoin, annotationAfterRemoval } from "../../cluster/removed-controllers";
import { memberIdToHex } from "../../model/cluster";
import type { HostOperation, Operation } from "../operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

/**
 * Records the removed controller in a cluster annotation. The last controller can then destroy the cluster even if its
 * inputs still list the removed one, whose machine is often deleted right afterwards (safety.md 24).
 */
export const recordRemovedController = stage(
    "recording the removal",
    COMMAND_SECONDS,
    async (operation: Operation, memberId: bigint, host: HostOperation | undefined) => {
        const { cluster, inputs, peerAddress } = operation;
        const { helperFacts } = cluster;
        const hostAddresses = host === undefined ? [] : addressesOf(host.hostFacts);
        // An address that a remaining controller (the helper) also has does not identify the removed one.
        const sharedWithHelper = intersectAddresses(hostAddresses, helperFacts.addresses);
        const machineId = host?.hostFacts.machineId ?? "";
        const removalRecord = {
            addresses: [
                ...new Set([
                    inputs.host,
                    peerAddress,
                    ...hostAddresses.filter((address) => !sharedWithHelper.includes(address)),
                ]),
            ],
            ...(machineId === "" ? {} : { machineId }),
            memberId: memberIdToHex(memberId),
            etcdClusterId: memberIdToHex(helperFacts.etcdClusterId),
        };
        const annotations = await cluster.kube.clusterAnnotations();
        await cluster.kube.annotateCluster({
            [REMOVED_ANNOTATION]: annotationAfterRemoval(annotations, removalRecord),
        });
    },
);

/** Clears the removal records that would otherwise match a joining controller. */
export async function clearRemovalRecords({ cluster, inputs, peerAddress, hostFacts }: HostOperation): Promise<void> {
    const { machineId } = hostFacts;
    const joiningController = {
        identifyingAddresses: [inputs.host, peerAddress],
        addresses: addressesOf(hostFacts),
        machineId,
    };
    const updatedAnnotation = annotationAfterJoin(await cluster.kube.clusterAnnotations(), joiningController);
    if (updatedAnnotation !== undefined)
        await cluster.kube.annotateCluster({ [REMOVED_ANNOTATION]: updatedAnnotation });
}
