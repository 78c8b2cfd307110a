import { before, type Deadline } from "../../basics/deadline";
import { ConnectionError, MkeError } from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { DEFAULT_LOGIN } from "../../model/ssh-login";
import type { Login } from "./credentials";
import { dial } from "./dial";
import { noWayAdvice } from "./failure";
import { LateKeyError } from "./late-key";
import { type Bound, originKey } from "./origin";
import type { Queue } from "../../basics/queue";
import { type OpenStream, resolveRoute } from "./route";
import { SshSession } from "./session";

/** An unused connection that nobody keeps stays this long: a thousand of them would take more memory than all else. */
const IDLE_TIME = 1_000;

/** Key of the connection that is dialled where it does not matter yet which machine answers. */
const ANY = "";

/** How to reach an SSH server: see `SshPool`. */
export interface Way {
    readonly host: string;
    readonly login: Login;
    /** Through a bastion; undefined: an own TCP connection. */
    readonly open: OpenStream | undefined;
    /** Connections to one server that are not logged in yet are limited. */
    readonly slot: Queue;
}

/** What all operations with one (address, port, user, credentials) share: a connection to each machine that answered there. */
export class SharedConnections {
    private readonly living = new Map<string, SshSession>();
    private readonly dialling = new Map<string, Promise<SshSession>>();
    /** Of the dialling that goes on. */
    private lastFailure: string | undefined;
    /** Set while the dialling waits for a key to be installed. */
    private rejection: LateKeyError | undefined;
    private hasLoggedIn = false;
    private resolvedPort: number | undefined;
    private readonly idleTimers = new Map<SshSession, NodeJS.Timeout>();
    private readonly keepers = new Set<object>();

    constructor(private readonly way: Way) {}

    /** A living connection, dialled where there is none. `bound`: whom it must end at; undefined: whoever answers. */
    async connected(bound: Bound | undefined, deadline: Deadline): Promise<SshSession> {
        const key = bound === undefined ? ANY : originKey(bound);
        // Nothing is awaited where there is no other one, or two who come at once would both dial.
        const other = this.dialledForOthers(key, bound);
        if (other !== undefined) await this.ended(other, deadline);
        for (;;) {
            const session = this.livingTo(bound);
            if (session !== undefined) return session;
            const own = !this.dialling.has(key);
            const dialling = this.dialling.get(key) ?? this.connect(bound, deadline);
            if (own) {
                const ended = (): void => void this.dialling.delete(key);
                this.dialling.set(key, dialling);
                dialling.then(ended, ended);
            }
            try {
                return await before(deadline, dialling, () => this.gaveUp(deadline));
            } catch (error) {
                // Somebody with less time dialled: try with ours.
                const retryable = error instanceof LateKeyError || (error instanceof MkeError && error.retryable);
                if (own || !retryable || deadline.expired) throw error;
            }
        }
    }

    /** A machine costs one login: whoever is bound to no address may have the connection that is dialled for somebody else. */
    private dialledForOthers(key: string, bound: Bound | undefined): Promise<SshSession> | undefined {
        const isOwn = this.dialling.has(key) || bound?.address !== undefined || this.livingTo(bound) !== undefined;
        return isOwn ? undefined : [...this.dialling.values()][0];
    }

    private async ended(dialling: Promise<SshSession>, deadline: Deadline): Promise<void> {
        try {
            await before(deadline, dialling, () => this.gaveUp(deadline));
        } catch (error) {
            // It may have had less time, or have met another machine than it was bound to.
            if (deadline.expired) throw error;
        }
    }

    isLiving(session: SshSession): boolean {
        return this.living.get(originKey(session.origin)) === session;
    }

    /** Connections stay until it is given back, however long nothing goes over them. */
    keep(): () => void {
        const keeper = {};
        this.keepers.add(keeper);
        return () => {
            this.keepers.delete(keeper);
            for (const session of [...this.idleTimers.keys()]) this.idle(session);
        };
    }

    close(): void {
        for (const session of [...this.living.values()]) this.end(session);
    }

    private livingTo(bound: Bound | undefined): SshSession | undefined {
        if (bound?.address !== undefined) return this.living.get(originKey(bound));
        const sessions = [...this.living.values()];
        return sessions.findLast(
            ({ origin: { hostKey } }) => (bound?.hostKey ?? hostKey).fingerprint === hostKey.fingerprint,
        );
    }

    private async connect(bound: Bound | undefined, deadline: Deadline): Promise<SshSession> {
        const { host, login, open, slot } = this.way;
        const leave = await slot.enter(deadline, () => this.gaveUp(deadline));
        try {
            const heard = deadline.heardBy((failure) => {
                this.lastFailure = failure;
                deadline.tell(failure);
            });
            const route = await resolveRoute(host, login, open, deadline);
            this.resolvedPort = route.login.port;
            const target = { host, bound, isFirstContact: bound === undefined && !this.hasLoggedIn };
            const dialed = await dial(target, route, heard, (rejection) => (this.rejection = rejection));
            this.hasLoggedIn = true;
            this.lastFailure = undefined;
            const session: SshSession = new SshSession(host, dialed, {
                onBusy: () => this.busy(session),
                onIdle: () => this.idle(session),
                onRetired: () => this.forget(session),
            });
            this.living.set(originKey(session.origin), session);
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
        if (!this.isLiving(session)) return session.close();
        this.busy(session);
        const timer = setTimeout(() => this.keepers.size === 0 && this.end(session), IDLE_TIME);
        timer.unref();
        this.idleTimers.set(session, timer);
    }

    private forget(session: SshSession): void {
        this.busy(session);
        if (this.isLiving(session)) this.living.delete(originKey(session.origin));
    }

    private end(session: SshSession): void {
        this.forget(session);
        session.close();
    }

    private gaveUp({ input }: Deadline): ConnectionError {
        if (this.rejection !== undefined) return this.rejection;
        const port = this.resolvedPort ?? this.way.login.port ?? DEFAULT_LOGIN.port;
        const why = this.lastFailure === undefined ? "no response" : firstLine(this.lastFailure);
        return new ConnectionError({
            stage: "connecting",
            host: this.way.host,
            what: `timed out connecting to port ${port}${input === undefined ? "" : ` (${input})`}: ${why}`,
            advice: noWayAdvice({ port, input }),
        });
    }
}
