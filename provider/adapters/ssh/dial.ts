/**
 * Opens an SSH connection and verifies that it reached the right machine. There are three layers:
 * - `dial` retries while the host is unavailable, for example while it boots.
 * - `dialTryingKeyTypes` searches the host's keys for the expected host key.
 * - `DialAttempt` performs a single handshake and login.
 */
import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "ssh2";
import { type Deadline, timerDelay } from "../../basics/deadline";
import {
    ConnectionError,
    isFailure,
    MAY_PASS,
    messageOf,
    MkeError,
    type OtherMachineError,
    UNREACHABLE,
} from "../../basics/errors";
import { ANY_HOST_KEY } from "../../model/inputs";
import { SSH_KEEPALIVE } from "../../model/options/ssh-settings";
import type { SshSettings } from "./credentials";
import {
    KEY_TYPES,
    algorithmsFor,
    fingerprintOf,
    parseHostKey,
    rememberKeyType,
    keyTypeOf,
    type ExpectedHostKey,
    type HostKey,
} from "./host-key";
import { DialFailureDiagnoser, type DialLimit, unreachableAdvice } from "./dial-failure";
import { isLateKey, shouldRetryRejectedLogin, pauseAfterRejection } from "./late-authorized-key";
import { type MachinePin, changedHostError, type SshPeer, identifyPeer } from "./peer";
import type { Route } from "./route";
import type { LoginRequest } from "./login";
import type { Transport } from "./transport";
import { adviseOnCertificate } from "./unused-certificate";

/** Milliseconds between attempts, as in pulumi-command. */
const FIRST_PAUSE = 100;
const PAUSE_FACTOR = 1.5;
const LONGEST_PAUSE = 5_000;

/** Milliseconds per attempt if `perDialTimeout` sets no limit. The deadline still applies. */
const DEFAULT_ATTEMPT_TIMEOUT = 120_000;

export interface DialedConnection {
    readonly client: Transport;
    readonly peer: SshPeer;
    readonly user: string;
    readonly disconnect: () => void;
}

export interface DialTarget {
    readonly host: string;
    /**
     * The host key that an earlier connection recorded ("pinned"). The host must present the same key again. Once the
     * current operation has connected, the pin also holds the address that was reached. Without a pin, only the input
     * `connection.hostKey` or known_hosts restricts the key.
     */
    readonly pin: MachinePin | undefined;
    /** No host key is pinned, and no login to the host has succeeded in this process. */
    readonly isFirstContact: boolean;
}

/**
 * Retries until it connects, exceeds the input `connection.dialErrorLimit` or reaches the deadline. Throws
 * ConnectionError, OtherMachineError or InputError.
 *
 * Wrong credentials, a wrong host key and other lasting errors fail immediately, with one exception. On a new
 * machine, sshd can reject a login because cloud-init has not installed the authorized key yet. Such a rejection has
 * `mayKeyBeLate`. It is reported to `onLateKey` and retried, provided that `dialErrorLimit` is negative (unlimited).
 * `onLateKey` returns the number of rejections so far, including those of earlier calls.
 */
export async function dial(
    target: DialTarget,
    route: Route,
    deadline: Deadline,
    onLateKey: (rejection: MkeError) => number,
): Promise<DialedConnection> {
    const { host, pin } = target;
    const { sshSettings } = route;
    const expectedKey = pin?.hostKey ?? parseExpectedHostKey(sshSettings, host);
    let pause = FIRST_PAUSE;
    let rejection: MkeError | undefined;
    for (let failures = 1; ; failures += 1) {
        try {
            return await dialTryingKeyTypes(target, route, expectedKey, deadline);
        } catch (error) {
            if (!(error instanceof MkeError)) throw error;
            // The rejection may also come from a bastion. A nested `dial` call retries the bastion's login, but stops
            // when the current attempt times out. This loop continues the retries until the overall deadline.
            if (isLateKey(error) && sshSettings.dialErrorLimit < 0) {
                rejection = error;
                pause = pauseAfterRejection(onLateKey(error), deadline.remaining) ?? Infinity;
            } else if (!isFailure(error, MAY_PASS)) throw error;
            const limitReached = sshSettings.dialErrorLimit >= 0 && failures > sshSettings.dialErrorLimit;
            if (limitReached || deadline.remaining <= pause) {
                const input = limitReached ? "connection.dialErrorLimit" : deadline.input;
                throw rejection ?? retriesExhaustedError(error, failures, { port: sshSettings.port, input });
            }
            deadline.reportStatus(messageOf(error));
        }
        await sleep(pause);
        pause = Math.min(pause * PAUSE_FACTOR, LONGEST_PAUSE);
    }
}

function parseExpectedHostKey({ hostKey }: SshSettings, host: string): ExpectedHostKey | undefined {
    return hostKey === undefined || hostKey === ANY_HOST_KEY ? undefined : parseHostKey(hostKey, host);
}

