import { isIP } from "node:net";
import { OtherMachineError } from "../../basics/errors";
import type { ExpectedHostKey, HostKey } from "./host-key";

/**
 * The machine that a connection reached. An operation's later connections must reach the same machine (safety.md 4).
 */
export interface Origin {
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
export type Bound = Origin | { readonly address?: undefined; readonly hostKey: ExpectedHostKey };

/** `reached`: the socket's remote address. Undefined if a proxy opened the connection. */
export function originOf(host: string, reached: string | undefined, hostKey: HostKey): Origin {
    return { address: reached === undefined || isIP(host) !== 0 ? host : reached, hostKey };
}

export function originKey({ address = "", hostKey: { fingerprint } }: Bound): string {
    return `${address} ${fingerprint}`;
}

/** `shown`: a description of the keys that the address now presents. */
export function changedHostError(host: string, { address, hostKey }: Origin, shown: string): OtherMachineError {
    return new OtherMachineError({
        stage: "connecting",
        host,
        what:
            `a different machine responded${address === host ? "" : ` at ${address}`}: when this operation began, the host key was ` +
            `${hostKey.type} ${hostKey.fingerprint}, and now it is ${shown}`,
        advice:
            "Nothing was changed on that machine. During the operation, the address was reassigned or the machine got a new " +
            "host key. Check which machine has the address, then run the command again.",
        topic: "other-machine",
    });
}
