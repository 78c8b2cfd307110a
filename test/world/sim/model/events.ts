/** The event log of a simulation, on which tests make their assertions. */
import type { SimClock } from "./clock";

/** One event with its simulated time. */
export interface SimEvent {
    /** The simulated seconds since the start. */
    readonly time: number;
    readonly kind:
        /** A provider script ran on a host. `detail` is the script's name. */
        | "program"
        /** A script's identity check found the wrong machine, so the script did nothing. */
        | "refused"
        /** A file was uploaded to or downloaded from a host. */
        | "stream"
        /** A client wrote to the Kubernetes API. `detail` is the method and path. */
        | "api-write"
        /** A client changed etcd's membership, leadership or data. */
        | "etcd-write"
        /** The member list changed. `detail` is the member as `etcdctl member list` prints it. */
        | "etcd"
        /** An EtcdMember or ControlNode changed. */
        | "object"
        /** A Node changed. `detail` is `<name> Ready`, `<name> NotReady` or `<name> deleted`. */
        | "node"
        /** The power, services or other state of a host changed. */
        | "host"
        /** The etcd leader or the k0s leader changed. */
        | "leader"
        /** An invariant was violated. */
        | "problem";
    readonly host?: string;
    readonly detail: string;
    /** Details of the event, such as the variables that a script received. */
    readonly values?: Readonly<Record<string, string>>;
}

export class EventLog {
    readonly all: SimEvent[] = [];
    /** Called for each new event. */
    listener: ((event: SimEvent) => void) | undefined;
    /** Called before `listener`, which tests replace, and which may change the simulation. */
    auditor: ((event: SimEvent) => void) | undefined;
    /** Called before each of the provider's scripts runs. */
    beforeScript: (() => void) | undefined;

    constructor(private readonly clock: SimClock) {}

    add(kind: SimEvent["kind"], detail: string, fields: Pick<SimEvent, "host" | "values"> = {}): void {
        const event = { time: this.clock.now, kind, detail, ...fields };
        this.all.push(event);
        this.auditor?.(event);
        this.listener?.(event);
    }

    ofKind(...kinds: readonly SimEvent["kind"][]): SimEvent[] {
        return this.all.filter((event) => kinds.includes(event.kind));
    }
}
