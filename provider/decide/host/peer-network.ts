import { formatMessage } from "../../basics/message";
import { normalizeAddress } from "../../model/addresses";

export interface PeerNetworkFacts {
    /** All addresses of the joining machine. */
    readonly addresses: readonly string[];
    /** The address that its etcd and API server will use. */
    readonly chosenAddress: string;
    /** The peer addresses of the existing members. */
    readonly peers: readonly string[];
    /** The API server and etcd addresses of the existing controller through which the machine joins. */
    readonly helper: { readonly api: string | undefined; readonly peer: string | undefined };
}

/** Informational notes about a joining controller's networks. None of them blocks the join. */
export function peerNetworkNotes({ addresses, chosenAddress, peers, helper }: PeerNetworkFacts): string[] {
    const peerNetworks = new Set(peers.map(networkOf));
    const addressOnPeerNetwork = addresses.find((address) => peerNetworks.has(networkOf(address)));
    const isOutsidePeerNetwork = !peerNetworks.has(networkOf(chosenAddress)) && addressOnPeerNetwork !== undefined;
    const helperUsesTwoNetworks =
        helper.api !== undefined && helper.peer !== undefined && networkOf(helper.api) !== networkOf(helper.peer);
    const notes: string[] = [];
    if (isOutsidePeerNetwork) {
        notes.push(
            formatMessage({
                what: `the etcd peer address will be ${chosenAddress}, on a different network from the existing members`,
                evidence: [`the members are at ${peers.join(", ")}`, `the machine also has ${addressOnPeerNetwork}`],
                advice: "Set `privateAddress` to choose.",
            }),
        );
    }
    if (helperUsesTwoNetworks) {
        notes.push(
            formatMessage({
                what: `the API server and etcd will share the address ${chosenAddress}`,
                evidence: `an existing controller uses separate networks for them (${helper.api} and ${helper.peer})`,
            }),
        );
    }
    return notes;
}

/** Assumes /24, or /64 for IPv6, because the probe does not report prefix lengths. */
function networkOf(address: string): string {
    const normalized = normalizeAddress(address);
    if (!normalized.includes(":")) return normalized.split(".").slice(0, 3).join(".");
    // Expand "::" to the zero groups that it stands for. Four of the eight groups form the /64 prefix.
    const [head = [], tail] = normalized.split("::").map((part) => part.split(":").filter((group) => group !== ""));
    const zeroGroups = tail === undefined ? [] : Array<string>(8 - head.length - tail.length).fill("0");
    return [...head, ...zeroGroups, ...(tail ?? [])].slice(0, 4).join(":");
}
