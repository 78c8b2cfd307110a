/**
 * Lets concurrent operations share SSH connections. For example, the joins of workers w1 and w2 both run commands on
 * controller c1, and can use the same connection to c1.
 *
 * A DNS name or an IP address can move to another machine during a run. So a caller can pass a "pin", which identifies
 * the machine that the caller expects. A pin always has an SSH host key. Once an operation has connected, its pin also
 * has the address that the connection reached.
 *
 * In this file, a "session" is an established SSH connection, and a "dial" is an attempt to establish a session.
 */
import { formatHostPort } from "../../model/addresses";
import { awaitWithDeadline, type Deadline } from "../../basics/deadline";
import {
    ConnectionError,
    isFailure,
    MAY_PASS,
    type MkeError,
    NO_CONNECTION,
    recover,
    withoutLocation,
} from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { SSH_DEFAULTS } from "../../model/options/ssh-settings";
import type { SshSettings } from "./credentials";
import { dial, type DialedConnection } from "./dial";
import { unreachableAdvice } from "./dial-failure";
import type { HostKey } from "./host-key";
import { isLateKey } from "./late-authorized-key";
import { type MachinePin, peerKey } from "./peer";
import type { Queue } from "../../basics/queue";
import { type OpenStream, resolveRoute } from "./route";
import { SshSession } from "./session";

/** Milliseconds until an idle session closes. A thousand open sessions would dominate memory use. */
const IDLE_TIME = 1_000;

/** The key in `pendingDials` for a dial without a pin. */
const UNPINNED_KEY = "";

export interface ServerAccess {
    readonly host: string;
    readonly sshSettings: SshSettings;
    /** Opens a stream through a bastion. Undefined for a direct TCP connection. */
    readonly openViaBastion: OpenStream | undefined;
    /** Limits the concurrent unauthenticated connections to one server. */
    readonly dialQueue: Queue;
}

/** The sessions for one host, port, user and set of credentials. Each machine gets a separate session. */
export class SharedConnections {
    /** Keyed by `peerKey`: the address and the host key fingerprint of the machine that the session reached. */
    private readonly openSessions = new Map<string, SshSession>();
    /** Keyed by the `peerKey` of the pin, so callers with the same pin share a dial. */
    private readonly pendingDials = new Map<string, Promise<SshSession>>();
    /** The latest failure that a dial reported. `timeoutError` quotes this text. */
    private lastFailure: string | undefined;
    /**
     * Set while a dial retries a rejected login. On a new VM, sshd can respond before cloud-init has installed the
     * authorized key. A caller that times out meanwhile gets this error instead of a generic timeout.
     */
    private rejection: MkeError | undefined;
    /** Counted across dials, so that a new dial does not start again with the shortest pause. */
    private rejectionCount = 0;
    private hasLoggedIn = false;
    /** By pinned fingerprint: the key that the host has presented instead, and that known_hosts vouches for. */
    private readonly confirmedKeys = new Map<string, HostKey>();
    private resolvedPort: number | undefined;
    private readonly idleTimers = new Map<SshSession, NodeJS.Timeout>();
    private readonly keepOpenHandles = new Set<object>();

    constructor(private readonly access: ServerAccess) {}

    /** Returns a session to the pinned machine, dialling if necessary. Without a pin, any machine is accepted. */
    async getSession(requested: MachinePin | undefined, deadline: Deadline): Promise<SshSession> {
        const confirmedKey = isStoredPin(requested) && this.confirmedKeys.get(requested.hostKey.fingerprint);
        const pin = confirmedKey ? { hostKey: confirmedKey } : requested;
        const key = pin === undefined ? UNPINNED_KEY : peerKey(pin);
        // Await only if there is a dial to wait for. An unconditional `await` would yield before this caller has added
        // its dial to `pendingDials`. A concurrent caller with a different pin would miss that dial and log in too.
        const otherDial = this.pendingSharedDial(key, pin);
        if (otherDial !== undefined) await this.waitForOtherDial(otherDial, deadline);
        for (;;) {
            const session = this.findOpenSession(pin);
            if (session !== undefined) return session;
            const isOwnAttempt = !this.pendingDials.has(key);
            const pendingDial = this.pendingDials.get(key) ?? this.startDial(key, pin, deadline);
            try {
                return await awaitWithDeadline(deadline, pendingDial, () => this.timeoutError(deadline));
            } catch (error) {
                // Another caller's dial may have had a shorter deadline, so retry if this caller has time left.
                const mayPass = isLateKey(error) || isFailure(error, MAY_PASS);
                if (isOwnAttempt || !mayPass || deadline.expired) throw error;
            }
        }
    }

    /** Starts a dial, and keeps it in `pendingDials` until it succeeds or fails. */
    private startDial(key: string, pin: MachinePin | undefined, deadline: Deadline): Promise<SshSession> {
        const pendingDial = this.connect(pin, deadline);
        const removePendingDial = (): void => void this.pendingDials.delete(key);
        this.pendingDials.set(key, pendingDial);
        pendingDial.then(removePendingDial, removePendingDial);
        return pendingDial;
    }

    /**
     * Finds a pending dial that was started with a different pin. That dial may reach a machine that this caller
     * accepts, which saves a second login. A caller does not wait for such a dial if its own pin has an address.
     */
    private pendingSharedDial(key: string, pin: MachinePin | undefined): Promise<SshSession> | undefined {
        const shouldNotWait =
            this.pendingDials.has(key) || pin?.address !== undefined || this.findOpenSession(pin) !== undefined;
        return shouldNotWait ? undefined : this.pendingDials.values().next().value;
    }

