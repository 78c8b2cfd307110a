import { randomBytes } from "node:crypto";
import type { Duplex } from "node:stream";
import { Deadline } from "../../basics/deadline";
import { ConnectionError, isDropped, isFailure, isTransient, UNREACHABLE } from "../../basics/errors";
import type { HostPort } from "../k0s/api-address";
import { Relay } from "./relay";
import { isRelayAddress, relayCommandLine } from "./relay-command";
import type { RemoteCommand } from "./remote-command";
import type { SharedConnections } from "./shared-connections";

/** Starts a relay's command on a login to the pinned machine. Undefined if that login has no free session. */
export type StartRelay = (
    login: SharedConnections,
    commandLine: string,
    deadline: Deadline,
) => Promise<RemoteCommand | undefined>;

/**
 * Opens TCP connections from a host whose sshd forbids port forwarding. Each is carried by a command, the "relay".
 *
 * A relay occupies one of a login's `MaxSessions` for as long as its connection is open, and the lock's renewal needs
 * such a connection. So relays never use the login on which scripts run, and never wait for a session: if all are
 * taken, the next login is opened.
 */
export class CommandTunnel {
    private readonly logins: SharedConnections[] = [];

    constructor(
        private readonly host: string,
        private readonly newLogin: () => SharedConnections,
    ) {}

    /** With a `startDeadline`, the time that the relay needs to start does not count against `deadline`. */
    async connect(target: HostPort, start: StartRelay, deadline: Deadline, startDeadline?: Deadline): Promise<Duplex> {
        if (!isRelayAddress(target.host)) {
            const what = `${JSON.stringify(target.host)} is not an IP address or a host name`;
            throw new ConnectionError({ stage: "opening a tunnel", host: this.host, what });
        }
        const { remaining } = deadline;
        const marker = randomBytes(8).toString("hex");
        const command = await this.startOnFreeLogin(relayCommandLine(target, marker), start, startDeadline ?? deadline);
        const relay = new Relay(command, this.host, target, marker);
        await relay.started(startDeadline ?? deadline);
        return relay.connected(startDeadline === undefined ? deadline : Deadline.after(remaining));
    }

    /** Keeps the first login open while it is idle, until the returned function is called. */
    keepOpen(): () => void {
        return this.loginAt(0).keepOpen();
    }

    close(): void {
        for (const login of this.logins) login.close();
    }

    /** This ends, because a login without any command either has a free session or throws. */
    private async startOnFreeLogin(commandLine: string, start: StartRelay, deadline: Deadline): Promise<RemoteCommand> {
        try {
            for (let index = 0; ; index += 1) {
                const command = await start(this.loginAt(index), commandLine, deadline);
                if (command !== undefined) return command;
            }
        } catch (error) {
            if (!isFailure(error, UNREACHABLE, "timeout")) throw error;
            const kind = isDropped(error) ? "dropped" : "no-response";
            throw new ConnectionError({ ...error.details, source: "tunnel", kind, isTransient: isTransient(error) });
        }
    }

    private loginAt(index: number): SharedConnections {
        return (this.logins[index] ??= this.newLogin());
    }
}
