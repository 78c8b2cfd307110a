import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, type ConnectConfig } from "ssh2";
import { type Deadline, timerLength } from "../../basics/deadline";
import { ConnectionError, HostKeyError, messageOf, MkeError, type OtherMachineError } from "../../basics/errors";
import { ANY_KEY } from "../../model/inputs";
import type { Login } from "./credentials";
import {
    KEY_TYPES,
    algorithmsFor,
    fingerprintOf,
    parseHostKey,
    rememberType,
    typeOf,
    type ExpectedHostKey,
} from "./host-key";
import { Failure, type Limit, unreachableAdvice } from "./failure";
import { awaitsKey, LATE_KEY_PAUSE, LateKeyError } from "./late-key";
import { type Bound, changedHostError, type Origin, originOf } from "./origin";
import type { Route } from "./route";

/** A dead connection is noticed after three unanswered probes. */
const KEEPALIVE_INTERVAL = 10_000;
const KEEPALIVE_COUNT = 3;

/** Pauses between attempts, as in pulumi-command. */
const FIRST_PAUSE = 100;
const PAUSE_FACTOR = 1.5;
const LONGEST_PAUSE = 5_000;

/** Milliseconds per attempt if `perDialTimeout` sets no limit. The deadline still applies. */
const LONGEST_ATTEMPT = 120_000;

export interface DialedConnection {
    readonly client: Client;
    readonly origin: Origin;
    readonly user: string;
    readonly disconnect: () => void;
}

/** `bound`: the machine that the connection must reach. If it is undefined, only `hostKey` restricts the machine. */
export interface DialTarget {
    readonly host: string;
    readonly bound: Bound | undefined;
    /** No host key is pinned, and no login to the host has succeeded in this process. */
    readonly isFirstContact: boolean;
}

/**
 * Retries until it connects, exceeds `dialErrorLimit` or reaches the deadline. Wrong credentials, a wrong host key and
 * other non-retryable errors fail immediately. The exception is a rejected login key that a new machine may still
 * install during its first boot, which is reported to `onLateKey`. Throws ConnectionError, HostKeyError,
 * OtherMachineError or InputError.
 */
export async function dial(
    target: DialTarget,
    route: Route,
    deadline: Deadline,
    onLateKey: (rejection: LateKeyError) => void,
): Promise<DialedConnection> {
    const { host, bound } = target;
    const { login } = route;
    const expected = bound?.hostKey ?? expectedBy(login, host);
    let pause = FIRST_PAUSE;
    let rejection: LateKeyError | undefined;
    for (let failures = 1; ; failures += 1) {
        try {
            return await dialWithAnyKey(target, route, expected, deadline);
        } catch (error) {
            if (!(error instanceof MkeError)) throw error;
            // Keep retrying a key that may still be installed. This includes a rejection by the bastion, because the
            // bastion's own retries lasted only as long as this one attempt.
            if (error instanceof LateKeyError && login.dialErrorLimit < 0) {
                rejection = error;
                pause = LATE_KEY_PAUSE;
                onLateKey(error);
            } else if (!error.retryable) throw error;
            const limitReached = login.dialErrorLimit >= 0 && failures > login.dialErrorLimit;
            if (limitReached || deadline.remaining <= pause) {
                throw (
                    rejection ??
                    afterAttempts(error, failures, {
                        port: login.port,
                        input: limitReached ? "connection.dialErrorLimit" : deadline.input,
                    })
                );
            }
            deadline.reportStatus(error.message);
        }
        await sleep(pause);
        pause = Math.min(pause * PAUSE_FACTOR, LONGEST_PAUSE);
    }
}

function expectedBy({ hostKey }: Login, host: string): ExpectedHostKey | undefined {
    return hostKey === undefined || hostKey === ANY_KEY ? undefined : parseHostKey(hostKey, host);
}

/**
 * A host has several keys, and a fingerprint does not reveal its key's type. So after a mismatch, the other types are
 * requested before the key counts as wrong. Each try is an unauthenticated connection, which sshd penalises
 * (PerSourcePenalties).
 */
async function dialWithAnyKey(
    target: DialTarget,
    route: Route,
    expected: ExpectedHostKey | undefined,
    deadline: Deadline,
): Promise<DialedConnection> {
    const knownHost = expected === undefined ? route.knownHost : undefined;
    let types = expected?.type === undefined ? (knownHost?.types ?? KEY_TYPES) : [expected.type];
    const presented: Buffer[] = [];
    for (;;) {
        const attempt = new Attempt(target, route, expected, types);
        try {
            return await attempt.run(deadline);
        } catch (error) {
            const { wrongKey, knownHostsError } = attempt;
            if (knownHostsError !== undefined) throw knownHostsError;
            if (knownHost?.types !== undefined && isNoCommonKey(error)) throw knownHost.mismatch("no key of that type");
            const noOtherKey = presented.length > 0 || expected?.type !== undefined;
            if (wrongKey === undefined && !(noOtherKey && isNoCommonKey(error))) throw error;
            if (wrongKey !== undefined) presented.push(wrongKey);
            types = types.filter((type) => wrongKey === undefined || type !== typeOf(wrongKey));
            const exhausted = wrongKey === undefined || types.length === 0 || expected?.type !== undefined;
            if (exhausted) throw wrongHostKey(target, expected, presented);
        }
    }
}

/** One connection attempt. */
class Attempt {
    /** The key that the host presented, if it was not the expected one. */
    wrongKey: Buffer | undefined;
    /** Why known_hosts rejects the key. */
    knownHostsError: ConnectionError | undefined;
    private key: Buffer = Buffer.alloc(0);
    private socket: Socket | undefined;
    private readonly client = new Client();
    private readonly failure: Failure;

