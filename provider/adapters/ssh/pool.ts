import type { Connection } from "../../model/inputs";
import { SshPool } from "./endpoint";
import type { HostView } from "../host";
import { RootShell } from "../host/root-shell";
import { UnboundSshHost } from "../host/ssh-host";

/** SSH connections that are shared by all who open their hosts here, and end together. */
export interface Hosts {
    /**
     * A host for one operation. Nothing is dialled until it is used; all hosts opened with the same address and connection share
     * one SSH connection to a machine. The first machine that answers is the only one that it talks to, whatever the address leads
     * to later. There is nothing to close: an unused connection ends by itself after a few seconds.
     * `knownKey`: fingerprint of the key that it has to show, where the connection names none.
     */
    readonly openHost: (address: string, connection: Connection, knownKey?: string) => HostView;
    /** Ends all their SSH connections at once. */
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

/** Those of the operations of this process. */
export const { openHost, closeAll } = newHosts();
