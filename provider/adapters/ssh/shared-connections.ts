import { before, type Deadline } from "../../basics/deadline";
import { ConnectionError, MkeError } from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { DEFAULT_LOGIN } from "../../model/ssh-login";
import type { Login } from "./credentials";
import { dial } from "./dial";
import { unreachableAdvice } from "./failure";
import { LateKeyError } from "./late-key";
import { type Bound, originKey } from "./origin";
import type { Queue } from "../../basics/queue";
import { type OpenStream, resolveRoute } from "./route";
import { SshSession } from "./session";

/**
 * Milliseconds until an idle connection closes, unless `keep` holds it. A thousand open connections would dominate
 * memory use.
 */
const IDLE_TIME = 1_000;

/** The key of a connection attempt that is not pinned to a machine. */
const ANY = "";

/** How to reach an SSH server: see `SshPool`. */
export interface ServerAccess {
    readonly host: string;
    readonly login: Login;
    /** Opens a stream through a bastion. Undefined for a direct TCP connection. */
    readonly open: OpenStream | undefined;
    /** Limits the concurrent unauthenticated connections to one server. */
    readonly slot: Queue;
}

/**
 * The connections for one address, port, user and set of credentials, shared by all operations. An address can lead to
 * different machines over time, so there is one connection per machine.
 */
export class SharedConnections {
    private readonly openSessions = new Map<string, SshSession>();
    private readonly dialling = new Map<string, Promise<SshSession>>();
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
     * Returns an open connection, connecting if necessary. `bound`: the machine that it must reach; undefined accepts
     * any.
     */
    async connected(bound: Bound | undefined, deadline: Deadline): Promise<SshSession> {
        const key = bound === undefined ? ANY : originKey(bound);
        // Do not await unless another attempt is pending. An `await` yields before this caller has registered its own
        // attempt, so two concurrent callers would both connect.
        const other = this.pendingSharedDial(key, bound);
        if (other !== undefined) await this.ended(other, deadline);
        for (;;) {
            const session = this.openSessionTo(bound);
            if (session !== undefined) return session;
            const isOwnAttempt = !this.dialling.has(key);
            const dialling = this.dialling.get(key) ?? this.connect(bound, deadline);
            if (isOwnAttempt) {
                const ended = (): void => void this.dialling.delete(key);
                this.dialling.set(key, dialling);
                dialling.then(ended, ended);
            }
            try {
                return await before(deadline, dialling, () => this.timeoutError(deadline));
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
    private pendingSharedDial(key: string, bound: Bound | undefined): Promise<SshSession> | undefined {
        const isOwn = this.dialling.has(key) || bound?.address !== undefined || this.openSessionTo(bound) !== undefined;
        return isOwn ? undefined : [...this.dialling.values()][0];
    }

    private async ended(dialling: Promise<SshSession>, deadline: Deadline): Promise<void> {
        try {
            await before(deadline, dialling, () => this.timeoutError(deadline));
        } catch (error) {
            // Ignore the other attempt's failure: it may have had a shorter deadline, or expected a different machine.
            if (deadline.expired) throw error;
        }
    }

    isSessionOpen(session: SshSession): boolean {
        return this.openSessions.get(originKey(session.origin)) === session;
    }

    /** Keeps idle connections open until the returned function is called. */
    keep(): () => void {
        const keeper = {};
        this.keepOpenHandles.add(keeper);
        return () => {
            this.keepOpenHandles.delete(keeper);
            for (const session of [...this.idleTimers.keys()]) this.idle(session);
        };
    }

    close(): void {
        for (const session of [...this.openSessions.values()]) this.end(session);
    }

    private openSessionTo(bound: Bound | undefined): SshSession | undefined {
        if (bound?.address !== undefined) return this.openSessions.get(originKey(bound));
        const sessions = [...this.openSessions.values()];
        return sessions.findLast(
            ({ origin: { hostKey } }) => (bound?.hostKey ?? hostKey).fingerprint === hostKey.fingerprint,
        );
    }

    private async connect(bound: Bound | undefined, deadline: Deadline): Promise<SshSession> {
        const { host, login, open, slot } = this.access;
        const leave = await slot.enter(deadline, () => this.timeoutError(deadline));
        try {
            const reportingDeadline = deadline.withListener((failure) => {
                this.lastFailure = failure;
                deadline.reportStatus(failure);
            });
            const route = await resolveRoute(host, login, open, deadline);
            this.resolvedPort = route.login.port;
            const target = { host, bound, isFirstContact: bound === undefined && !this.hasLoggedIn };
            const dialed = await dial(target, route, reportingDeadline, (rejection) => (this.rejection = rejection));
            this.hasLoggedIn = true;
            this.lastFailure = undefined;
            const session: SshSession = new SshSession(host, dialed, {
                onBusy: () => this.busy(session),
                onIdle: () => this.idle(session),
                onRetired: () => this.forget(session),
            });
            this.openSessions.set(originKey(session.origin), session);
            this.idle(session);
            return session;
        } finally {
            this.rejection = undefined;
            leave();
        }
    }

    private busy(session: SshSession): void {
        clearTimeout(this.idleTimers.get(session));
        this.idleTimers.delete(session);
    }

    private idle(session: SshSession): void {
        if (!this.isSessionOpen(session)) return session.close();
        this.busy(session);
        const timer = setTimeout(() => this.keepOpenHandles.size === 0 && this.end(session), IDLE_TIME);
        timer.unref();
        this.idleTimers.set(session, timer);
    }

    private forget(session: SshSession): void {
        this.busy(session);
        if (this.isSessionOpen(session)) this.openSessions.delete(originKey(session.origin));
    }

    private end(session: SshSession): void {
        this.forget(session);
        session.close();
    }

    private timeoutError({ input }: Deadline): ConnectionError {
        if (this.rejection !== undefined) return this.rejection;
        const port = this.resolvedPort ?? this.access.login.port ?? DEFAULT_LOGIN.port;
        const why = this.lastFailure === undefined ? "no response" : firstLine(this.lastFailure);
        return new ConnectionError({
            stage: "connecting",
            host: this.access.host,
            what: `timed out connecting to port ${port}${input === undefined ? "" : ` (${input})`}: ${why}`,
            advice: unreachableAdvice({ port, input }),
        });
    }
}
