/** The two inputs for hardened hosts, which a stored connection borrows from the current program. */
import type { Connection } from "../inputs";
import { objectOrEmpty } from "../raw-object";

export interface BorrowingConnection extends Connection {
    /**
     * Use `tunnel: "command"` once the host has forbidden port forwarding. An old host that allows forwarding may have no
     * bash. This is not an input, and is never stored.
     */
    readonly mayBorrowTunnel?: boolean;
}

/** `lender`: a `connection` input, which may be unknown in a preview. */
export function hasAccessToLend(lender: unknown): boolean {
    return usesTunnel(lender) || usesClient(lender);
}

/** A connection without `openSsh`, or with a login password, keeps the built-in client. */
export function borrowAccess(stored: Connection, lender: unknown): BorrowingConnection {
    const { openSsh = false, tunnel, password } = stored;
    const borrowsClient = usesClient(lender) && openSsh !== false && password === undefined;
    return {
        ...stored,
        ...(borrowsClient && { openSsh: { ...objectOrEmpty(openSsh), client: true } }),
        ...(usesTunnel(lender) && tunnel === undefined && { mayBorrowTunnel: true }),
    };
}

function usesTunnel(connection: unknown): boolean {
    return objectOrEmpty(connection)["tunnel"] === "command";
}

function usesClient(connection: unknown): boolean {
    return objectOrEmpty(objectOrEmpty(connection)["openSsh"])["client"] === true;
}
