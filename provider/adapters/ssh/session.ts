import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { formatHostPort } from "../../model/addresses";
import { awaitWithDeadline, type Deadline, timerDelay } from "../../basics/deadline";
import { ConnectionError, forwardingForbiddenError, MkeError, TimeoutError, messageOf } from "../../basics/errors";
import type { DialedConnection } from "./dial";
import { describeConnectionError } from "./dial-failure";
import type { SshPeer } from "./peer";
import { waitForExit, type RemoteCommand } from "./remote-command";
import type { Channel, Transport } from "./transport";
import { Queue } from "../../basics/queue";

/**
 * Each running command occupies one sshd session, and sshd allows ten per connection by default (MaxSessions).
 * Forwarded ports do not count. In this file's comments, "session" has sshd's meaning, not that of `SshSession`.
 */
const MAX_COMMANDS = 8;

/** Milliseconds to wait for an aborted command's channel to close. After that, the connection gets no new work. */
const CLOSE_TIMEOUT = 5_000;

/**
 * sshd still counts a session briefly after the client has seen its channel close. For this many milliseconds after a
 * close, a refused session is therefore retried every `SESSION_RETRY_PAUSE` milliseconds.
 */
const SESSION_RELEASE_TIME = 5_000;
const SESSION_RETRY_PAUSE = 50;

/** Reason codes for a failure to open a channel (RFC 4254 5.1). */
const ADMINISTRATIVELY_PROHIBITED = 1;
const CONNECT_FAILED = 2;
/** With CONNECT_FAILED, OpenSSH gives the cause: "Connection refused", "No route to host" or "Connection timed out". */
const REFUSED = /connection refused/i;

export interface SshSessionEvents {
    /** `onIdle` is called when the last channel closes, and `onBusy` when the first one opens. */
    readonly onIdle: () => void;
    readonly onBusy: () => void;
    /** Called once, when the connection is lost or must not be used any more. */
    readonly onRetired: () => void;
}

/** An established SSH connection, which runs commands and forwards ports within their deadlines. */
export class SshSession {
    readonly peer: SshPeer;
    readonly user: string;
    private readonly client: Transport;
    private readonly disconnect: () => void;
    private readonly commandSlots = new Queue(MAX_COMMANDS);
    /** The callbacks that abort each command and port forward if the connection is lost. */
    private readonly abortOnLoss = new Set<(error: MkeError) => void>();
    private openChannels = 0;
    /** Why the connection was lost, if it was. */
    private lostReason: string | undefined;
    private isRetired = false;
    /** When the last command's channel closed. */
    private lastClosedAt = -Infinity;

    constructor(
        readonly host: string,
        { client, peer, user, disconnect }: DialedConnection,
        private readonly events: SshSessionEvents,
    ) {
        this.client = client;
        this.disconnect = disconnect;
        this.peer = peer;
        this.user = user;
        client.on("error", (error) => this.markLost(describeConnectionError(error)));
        client.once("close", () => this.markLost("the connection was closed"));
    }

    /**
     * Starts a command. The channel closes, and `onAbort` is called, when the deadline passes or the connection breaks.
     */
    async exec(commandLine: string, deadline: Deadline, onAbort: (error: MkeError) => void): Promise<RemoteCommand> {
        for (;;) {
            const command = await this.tryExec(commandLine, deadline, (channel, releaseSlot) =>
                this.watchCommand(channel, deadline, onAbort, releaseSlot),
            );
            if (command !== undefined) return command;
        }
    }

    /**
     * Starts a command whose channel is used like a port forward, and so outlives the deadline. Returns undefined instead
     * of waiting for another command's session.
     */
    async startRelay(commandLine: string, deadline: Deadline): Promise<RemoteCommand | undefined> {
        while (this.commandSlots.hasFreeSlot) {
            const command = await this.tryExec(commandLine, deadline, (channel, releaseSlot) => {
                channel.stderr.on("error", () => undefined);
                channel.once("close", releaseSlot);
                this.watchForward(channel);
                return { channel, exit: waitForExit(channel) };
            });
            if (command !== undefined) return command;
        }
        return undefined;
    }

