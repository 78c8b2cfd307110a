import { type HostInputs, knownAddressesOf } from "../../decide/mke/mke-hosts";
import type { HostOperation, Operation } from "../operation";

/** What identifies and describes the node in MkeConfig's `spec.hosts`. */
export function mkeHostInputsOf(operation: Operation & Partial<Pick<HostOperation, "hostFacts">>): HostInputs {
    const { inputs, peerAddress, clusterFacts, machineFacts, hostFacts = machineFacts, progress } = operation;
    const isNew = progress.origin === "joined" || progress.origin === "rebuilt";
    return { ...inputs, peerAddress, isNew, ...knownAddressesOf(operation, clusterFacts.nodes, hostFacts) };
}
