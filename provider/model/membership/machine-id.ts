/**
 * The only comparison of machine IDs (safety.md 4). A host may have no ID, get one after its adoption, or lose it. And
 * a kubelet reports the ID that it read at its start. So a missing ID proves nothing, in either direction.
 */
import { addressesOf, haveCommonAddress } from "../addresses";

/** `unknown`: at least one side has no ID. Clones share an ID, so `same` alone does not rule out a clone. */
export type MachineMatch = "same" | "other" | "unknown";

/** Both "" and undefined stand for a missing ID. */
export function compareMachineIds(first: string | undefined, second: string | undefined): MachineMatch {
    if (!hasMachineId(first) || !hasMachineId(second)) return "unknown";
    return first === second ? "same" : "other";
}

export function hasMachineId(id: string | undefined): id is string {
    return id !== undefined && id !== "";
}

/**
 * For a guard that binds one operation to the machine that it has probed. Unlike between runs, an ID that has vanished
 * counts against the host.
 */
export function keepsMachineId(expected: string, found: string): boolean {
    return !hasMachineId(expected) || compareMachineIds(expected, found) === "same";
}

interface Machine {
    readonly machineId: string;
    readonly addresses: readonly string[];
}

/** True if the Node is on this host: by machine ID or, if that is unknown, by address. */
export function isNodeOnHost(node: Machine, host: Machine & { readonly address: string }): boolean {
    const match = compareMachineIds(node.machineId, host.machineId);
    return match === "unknown" ? haveCommonAddress(node.addresses, addressesOf(host)) : match === "same";
}
