import { awaitWithDeadline, type Deadline } from "../../basics/deadline";
import { ConnectionError, MkeError } from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { SSH_DEFAULTS } from "../../model/ssh-settings";
import type { SshSettings } from "./credentials";
import { dial } from "./dial";
import { unreachableAdvice } from "./dial-failure";
import { LateKeyError } from "./late-authorized-key";
import { type MachinePin, peerKey } from "./peer";
import type { Queue } from "../../basics/queue";
import { type OpenStream, resolveRoute } from "./route";
import { SshSession } from "./session";

/**
 * Milliseconds until an idle connection closes, unless `keepOpen` holds it. A thousand open connections would dominate
 * memory use.
 */
const IDLE_TIME = 1_000;

/** The key of a connection attempt that is not pinned to a machine. */
const UNPINNED_KEY = "";

/** How to reach an SSH server: see `SshPool`. */
export interface ServerAccess {
    readonly host: string;
    readonly sshSettings: SshSettings;
    /** Opens a stream through a bastion. Undefined for a direct TCP connection. */
    readonly openViaBastion: OpenStream | undefined;
    /** Limits the concurrent unauthenticated connections to one server. */
    readonly dialQueue: Queue;
}

/**
 * The connections for one address, port, user and set of credentials, shared by all operations. An address can lead to
 * different machines over time, so there is one connection per machine.
 */
export class SharedConnections {
    private readonly openSessions = new Map<string, SshSession>();
    private readonly pendingDials = new Map<string, Promise<SshSession>>();
    /** The latest failure of the current connection attempts. */
    private lastFailure: string | undefined;
    /** Set while rejected logins are retried, because a new machine may still install the authorized key. */
    private rejection: LateKeyError | undefined;
    private hasLoggedIn = false;
    private resolvedPort: number | undefined;
    private readonly idleTimers = new Map<SshSession, NodeJS.Timeout>();
    private readonly keepOpenHandles = new Set<object>();

    constructor(private readonly access: ServerAccess) {}

    /**
     * Returns an open connection, connecting if necessary. `pin`: the machine that it must reach; undefined accepts
     * any.
     */
    async getSession(pin: MachinePin | undefined, deadline: Deadline): Promise<SshSession> {
        const key = pin === undefined ? UNPINNED_KEY : peerKey(pin);
        // Do not await unless another attempt is pending. An `await` yields before this caller has registered its own
        // attempt, so two concurrent callers would both connect.
        const otherDial = this.pendingSharedDial(key, pin);
        if (otherDial !== undefined) await this.waitForOtherDial(otherDial, deadline);
        for (;;) {
            const session = this.findOpenSession(pin);
            if (session !== undefined) return session;
            const isOwnAttempt = !this.pendingDials.has(key);
            const pendingDial = this.pendingDials.get(key) ?? this.connect(pin, deadline);
            if (isOwnAttempt) {
                const removePendingDial = (): void => void this.pendingDials.delete(key);
                this.pendingDials.set(key, pendingDial);
                pendingDial.then(removePendingDial, removePendingDial);
            }
            try {
                return await awaitWithDeadline(deadline, pendingDial, () => this.timeoutError(deadline));
            } catch (error) {
                // Another caller's attempt may have had a shorter deadline, so retry if this caller has time left.
                const retryable = error instanceof LateKeyError || (error instanceof MkeError && error.retryable);
                if (isOwnAttempt || !retryable || deadline.expired) throw error;
            }
        }
    }

    /**
     * Finds another caller's pending connection attempt that is worth waiting for. A caller that is not pinned to an
     * address may be able to reuse that connection, which saves a second login.
     */
    private pendingSharedDial(key: string, pin: MachinePin | undefined): Promise<SshSession> | undefined {
        const shouldNotWait =
            this.pendingDials.has(key) || pin?.address !== undefined || this.findOpenSession(pin) !== undefined;
        return shouldNotWait ? undefined : [...this.pendingDials.values()][0];
    }

    private async waitForOtherDial(pendingDial: Promise<SshSession>, deadline: Deadline): Promise<void> {
        try {
            await awaitWithDeadline(deadline, pendingDial, () => this.timeoutError(deadline));
        } catch (error) {
            // Ignore the other attempt's failure: it may have had a shorter deadline, or expected a different machine.
            if (deadline.expired) throw error;
        }
    }

    isSessionOpen(session: SshSession): boolean {
        return this.openSessions.get(peerKey(session.peer)) === session;
    }

    /** Keeps idle connections open until the returned function is called. */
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
        return sessions.findLast(
            ({ peer: { hostKey } }) => (pin?.hostKey ?? hostKey).fingerprint === hostKey.fingerprint,
        );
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
            const target = { host, pin, isFirstContact: pin === undefined && !this.hasLoggedIn };
            const connection = await dial(
                target,
                route,
                reportingDeadline,
                (rejection) => (this.rejection = rejection),
            );
            this.hasLoggedIn = true;
            this.lastFailure = undefined;
            const session: SshSession = new SshSession(host, connection, {
                onBusy: () => this.cancelIdleTimer(session),
                onIdle: () => this.scheduleIdleClose(session),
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

    private cancelIdleTimer(session: SshSession): void {
        clearTimeout(this.idleTimers.get(session));
        this.idleTimers.delete(session);
    }

    private scheduleIdleClose(session: SshSession): void {
        if (!this.isSessionOpen(session)) return session.close();
        this.cancelIdleTimer(session);
        const timer = setTimeout(() => this.keepOpenHandles.size === 0 && this.closeSession(session), IDLE_TIME);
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

    private timeoutError({ input }: Deadline): ConnectionError {
        if (this.rejection !== undefined) return this.rejection;
        const port = this.resolvedPort ?? this.access.sshSettings.port ?? SSH_DEFAULTS.port;
        const reason = this.lastFailure === undefined ? "no response" : firstLine(this.lastFailure);
        return new ConnectionError({
            stage: "connecting",
            host: this.access.host,
            what: `timed out connecting to port ${port}${input === undefined ? "" : ` (${input})`}: ${reason}`,
            advice: unreachableAdvice({ port, input }),
        });
    }
}
