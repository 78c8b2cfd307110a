import { isIP } from "node:net";
import { OtherMachineError } from "../../basics/errors";
import type { ExpectedHostKey, HostKey } from "./host-key";

/** Where a connection ended: what the later ones of its operation must end at, too (safety.md 4). */
export interface Origin {
    /** IP address; the name itself where a bastion resolves it, so that the host key alone tells. */
    readonly address: string;
    readonly hostKey: HostKey;
}

/** Whom a connection may end at: where the first one of its operation did, or any machine with a key that is known from before. */
export type Bound = Origin | { readonly address?: undefined; readonly hostKey: ExpectedHostKey };

/** `reached`: the address of the TCP connection; undefined where it was not ours. */
export function originOf(host: string, reached: string | undefined, hostKey: HostKey): Origin {
    return { address: reached === undefined || isIP(host) !== 0 ? host : reached, hostKey };
}

export function originKey({ address = "", hostKey: { fingerprint } }: Bound): string {
    return `${address} ${fingerprint}`;
}

/** `shown`: the keys that are shown there by now, in words. */
export function movedAway(host: string, { address, hostKey }: Origin, shown: string): OtherMachineError {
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
