/**
 * Tests once whether a controller accepts writes and reads Secrets. It uses only that controller's SSH connection,
 * because the helper's API server may still have the old settings. The tests store nothing, so they need no lock.
 */
import { connectEtcd } from "../../adapters/etcd/client";
import { servesTls } from "../../adapters/host/serves-tls";
import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import type { Kube } from "../../adapters/kube";
import { openKube, readApiAccess } from "../../adapters/kube/client";
import { responseOf } from "../../adapters/kube/errors";
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import { API_ERROR, API_UNAVAILABLE, isFailure, type MkeError } from "../../basics/errors";
import { isOutOfSpace } from "../../basics/etcd-space";
import { mayLackQuorum, quoteStartErrors } from "../../decide/host/k0s-log";
import { listLoggedExits } from "../../decide/host/processes";
import type { HostPort } from "../../model/addresses";
import type { SecretSample } from "../../model/recovery/restore";
import type { WriteFailureKind } from "../../model/settings/restore-point";
import type { FailedWrite, Finding, NotStarted } from "../../model/settings/write-watch";
import type { HostContext } from "../operation";

export type Controller = Pick<HostContext, "target" | "inputs" | "progress" | "log">;

/** Milliseconds for one request. */
const TIMEOUT = 5000;
/** About the size of a large Node or Pod. */
const PADDING = " ".repeat(32 * 1024);
/** No key has this revision. etcd checks a transaction's size and its quota before the condition. */
const NEVER = { content: "", revision: "1" };
const LOG_LINES = 200;

/** etcd also has transient errors whose codes look permanent, such as "raft proposal dropped". */
const ETCD_REJECTION = /space\s+exceeded|too\s+large|too\s+many\s+operations/;
const ETCD_DELAY = /etcdserver:|context (deadline exceeded|canceled)/;
const BUSY_STATUSES = [429, 503];
/** An API server also responds with these until it has loaded its roles and admission plugins. */
const STARTING_STATUSES = [403, ...BUSY_STATUSES];

type Attempt =
    | { readonly type: "accepted"; readonly isSlow: boolean }
    | FailedWrite
    | Pick<NotStarted, "type" | "kind" | "reason">;

interface TestOptions {
    /** Clears a NOSPACE alarm that rejects the write. */
    readonly disarms: boolean;
    /** The addresses of the controllers to compare with. */
    readonly unaffectedPeers: readonly string[];
    /** Must be readable too. */
    readonly secrets: readonly SecretSample[];
}

/** Tries a write. If that fails, gathers the evidence that the state machine needs. */
export async function testWrite(controller: Controller, options: TestOptions): Promise<Finding> {
    const { disarms, unaffectedPeers, secrets } = options;
    const attempt = await tryWrite(controller, { disarms });
    // An admission policy that denies the test write must not hide unreadable Secrets.
    const isDenied = attempt.type === "failed" && attempt.kind === "api-rejects" && !attempt.mayBeOverload;
    const isServing = attempt.type === "accepted" || isDenied;
    const unreadable = isServing ? await findUnreadableSecret(controller, secrets) : undefined;
    if (unreadable !== undefined) return unreadable;
    if (attempt.type === "starting") return inspectStart(controller, attempt);
    if (attempt.type === "accepted" || !attempt.mayBeOverload) return attempt;
    return { ...attempt, alsoFailsOn: await findFailingPeer(controller, unaffectedPeers) };
}

export async function canReadSecret(controller: Controller, secret: SecretSample): Promise<boolean> {
    return (await bestEffort(readSecret(controller, secret).then(() => true))) === true;
}

function readSecret(controller: Controller, { namespace, name }: SecretSample): Promise<void> {
    return withApiServer(controller, undefined, (kube) => kube.requireReadableSecret(namespace, name));
}

/** A read that times out proves nothing about the keys, so the test write alone decides then. */
async function findUnreadableSecret(
    controller: Controller,
    secrets: readonly SecretSample[],
): Promise<FailedWrite | undefined> {
    const errors: MkeError[] = [];
    for (const secret of secrets) await bestEffort(readSecret(controller, secret), (error) => errors.push(error));
    const error = errors.find((one) => {
        const response = responseOf(one);
        return response?.code === 500 && !ETCD_DELAY.test(response.reason);
    });
    const reason = error && redactComponentMessage(error.details.what, controller.inputs);
    return reason === undefined ? undefined : { type: "failed", kind: "api-unreadable", reason, mayBeOverload: false };
}

/** Writes to the controller's etcd, and then through its API server. */
export async function tryWrite(controller: Controller, { disarms = false } = {}): Promise<Attempt> {
    const toEtcd = await attemptWrite(controller, "etcd", () => writeToEtcd(controller, disarms));
    if (toEtcd.type !== "accepted") return toEtcd;
    const toApi = await attemptWrite(controller, "api", () => writeToApi(controller));
    return toApi.type === "accepted" && toEtcd.isSlow ? toEtcd : toApi;
}

