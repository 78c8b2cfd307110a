import { isIP } from "node:net";
import { adviceText, OtherMachineError } from "../../basics/errors";
import type { ExpectedHostKey, HostKey } from "./host-key";

/**
 * The machine that a connection reached. An operation's later connections must reach the same machine (safety.md 4).
 */
export interface SshPeer {
    /**
     * The IP address. If a bastion resolves the name, this is the name, and only the host key identifies the machine.
     */
    readonly address: string;
    readonly hostKey: HostKey;
}

/**
 * The machine that a connection must reach: either the one that the operation first connected to, or any machine that
 * has a previously pinned host key.
 */
export type MachinePin = SshPeer | { readonly address?: undefined; readonly hostKey: ExpectedHostKey };

/** `remoteAddress`: the socket's remote address. Undefined if a proxy opened the connection. */
export function identifyPeer(host: string, remoteAddress: string | undefined, hostKey: HostKey): SshPeer {
    return { address: remoteAddress === undefined || isIP(host) !== 0 ? host : remoteAddress, hostKey };
}

export function peerKey({ address = "", hostKey: { fingerprint } }: MachinePin): string {
    return `${address} ${fingerprint}`;
}

/** `presentedKeys`: a description of the keys that the address now presents. */
export function changedHostError(
    host: string,
    { address, hostKey }: SshPeer,
    presentedKeys: string,
): OtherMachineError {
    return new OtherMachineError({
        stage: "connecting",
        host,
        what: `a different machine responded${address === host ? "" : ` at ${address}`}`,
        evidence: `when this operation began, the host key was ${hostKey.type} ${hostKey.fingerprint}\nnow it is ${presentedKeys}`,
        advice: adviceText([
            "Nothing was changed on that machine.",
            "During the operation, the address was reassigned or the machine got a new host key.",
            "Check which machine has the address, then run the command again.",
        ]),
        topic: "other-machine",
    });
}
