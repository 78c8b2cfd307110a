/** How dial.ts asks either SSH client to log in. */
import type { Duplex } from "node:stream";
import type { DialFailureDiagnoser } from "./dial-failure";
import type { ExpectedHostKey, HostKey } from "./host-key";
import type { Transport } from "./transport";

/** One handshake and login. */
export interface LoginRequest {
    /** Leads to the SSH server. It may still be connecting. */
    readonly socket: Duplex;
    /** The types of host key to request, best first. */
    readonly keyTypes: readonly string[];
    /** The client must not log in to a host that presents another key. */
    readonly expectedKey: ExpectedHostKey | undefined;
    readonly diagnoser: DialFailureDiagnoser;
    /** Must be called with the key that the host presented. Returns false if it is not the expected key. */
    readonly onHostKey: (key: HostKey) => boolean;
    readonly onReady: (transport: Transport) => void;
    readonly onFailure: (error: Error) => void;
}

/** Returns a function that aborts the login, or closes the connection. */
export type StartLogin = (request: LoginRequest) => () => void;
