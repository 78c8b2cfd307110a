import { normalAddress } from "../../model/addresses";

export interface PeerNetworkFacts {
    /** All addresses of the joining machine. */
    readonly addresses: readonly string[];
    /** The address that its etcd and API server will use. */
    readonly chosen: string;
    /** The peer addresses of the existing members. */
    readonly peers: readonly string[];
    /** The API server and etcd addresses of the existing controller through which the machine joins. */
    readonly helper: { readonly api: string | undefined; readonly peer: string | undefined };
}

/** Informational notes about a joining controller's networks. None of them blocks the join. */
export function peerNetworkNotes({ addresses, chosen, peers, helper }: PeerNetworkFacts): string[] {
    const networks = new Set(peers.map(networkOf));
    const closer = addresses.find((address) => networks.has(networkOf(address)));
    const isApart = !networks.has(networkOf(chosen)) && closer !== undefined;
    const isSplit =
        helper.api !== undefined && helper.peer !== undefined && networkOf(helper.api) !== networkOf(helper.peer);
    return [
        ...(isApart
            ? [
                  `the etcd peer address will be ${chosen}, on a different network from the existing ` +
                      `members (${peers.join(", ")}); the machine also has ${closer}: set privateAddress to ` +
                      "choose",
              ]
            : []),
        ...(isSplit
            ? [
                  `the API server and etcd will share the address ${chosen}, but the helper controller ` +
                      `uses separate networks for them (${helper.api} and ${helper.peer})`,
              ]
            : []),
    ];
}

/** Assumes /24, or /64 for IPv6, because the probe does not report prefix lengths. */
function networkOf(address: string): string {
    const normal = normalAddress(address);
    if (!normal.includes(":")) return normal.split(".").slice(0, 3).join(".");
    const [head = [], tail] = normal.split("::").map((part) => part.split(":").filter((group) => group !== ""));
    const middle = tail === undefined ? [] : Array<string>(8 - head.length - tail.length).fill("0");
    return [...head, ...middle, ...(tail ?? [])].slice(0, 4).join(":");
}