/** `write` returns the duration of its request. `peer` is the address of another controller, if that is the one tested. */
async function attemptWrite(
    controller: Controller,
    server: "etcd" | "api",
    write: () => Promise<number>,
    peer?: string,
): Promise<Attempt> {
    try {
        return { type: "accepted", isSlow: (await write()) > TIMEOUT / 2 };
    } catch (error) {
        if (!isFailure(error)) throw error;
        const kind: WriteFailureKind = `${server}-${isRejection(error) ? "rejects" : "down"}`;
        const reason = redactComponentMessage(error.details.what, controller.inputs);
        if (!(await bestEffort(isUp(controller, error, peer)))) return { type: "starting", kind, reason };
        const isTransient =
            responseOf(error) !== undefined && isFailure(error, API_UNAVAILABLE) && !ETCD_REJECTION.test(error.message);
        return { type: "failed", kind, reason, mayBeOverload: isTransient || !isRejection(error) };
    }
}

export function isRejection(error: unknown): boolean {
    if (!isFailure(error)) throw error;
    const response = responseOf(error);
    return response ? !BUSY_STATUSES.includes(response.code) : ETCD_REJECTION.test(error.message);
}

async function writeToEtcd({ target, inputs, log }: Controller, disarms: boolean): Promise<number> {
    using etcd = await connectEtcd(target, inputs.dataDir, Deadline.after(3 * TIMEOUT), { timeout: TIMEOUT });
    const write = (): Promise<number> => durationOf(() => etcd.compareAndSwap("write-test", PADDING, NEVER));
    try {
        return await write();
    } catch (error) {
        if (!disarms || !isOutOfSpace(String(error))) throw error;
        await etcd.clearSpaceAlarms();
        const duration = await write();
        log.line("disarmed the NOSPACE alarm that the change had raised", "quiet");
        return duration;
    }
}

function writeToApi(controller: Controller, peer?: string): Promise<number> {
    return withApiServer(controller, peer, (kube) => durationOf(() => kube.testWrite()));
}

async function durationOf(request: () => Promise<unknown>): Promise<number> {
    const startedAt = performance.now();
    await request();
    return performance.now() - startedAt;
}

/**
 * Whether the server that caused `error` has finished starting. Both servers open their ports long before they serve,
 * so a timeout proves nothing without a TLS handshake. k0s starts the API server only once etcd serves.
 */
async function isUp(controller: Controller, error: MkeError, peer: string | undefined): Promise<boolean> {
    if (STARTING_STATUSES.some((status) => status === responseOf(error)?.code))
        return (await bestEffort(withApiServer(controller, peer, (kube) => kube.isFillingCaches()))) !== true;
    if (isFailure(error, API_ERROR)) return true;
    if (isFailure(error, "port-closed")) return false;
    return withApiServer(controller, peer, (_, server) =>
        servesTls(controller.target, server, Deadline.after(TIMEOUT)),
    );
}

/** Reads the address and the credentials each time, because k0s rewrites them when it starts. */
async function withApiServer<T>(
    { target, inputs }: Controller,
    peer: string | undefined,
    use: (kube: Kube, server: HostPort) => Promise<T>,
): Promise<T> {
    const { credentials, server: local } = await readApiAccess(target, inputs.dataDir, Deadline.after(3 * TIMEOUT));
    const server = { ...local, host: peer ?? local.host };
    const kube = openKube(target, credentials, { server, timeout: TIMEOUT });
    return use(kube, server).finally(() => kube.close());
}

/** Undefined if any peer works. A peer that is down or unreachable shows nothing about etcd. */
async function findFailingPeer(controller: Controller, peers: readonly string[]): Promise<string | undefined> {
    const ask = (peer: string): Promise<Attempt> =>
        attemptWrite(controller, "api", () => writeToApi(controller, peer), peer);
    const attempts = await Promise.all(peers.map(ask));
    if (attempts.some((attempt) => attempt.type === "accepted" && !attempt.isSlow)) return undefined;
    return peers.find((_, index) => attempts[index]?.type !== "starting");
}

async function inspectStart(
    { target, inputs }: Controller,
    attempt: Pick<NotStarted, "type" | "kind" | "reason">,
): Promise<Finding> {
    const deadline = Deadline.after(3 * TIMEOUT);
    const reading = Promise.all([
        target.serviceState("controller", deadline),
        target.journal("controller", LOG_LINES, deadline),
    ]);
    const [service, log] = (await bestEffort(reading)) ?? [];
    if (log === undefined) return { type: "unreachable", reason: attempt.reason };
    return {
        ...attempt,
        hasK0sExited: service?.active === "failed" || service?.sub === "auto-restart",
        mayLackQuorum: mayLackQuorum(log),
        exits: listLoggedExits(log),
        errors: quoteStartErrors(log).map((line) => redactComponentMessage(line, inputs)),
    };
}