/**
 * A host has one key per type, but presents only one key per handshake. A fingerprint does not reveal its key's type.
 * For example, c1 may present its Ed25519 key although the expected fingerprint belongs to its RSA key. So after a
 * mismatch, this function reconnects and requests the remaining types.
 *
 * If the expected key's type is known, only that type is requested, because sshd penalises connections that end without
 * a login (PerSourcePenalties).
 */
async function dialTryingKeyTypes(
    target: DialTarget,
    route: Route,
    expectedKey: ExpectedHostKey | undefined,
    deadline: Deadline,
): Promise<DialedConnection> {
    const knownHost = expectedKey === undefined ? route.knownHost : undefined;
    let keyTypes = expectedKey?.type === undefined ? (knownHost?.types ?? KEY_TYPES) : [expectedKey.type];
    const presentedKeys: HostKey[] = [];
    for (;;) {
        const attempt = new DialAttempt(target, route, expectedKey, keyTypes);
        try {
            return await attempt.run(deadline);
        } catch (error) {
            const { mismatchedKey, knownHostsError } = attempt;
            if (knownHostsError !== undefined) throw knownHostsError;
            if (knownHost?.types !== undefined && isNoCommonKeyType(error))
                throw knownHost.mismatchError("no key of that type");
            const isKeyTypeKnown = expectedKey?.type !== undefined;
            if (mismatchedKey === undefined) {
                // If key types were excluded on purpose, "no common key type" means that the host lacks the key.
                const isKeyTypeRestricted = presentedKeys.length > 0 || isKeyTypeKnown;
                const lacksExpectedKey = isKeyTypeRestricted && isNoCommonKeyType(error);
                throw lacksExpectedKey ? hostKeyMismatchError(target, expectedKey, presentedKeys) : error;
            }
            presentedKeys.push(mismatchedKey);
            keyTypes = keyTypes.filter((type) => type !== mismatchedKey.type);
            if (keyTypes.length === 0 || isKeyTypeKnown) throw hostKeyMismatchError(target, expectedKey, presentedKeys);
        }
    }
}

/** One connection attempt. */
class DialAttempt {
    /** The key that the host presented, if it was not the expected one. */
    mismatchedKey: HostKey | undefined;
    /** Why known_hosts rejects the key. */
    knownHostsError: ConnectionError | undefined;
    private key: HostKey = { type: "", fingerprint: "" };
    private socket: Socket | undefined;
    private endLogin: (() => void) | undefined;
    /** Observes the handshake and the login, so that an error can explain why the attempt failed. */
    private readonly diagnoser: DialFailureDiagnoser;

    constructor(
        private readonly target: DialTarget,
        private readonly route: Route,
        private readonly expectedKey: ExpectedHostKey | undefined,
        private readonly keyTypes: readonly string[],
    ) {
        const { sshSettings, credentials } = route;
        this.diagnoser = new DialFailureDiagnoser(
            target.host,
            sshSettings,
            credentials,
            shouldRetryRejectedLogin(sshSettings, target.isFirstContact),
        );
    }

    async run(deadline: Deadline): Promise<DialedConnection> {
        const { sshSettings, openStream } = this.route;
        const attemptTimeout =
            sshSettings.perDialTimeout > 0 ? sshSettings.perDialTimeout * 1000 : DEFAULT_ATTEMPT_TIMEOUT;
        const attemptDeadline = deadline.within(attemptTimeout);
        const stream = await openStream?.(attemptDeadline);
        const client = await this.connect(stream, attemptDeadline).catch(async (error: unknown) => {
            const { certificateSources } = this.route;
            if (!this.diagnoser.hasRejectedCredentials || certificateSources === undefined) throw error;
            throw error instanceof MkeError ? await adviseOnCertificate(error, certificateSources) : error;
        });
        const hostKey = this.key;
        rememberKeyType(hostKey);
        return {
            client,
            disconnect: () => this.disconnect(),
            user: sshSettings.user,
            peer: identifyPeer(this.address, this.socket?.remoteAddress, hostKey),
        };
    }

    private connect(stream: Duplex | undefined, attemptDeadline: Deadline): Promise<Transport> {
        const { route, keyTypes, expectedKey, diagnoser } = this;
        return new Promise((resolve, reject) => {
            const seconds = Math.round(attemptDeadline.remaining / 100) / 10;
            const timer = setTimeout(() => onFailure(diagnoser.timeoutError(seconds)), timerDelay(attemptDeadline));
            const onFailure = (error: Error): void => {
                clearTimeout(timer);
                this.disconnect();
                stream?.destroy();
                reject(error);
            };
            const onReady = (transport: Transport): void => {
                clearTimeout(timer);
                resolve(transport);
            };
            try {
                const socket = stream ?? this.openSocket();
                const onHostKey = (key: HostKey): boolean => this.recordHostKey(key);
                const request = { socket, keyTypes, expectedKey, diagnoser, onHostKey, onReady, onFailure };
                this.endLogin = route.startLogin?.(request) ?? this.startSsh2(request);
                // No data has been read at this point, so this listener takes none away from the client.
                socket.once("data", diagnoser.captureBanner);
            } catch (error) {
                onFailure(
                    error instanceof MkeError
                        ? error
                        : diagnoser.connectionError(messageOf(error), { kind: "no-access" }),
                );
            }
        });
    }