    /** Returns undefined if sshd has refused the session, and another attempt can succeed. */
    private async tryExec(
        commandLine: string,
        deadline: Deadline,
        attach: (channel: Channel, releaseSlot: () => void) => RemoteCommand,
    ): Promise<RemoteCommand | undefined> {
        const releaseSlot = await this.commandSlots.acquire(deadline, () =>
            this.timeoutError("timed out waiting for a free SSH session", deadline),
        );
        const onClosed = (): void => {
            this.lastClosedAt = performance.now();
            releaseSlot();
        };
        try {
            return await this.openChannel(
                deadline,
                (done) => this.client.exec(commandLine, done),
                (channel) => attach(channel, onClosed),
            );
        } catch (error) {
            releaseSlot();
            if (!isRefusedSession(error)) throw this.channelError(error);
            await this.waitForSession(error);
            return undefined;
        }
    }

    /**
     * Prepares a retry after sshd has refused a session. If other commands are running, MaxSessions is assumed to be
     * reached, so the concurrency limit is lowered to their number. If a command has only just finished, pauses so that
     * sshd can release that session. Otherwise a retry cannot help, so this method throws.
     */
    private async waitForSession(refusal: unknown): Promise<void> {
        const { activeCount } = this.commandSlots;
        if (activeCount > 0) {
            this.commandSlots.lowerLimit(activeCount);
            return;
        }
        if (performance.now() - this.lastClosedAt > SESSION_RELEASE_TIME) throw this.sessionRefusedError(refusal);
        await sleep(SESSION_RETRY_PAUSE);
    }

    /** Opens a TCP connection from the host to `address`:`port`. The stream is destroyed when the connection breaks. */
    async forward(address: string, port: number, deadline: Deadline): Promise<Duplex> {
        try {
            return await this.openChannel(
                deadline,
                (done) => this.client.forwardOut("127.0.0.1", 0, address, port, done),
                (channel) => this.watchForward(channel),
            );
        } catch (error) {
            throw this.forwardError(error, address, port);
        }
    }

    /** Closes the connection, and aborts its running commands and port forwards. */
    close(): void {
        this.markLost("the connection was closed by pulumi-mke");
        this.disconnect();
    }

    /**
     * Requests a channel with `start`, and adds listeners with `attach`. `attach` runs synchronously when the server
     * confirms the channel, because the first data may arrive together with the confirmation.
     */
    private async openChannel<T>(
        deadline: Deadline,
        start: (done: (error: Error | undefined, channel: Channel) => void) => void,
        attach: (channel: Channel) => T,
    ): Promise<T> {
        if (this.lostReason !== undefined) throw this.connectionLostError(this.lostReason);
        // The pending request counts as a channel until `finally`. `attach` counts the real channel separately.
        this.onChannelOpened();
        let abort: (error: MkeError) => void = () => undefined;
        let isAbandoned = false;
        const opening = new Promise<T>((resolve, reject) => {
            abort = reject;
            this.abortOnLoss.add(abort);
            start((error, channel) => {
                if (error) return reject(error);
                // The caller has already given up.
                if (isAbandoned) return void channel.on("error", () => undefined).destroy();
                resolve(attach(channel));
            });
        });
        try {
            return await awaitWithDeadline(deadline, opening, () =>
                this.timeoutError("timed out opening an SSH channel", deadline),
            );
        } catch (error) {
            isAbandoned = true;
            throw error;
        } finally {
            this.abortOnLoss.delete(abort);
            this.onChannelClosed();
        }
    }

    private watchCommand(
        channel: Channel,
        deadline: Deadline,
        onAbort: (error: MkeError) => void,
        releaseSlot: () => void,
    ): RemoteCommand {
        this.onChannelOpened();
        const abort = (error: MkeError): void => {
            clearTimeout(timer);
            this.abortOnLoss.delete(abort);
            onAbort(error);
        };
        const timer = setTimeout(() => {
            abort(this.timeoutError("the command timed out", deadline));
            this.stop(channel);
        }, timerDelay(deadline));
        this.abortOnLoss.add(abort);
        channel.on("error", () => undefined);
        channel.stderr.on("error", () => undefined);
        channel.once("close", () => {
            clearTimeout(timer);
            this.abortOnLoss.delete(abort);
            releaseSlot();
            this.onChannelClosed();
        });
        return { channel, exit: waitForExit(channel) };
    }

