/** The state and services that all parts of one simulation share. */
import type { Duplex } from "node:stream";
import type { SimCluster } from "../k0s/cluster";
import type { K0sDaemon } from "../k0s/daemon";
import type { SimClock } from "./clock";
import type { EventLog } from "./events";
import type { SimHost } from "./host";
import type { Network } from "./network";
import type { PkiPool } from "./pki";
import type { Random } from "./random";
import type { Requests } from "./requests";
import type { Unit } from "./units";

export interface SimWorld {
    readonly clock: SimClock;
    readonly random: Random;
    readonly events: EventLog;
    readonly network: Network;
    readonly requests: Requests;
    readonly pkiPool: PkiPool;
    readonly clusters: SimCluster[];
    /** The files that hosts can download, by URL. */
    readonly downloads: Map<string, Buffer>;
    /** Whether each new Node briefly becomes NotReady once, as real Nodes do. */
    readonly flapNewNodes: boolean;
    /** The seconds by which the clocks of all machines are ahead of this process's clock. */
    readonly clockSkew: number;
    /** The servers that accept connections to a controller's ports. */
    readonly servers: Record<"api" | "etcd", (host: SimHost, stream: Duplex) => void>;
    newDaemon(unit: Unit): K0sDaemon;
    /** Runs the timers that are due, then runs the action with the clock stopped. */
    runAtomically<T>(action: () => T): T;
    /** Closes all open connections of the machine. */
    disconnect(host: SimHost): void;
}