    constructor(
        private readonly target: DialTarget,
        private readonly route: Route,
        private readonly expected: ExpectedHostKey | undefined,
        private readonly types: readonly string[],
    ) {
        const { login, credentials } = route;
        this.failure = new Failure(target.host, login, credentials, awaitsKey(login, target.isFirstContact));
    }

    async run(deadline: Deadline): Promise<DialedConnection> {
        const { login, open } = this.route;
        const attemptTimeout = login.perDialTimeout > 0 ? login.perDialTimeout * 1000 : LONGEST_ATTEMPT;
        const limit = deadline.within(attemptTimeout);
        const stream = await open?.(limit);
        await this.connect(stream, limit);
        const hostKey = { type: typeOf(this.key), fingerprint: fingerprintOf(this.key) };
        rememberType(hostKey);
        return {
            client: this.client,
            disconnect: () => this.disconnect(),
            user: login.user,
            origin: originOf(this.address, this.socket?.remoteAddress, hostKey),
        };
    }

    private connect(stream: Duplex | undefined, limit: Deadline): Promise<void> {
        const { client } = this;
        return new Promise((resolve, reject) => {
            const seconds = Math.round(limit.remaining / 100) / 10;
            const timer = setTimeout(() => fail(this.failure.late(seconds)), timerLength(limit));
            const fail = (error: Error): void => {
                clearTimeout(timer);
                this.disconnect();
                stream?.destroy();
                reject(error);
            };
            // Never remove this listener, or an error after a failed attempt would be unhandled.
            client.on("error", (error: Error & { level?: string }) => {
                // An agent error is not fatal, because another method may succeed. The server's rejection arrives
                // separately.
                if (error.level !== "agent") fail(this.failure.describe(error));
            });
            client.once("close", () => fail(this.failure.closed()));
            client.once("ready", () => {
                clearTimeout(timer);
                client.removeAllListeners("close");
                // Commands are small request-response exchanges, to each of which Nagle's algorithm would add 40 ms.
                client.setNoDelay(true);
                resolve();
            });
            client.on("keyboard-interactive", (_name, _text, _language, prompts, finish) =>
                finish(this.failure.questions.answersTo(prompts)),
            );
            try {
                const socket = stream ?? this.ownSocket();
                client.connect(this.config(socket));
                // The socket is paused at this point, so this listener takes no data away from ssh2.
                socket.once("data", this.failure.captureOutput);
            } catch (error) {
                fail(this.failure.for(messageOf(error), { retryable: false }));
            }
        });
    }

    /** ssh2 only half-closes its socket, which would keep the process alive until the server responds. */
    private disconnect(): void {
        this.client.end();
        this.socket?.destroy();
    }

    private config(socket: Duplex): ConnectConfig {
        return {
            ...this.route.credentials.config,
            sock: socket,
            algorithms: { serverHostKey: algorithmsFor(this.types) as never },
            keepaliveInterval: KEEPALIVE_INTERVAL,
            keepaliveCountMax: KEEPALIVE_COUNT,
            // Disable ssh2's timeout. The timer in `connect` replaces it, and also covers DNS and TCP.
            readyTimeout: 0,
            hostVerifier: (key: Buffer) => this.verify(key),
            debug: this.failure.offers.captureOutput,
        };
    }

    /** Opens the socket here instead of in ssh2, to learn which of the name's addresses was reached. */
    private ownSocket(): Socket {
        return (this.socket = connect({ host: this.address, port: this.route.login.port }));
    }

    private get address(): string {
        return this.target.bound?.address ?? this.route.hostName;
    }

    private verify(key: Buffer): boolean {
        this.key = key;
        const isExpected = this.expected === undefined || this.expected.fingerprint === fingerprintOf(key);
        if (!isExpected) this.wrongKey = key;
        else
            this.knownHostsError = this.route.knownHost?.errorForKey({
                type: typeOf(key),
                fingerprint: fingerprintOf(key),
            });
        return isExpected && this.knownHostsError === undefined;
    }
}

function isNoCommonKey(error: unknown): boolean {
    return /no matching host key/i.test(messageOf(error));
}

function wrongHostKey(
    { host, bound }: DialTarget,
    expected: ExpectedHostKey | undefined,
    presented: readonly Buffer[],
): HostKeyError | OtherMachineError {
    const shown = presented.map((key) => `${typeOf(key)} ${fingerprintOf(key)}`).join(", ") || "no key of that type";
    if (bound?.address !== undefined) return changedHostError(host, bound, shown);
    const wanted = [expected?.type, expected?.fingerprint].filter((part) => part !== undefined).join(" ");
    const expectation = bound === undefined ? `hostKey is ${wanted}` : `the pinned key is ${wanted}`;
    return new HostKeyError({
        stage: "connecting",
        host,
        what: `host key mismatch: ${expectation}, the host presented ${shown}`,
        advice: "If the machine has a new key, set hostKey to that key. Otherwise, stop: this may be a man-in-the-middle attack.",
    });
}

/** Always returns a ConnectionError: a bastion's timeout while it waits for a dead host is a failed connection too. */
function afterAttempts(error: MkeError, attempts: number, limit: Limit): MkeError {
    const { details } = error;
    const what = attempts > 1 ? `${details.what} (after ${attempts} attempts)` : details.what;
    const refused = error instanceof ConnectionError && error.refused;
    return new ConnectionError({ ...details, what, advice: details.advice ?? unreachableAdvice(limit), refused });
}
