import { addressesOf, intersectAddresses } from "../../model/addresses";
import { REMOVED_ANNOTATION, annotationAfterJoin, annotationAfterRemoval } from "../../cluster/removed-controllers";
import { memberIdToHex } from "../../model/cluster";
import type { HostOperation, Operation } from "../operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

/**
 * Records a controller's removal in an annotation on the `kube-system` namespace (safety.md 24).
 *
 * The record distinguishes a removed controller from a controller that is merely down. For example, `pulumi destroy`
 * removes c2 and deletes its machine. Next, the delete of c1 must verify that c1 is the last controller. The inputs of
 * c1 still list c2, which no longer responds. The record confirms that c2 has left the cluster.
 *
 * `hostOperation` is undefined if the controller is removed without access to its machine.
 */
export const recordRemovedController = stage(
    "recording the removal",
    COMMAND_SECONDS,
    async (operation: Operation, memberId: bigint, hostOperation: HostOperation | undefined) => {
        const { cluster, inputs, peerAddress } = operation;
        const { helperControllerFacts } = cluster;
        const hostAddresses = hostOperation === undefined ? [] : addressesOf(hostOperation.hostFacts);
        // The helper is the remaining controller through which the cluster is accessed. An address that both machines
        // have, such as that of docker0, does not identify the removed controller.
        const sharedWithHelper = intersectAddresses(hostAddresses, helperControllerFacts.addresses);
        const ownAddresses = hostAddresses.filter((address) => !sharedWithHelper.includes(address));
        const machineId = hostOperation?.hostFacts.machineId ?? "";
        const removalRecord = {
            addresses: [...new Set([inputs.host, peerAddress, ...ownAddresses])],
            ...(machineId === "" ? {} : { machineId }),
            ...(hostOperation === undefined && operation.isForDeadNode && { wasDead: true as const }),
            memberId: memberIdToHex(memberId),
            etcdClusterId: memberIdToHex(helperControllerFacts.etcdClusterId),
        };
        const annotations = await cluster.kube.clusterAnnotations();
        await cluster.kube.annotateCluster({
            [REMOVED_ANNOTATION]: annotationAfterRemoval(annotations, removalRecord),
        });
    },
);

/** Updates the records so that a joining controller does not count as removed if it reuses a machine or an address. */
export async function clearRemovalRecords({ cluster, inputs, peerAddress, hostFacts }: HostOperation): Promise<void> {
    const { machineId } = hostFacts;
    const joiningController = {
        // A record with one of these addresses, or with the same machine ID, is deleted.
        identifyingAddresses: [inputs.host, peerAddress],
        // A match with one of these addresses may be a coincidence, as with docker0. The matching address is deleted
        // from the record, and the record's other addresses stay.
        addresses: addressesOf(hostFacts),
        machineId,
    };
    const updatedAnnotation = annotationAfterJoin(await cluster.kube.clusterAnnotations(), joiningController);
    if (updatedAnnotation !== undefined)
        await cluster.kube.annotateCluster({ [REMOVED_ANNOTATION]: updatedAnnotation });
}