    /** The built-in client's `StartLogin`. */
    private startSsh2({ socket, keyTypes, diagnoser, onReady, onFailure }: LoginRequest): () => void {
        const client = new Client();
        // Never remove this listener, or an error after a failed attempt would be unhandled.
        client.on("error", (error: Error & { level?: string }) => {
            // An agent error is not fatal, because another method may succeed. The server's rejection arrives
            // separately.
            if (error.level !== "agent") onFailure(diagnoser.translateError(error));
        });
        client.once("close", () => onFailure(diagnoser.closedError()));
        client.once("ready", () => {
            client.removeAllListeners("close");
            // Commands are small request-response exchanges, to each of which Nagle's algorithm would add 40 ms.
            client.setNoDelay(true);
            onReady(client);
        });
        client.on("keyboard-interactive", (_name, _text, _language, prompts, finish) =>
            finish(diagnoser.prompts.respondTo(prompts)),
        );
        client.connect({
            ...this.route.credentials.config,
            sock: socket,
            algorithms: { serverHostKey: algorithmsFor(keyTypes) as never },
            keepaliveInterval: SSH_KEEPALIVE.interval,
            keepaliveCountMax: SSH_KEEPALIVE.count,
            // Disable ssh2's timeout. The timer in `connect` replaces it, and also covers DNS and TCP.
            readyTimeout: 0,
            hostVerifier: (key: Buffer) =>
                this.verifyHostKey({ type: keyTypeOf(key), fingerprint: fingerprintOf(key) }),
            debug: diagnoser.offers.captureDebugLine,
        });
        return () => void client.end();
    }

    /** ssh2 only half-closes its socket, which would keep the process alive until the server responds. */
    private disconnect(): void {
        this.endLogin?.();
        this.socket?.destroy();
    }

    /** Opens the socket here instead of in the client, to learn which of the name's addresses was reached. */
    private openSocket(): Socket {
        const { sshSettings, socketOptions } = this.route;
        return (this.socket = connect({ host: this.address, port: sshSettings.port, ...socketOptions }));
    }

    private get address(): string {
        return this.target.pin?.address ?? this.route.hostName;
    }

    private recordHostKey(key: HostKey): boolean {
        this.key = key;
        if (this.expectedKey === undefined || this.expectedKey.fingerprint === key.fingerprint) return true;
        this.mismatchedKey = key;
        return false;
    }

    private verifyHostKey(key: HostKey): boolean {
        if (!this.recordHostKey(key)) return false;
        this.knownHostsError = this.route.knownHost?.errorForKey(key);
        return this.knownHostsError === undefined;
    }
}

function isNoCommonKeyType(error: unknown): boolean {
    return /no matching host key/i.test(messageOf(error));
}

function hostKeyMismatchError(
    { host, pin }: DialTarget,
    expectedKey: ExpectedHostKey | undefined,
    presentedKeys: readonly HostKey[],
): ConnectionError | OtherMachineError {
    const presentedText =
        presentedKeys.map((key) => `${key.type} ${key.fingerprint}`).join(", ") || "no key of that type";
    // A pin with an address means that this operation has connected before, so the key changed during the operation.
    if (pin?.address !== undefined) return changedHostError(host, pin, presentedText);
    const expectedText = [expectedKey?.type, expectedKey?.fingerprint].filter((part) => part !== undefined).join(" ");
    const expectation = pin === undefined ? `hostKey is ${expectedText}` : `the pinned key is ${expectedText}`;
    return new ConnectionError({
        kind: "host-key",
        stage: "connecting",
        host,
        what: `host key mismatch: ${expectation}, the host presented ${presentedText}`,
        advice: [
            "If the machine has a new key, set hostKey to that key.",
            "Otherwise, stop: this may be a man-in-the-middle attack.",
        ],
    });
}

/**
 * Converts the last error to a ConnectionError, whatever its class. For example, a dead host behind a bastion causes a
 * timeout, which must also count as a failed connection.
 */
function retriesExhaustedError(error: MkeError, attempts: number, limit: DialLimit): MkeError {
    const { details } = error;
    const what = attempts > 1 ? `${details.what} (after ${attempts} attempts)` : details.what;
    return new ConnectionError({
        ...details,
        what,
        ...(details.advice === undefined && unreachableAdvice(limit)),
        kind: isFailure(error, UNREACHABLE) ? error.kind : "no-response",
    });
}
