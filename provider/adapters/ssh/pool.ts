import type { Connection } from "../../model/inputs";
import { SshPool } from "./endpoint";
import type { HostView } from "../host";
import { RootShell } from "../host/root-shell";
import { UnboundSshHost } from "../host/ssh-host";

/** A pool of shared SSH connections. */
export interface HostPool {
    /**
     * Returns a host for one operation, which connects on first use. Hosts with the same address and settings share one
     * SSH connection. The host stays pinned to the first machine that responds. It needs no closing, because an idle
     * connection closes after a few seconds. `pinnedFingerprint`: the required host key fingerprint, if the connection
     * has no `hostKey`.
     */
    readonly openHost: (address: string, connection: Connection, pinnedFingerprint?: string) => HostView;
    /** Closes all connections immediately. */
    readonly closeAll: () => void;
}

export function createHostPool(): HostPool {
    const pool = new SshPool();
    return {
        openHost: (address, connection, pinnedFingerprint) => {
            const endpoint = pool.endpoint(
                address,
                connection,
                connection.hostKey === undefined ? pinnedFingerprint : undefined,
            );
            const shell = new RootShell(endpoint, address, connection.sudoPassword);
            return new UnboundSshHost(address, endpoint, shell);
        },
        closeAll: () => pool.closeAll(),
    };
}

/** The pool that this process's operations use. */
export const { openHost, closeAll } = createHostPool();