    private async waitForOtherDial(pendingDial: Promise<SshSession>, deadline: Deadline): Promise<void> {
        try {
            await awaitWithDeadline(deadline, pendingDial, () => this.timeoutError(deadline));
        } catch (error) {
            // Ignore the other dial's failure: that dial may have had a shorter deadline or expected another machine.
            if (deadline.expired) throw error;
        }
    }

    isSessionOpen(session: SshSession): boolean {
        return this.openSessions.get(peerKey(session.peer)) === session;
    }

    /** Keeps idle sessions open until the returned function is called. */
    keepOpen(): () => void {
        const handle = {};
        this.keepOpenHandles.add(handle);
        return () => {
            this.keepOpenHandles.delete(handle);
            for (const session of [...this.idleTimers.keys()]) this.scheduleIdleClose(session);
        };
    }

    close(): void {
        for (const session of [...this.openSessions.values()]) this.closeSession(session);
    }

    private findOpenSession(pin: MachinePin | undefined): SshSession | undefined {
        if (pin?.address !== undefined) return this.openSessions.get(peerKey(pin));
        const sessions = [...this.openSessions.values()];
        if (pin === undefined) return sessions.at(-1);
        return sessions.findLast(({ peer }) => peer.hostKey.fingerprint === pin.hostKey.fingerprint);
    }

    private async connect(pin: MachinePin | undefined, deadline: Deadline): Promise<SshSession> {
        const { host, sshSettings, openViaBastion, dialQueue } = this.access;
        const releaseSlot = await dialQueue.acquire(deadline, () => this.timeoutError(deadline));
        try {
            const reportingDeadline = deadline.withListener((failure) => {
                this.lastFailure = failure;
                deadline.reportStatus(failure);
            });
            const route = await resolveRoute(host, sshSettings, openViaBastion, deadline);
            this.resolvedPort = route.sshSettings.port;
            // `dial` retries a rejected login only on first contact, when the machine may still be booting.
            const target = { host, pin, isFirstContact: pin === undefined && !this.hasLoggedIn };
            const connection = await dial(target, route, reportingDeadline, (rejection) => {
                this.rejection = rejection;
                return (this.rejectionCount += 1);
            }).catch((error: unknown) => this.dialIfKnownHost(pin, error, reportingDeadline));
            this.hasLoggedIn = true;
            this.lastFailure = undefined;
            const session: SshSession = new SshSession(host, connection, {
                onBusy: () => this.cancelIdleTimer(session),
                onIdle: () => this.scheduleIdleClose(session),
                // The session is lost, or must not be used any more.
                onRetired: () => this.removeSession(session),
            });
            this.openSessions.set(peerKey(session.peer), session);
            this.scheduleIdleClose(session);
            return session;
        } finally {
            this.rejection = undefined;
            releaseSlot();
        }
    }

    /** As with `ssh`, known_hosts confirms a changed host key. Throws `failure` unless it does. */
    private async dialIfKnownHost(
        pin: MachinePin | undefined,
        failure: unknown,
        deadline: Deadline,
    ): Promise<DialedConnection> {
        const { host, sshSettings, openViaBastion } = this.access;
        const usesKnownHosts = Boolean(sshSettings.openSsh) && sshSettings.hostKey === undefined;
        if (!isFailure(failure, "host-key") || !isStoredPin(pin) || !usesKnownHosts) throw failure;
        const route = await resolveRoute(host, sshSettings, openViaBastion, deadline, { isStrict: true });
        const dialled = dial({ host, pin: undefined, isFirstContact: false }, route, deadline, () => 0);
        const connection = await recover(dialled, NO_CONNECTION, () => Promise.reject(failure));
        this.confirmedKeys.set(pin.hostKey.fingerprint, connection.peer.hostKey);
        return connection;
    }

    private cancelIdleTimer(session: SshSession): void {
        clearTimeout(this.idleTimers.get(session));
        this.idleTimers.delete(session);
    }

    private scheduleIdleClose(session: SshSession): void {
        if (!this.isSessionOpen(session)) return session.close();
        this.cancelIdleTimer(session);
        const timer = setTimeout(() => {
            if (this.keepOpenHandles.size === 0) this.closeSession(session);
        }, IDLE_TIME);
        timer.unref();
        this.idleTimers.set(session, timer);
    }

    private removeSession(session: SshSession): void {
        this.cancelIdleTimer(session);
        if (this.isSessionOpen(session)) this.openSessions.delete(peerKey(session.peer));
    }

    private closeSession(session: SshSession): void {
        this.removeSession(session);
        session.close();
    }

    /** `input` names the resource input that set the deadline, such as `timeouts.connect`. */
    private timeoutError({ input }: Deadline): MkeError {
        if (this.rejection !== undefined) return this.rejection;
        const port = this.resolvedPort ?? this.access.sshSettings.port ?? SSH_DEFAULTS.port;
        const { host } = this.access;
        const reason = withoutLocation(firstLine(this.lastFailure ?? "no response"), host, "connecting")
            // A bastion's failure names this host as its destination.
            .replace(`connecting to ${formatHostPort({ host, port })} on `, "through ");
        return new ConnectionError({
            stage: "connecting",
            host,
            what: `timed out connecting to port ${port}${input === undefined ? "" : ` (${input})`}: ${reason}`,
            ...unreachableAdvice({ port, input }),
        });
    }
}

/** A pin with an address comes from this operation's own connection, and never gives way. */
function isStoredPin(pin: MachinePin | undefined): pin is MachinePin {
    return pin !== undefined && pin.address === undefined;
}