    private watchForward(channel: Channel): Duplex {
        drainWhenDestroyed(channel);
        // `destroy` on an ssh2 channel does not accept an error.
        const abort = (error: MkeError): void => {
            channel.emit("error", error);
            channel.destroy();
        };
        this.abortOnLoss.add(abort);
        this.onChannelOpened();
        channel.on("error", () => undefined);
        channel.once("close", () => {
            this.abortOnLoss.delete(abort);
            this.onChannelClosed();
        });
        return channel;
    }

    /**
     * Aborts a command. The command's session counts against MaxSessions until the remote process exits. If the channel
     * does not close in time, this connection therefore stops accepting new work.
     */
    stop(channel: Channel): void {
        if (this.lostReason !== undefined) return;
        try {
            channel.close();
            // A channel counts as closed only once all of its output was read.
            channel.resume();
            channel.stderr.resume();
        } catch {
            // The channel has just closed by itself.
        }
        const closeTimer = setTimeout(() => this.retire(), CLOSE_TIMEOUT);
        closeTimer.unref();
        channel.once("close", () => clearTimeout(closeTimer));
    }

    /** Stops accepting new work, and lets running commands finish. */
    private retire(): void {
        if (this.isRetired) return;
        this.isRetired = true;
        this.events.onRetired();
    }

    private markLost(reason: string): void {
        if (this.lostReason !== undefined) return;
        this.lostReason = reason;
        this.retire();
        const abortCallbacks = [...this.abortOnLoss];
        this.abortOnLoss.clear();
        // Wake the commands that are waiting for a session, so that they fail too.
        this.commandSlots.removeLimit();
        for (const abort of abortCallbacks) abort(this.connectionLostError(reason));
    }

    private connectionLostError(what: string): ConnectionError {
        return new ConnectionError({ stage: "using the SSH connection", host: this.host, what, kind: "dropped" });
    }

    private onChannelOpened(): void {
        if (this.openChannels === 0) this.events.onBusy();
        this.openChannels += 1;
    }

    private onChannelClosed(): void {
        this.openChannels -= 1;
        if (this.openChannels === 0) this.events.onIdle();
    }

    private timeoutError(reason: string, { input }: Deadline): TimeoutError {
        const what = input === undefined ? reason : `${reason} (${input})`;
        return new TimeoutError({ stage: "using the SSH connection", host: this.host, what });
    }

    private channelError(error: unknown): MkeError {
        if (error instanceof MkeError) return error;
        return new ConnectionError({
            stage: "using the SSH connection",
            host: this.host,
            what: `cannot open an SSH channel: ${messageOf(error)}`,
            cause: error,
        });
    }

    private sessionRefusedError(cause: unknown): ConnectionError {
        return new ConnectionError({
            stage: "using the SSH connection",
            host: this.host,
            what: `the server refused a session although no other session is open: ${messageOf(cause)}`,
            advice: "Set MaxSessions to 1 or more in sshd_config (the default is 10), and allow the user to run commands.",
            kind: "no-access",
            cause,
        });
    }

    private forwardError(error: unknown, address: string, port: number): MkeError {
        if (error instanceof MkeError) return error;
        const stage = `connecting to ${formatHostPort({ host: address, port })}`;
        const details = { stage, host: this.host, cause: error };
        if (reasonCodeOf(error) === ADMINISTRATIVELY_PROHIBITED) return forwardingForbiddenError(details);
        return new ConnectionError({
            ...details,
            what: messageOf(error).replace("(SSH) Channel open failure: ", ""),
            kind:
                reasonCodeOf(error) === CONNECT_FAILED && REFUSED.test(messageOf(error))
                    ? "port-closed"
                    : "no-response",
        });
    }
}

function reasonCodeOf(error: unknown): unknown {
    return (error as { reason?: unknown } | null)?.reason;
}

/** A channel closes only once all of its output has been read, and nothing else reads a destroyed channel. */
function drainWhenDestroyed(channel: Channel): void {
    const destroy = channel.destroy.bind(channel);
    channel.destroy = (): Channel => {
        destroy();
        return channel.unpipe().resume();
    };
}

function isRefusedSession(error: unknown): boolean {
    return !(error instanceof MkeError) && reasonCodeOf(error) !== undefined;
}
