import type { Connection } from "../../model/inputs";
import { SshPool } from "./endpoint";
import type { HostView } from "../host";
import { RootShell } from "../host/root-shell";
import { UnboundSshHost } from "../host/ssh-host";

/** A pool of shared SSH connections. */
export interface Hosts {
    /**
     * Returns a host for one operation, which connects on first use. Hosts with the same address and settings share one
     * SSH connection. The host stays pinned to the first machine that responds. It needs no closing, because an idle
     * connection closes after a few seconds. `knownKey`: the required host key fingerprint, if the connection has no
     * `hostKey`.
     */
    readonly openHost: (address: string, connection: Connection, knownKey?: string) => HostView;
    /** Closes all connections immediately. */
    readonly closeAll: () => void;
}

export function newHosts(): Hosts {
    const pool = new SshPool();
    return {
        openHost: (address, connection, knownKey) => {
            const endpoint = pool.endpoint(address, connection, knownKey);
            const shell = new RootShell(endpoint, address, connection.sudoPassword);
            return new UnboundSshHost(address, endpoint, shell);
        },
        closeAll: () => pool.closeAll(),
    };
}

/** The pool that this process's operations use. */
export const { openHost, closeAll } = newHosts();
