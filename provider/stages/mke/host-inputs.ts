import { LABELS_ANNOTATION } from "../../decide/host/names";
import { type HostInputs, knownAddressesOf } from "../../decide/mke/mke-hosts";
import { k0sUnitOf } from "../../decide/identity/scenario";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { HostOperation, Operation } from "../operation";

/** What identifies and describes the node in MkeConfig's `spec.hosts`. */
export function mkeHostInputsOf(operation: Operation & Partial<Pick<HostOperation, "hostFacts">>): HostInputs {
    const { inputs, peerAddress, clusterFacts, machineFacts, hostFacts = machineFacts, progress } = operation;
    const isNew = progress.origin === "joined" || progress.origin === "rebuilt";
    const serviceArgs = isNew ? undefined : ((hostFacts && k0sUnitOf(hostFacts)?.args) ?? []);
    return {
        ...inputs,
        peerAddress,
        isNew,
        serviceArgs,
        managedLabelKeys: findNodeByName(clusterFacts.nodes, operation.nodeName)?.annotations[LABELS_ANNOTATION]?.split(
            ",",
        ),
        ...knownAddressesOf(operation, clusterFacts.nodes, hostFacts),
    };
}
