import { before, type Deadline } from "../basics/deadline";
import { ConnectionError, MkeError } from "../basics/errors";
import { shareAddress } from "../model/addresses";
import type { ControllerAddress } from "../model/inputs";
import type { Log } from "../basics/log";
import type { Member } from "../model/cluster";
import { agreed, pinMismatch, type Pins } from "./agreement";
import {
    type ClusterConnection,
    type ControllerClients,
    NoCluster,
    OtherCa,
    OtherCluster,
    Unusable,
} from "./controller";
import type { HostFacts } from "../model/host";
import { lostHostsIn } from "../model/lost-hosts";
import { firstUsable, type Inspected } from "./first-usable";
import { LostHostError, unlessLost } from "./lost-hosts";
import { NewHostKey } from "./new-host-key";
import { LoneControllerError, noHelper, OtherClusterError, type Skipped, skippedFor } from "./no-helper";
import { conditionOf } from "./outage";
import { removedIn, wasRemoved } from "./removed-controllers";
import { AwayError, type ControllerRequest, findController, type OpenHost } from "./shared-controller";
import { UnsupportedStorageError } from "./storage";
import type { SilentHosts } from "../model/silent-hosts";

export type { ClusterConnection } from "./controller";

/** One candidate that does not answer must not use up the time of the others. */
const CANDIDATE_LIMIT = 20_000;
/** Once one can be used, the others have this long to contradict it: one that is up answers within a second or two. */
const OTHERS_LIMIT = 8_000;
/** The same for a host that this run has already waited for in vain. */
const SILENT_LIMIT = 250;
const IS_TARGET = "it is the target of this operation";
const IS_TARGET_TOO = `${IS_TARGET}, under another address`;
const DEFAULT_DATA_DIR = "/var/lib/k0s";
const DEFAULT_K0S_PATH = "/usr/local/bin/k0s";

export interface HelperRequest {
    /** In the order they are tried. */
    readonly candidates: readonly ControllerAddress[];
    /** `host` of the node that is worked on; it never helps itself. undefined: no such node. */
    readonly target: string | undefined;
    /** Hosts among the candidates that were found to be the target, under other addresses. */
    readonly itself?: readonly string[];
    readonly pins: Pins;
    /**
     * Only to look: with a pinned cluster id, the word of the first one that can be used is enough. Before a change, and at
     * the first contact, all that answer must agree (safety.md 1).
     */
    readonly onlyToRead?: boolean;
    /** Addresses of the target's machine, asked where controllers disagree: the target's own word does not count. */
    readonly targetAddresses?: (deadline: Deadline) => Promise<readonly string[]>;
    readonly openHost: OpenHost;
    readonly silent?: SilentHosts;
    readonly log: Log;
    /** Where the probe looks; what k0s itself says wins. */
    readonly dataDir?: string;
    readonly k0sPath?: string;
    /**
     * The target itself, as its own helper: only where it is the one member of its cluster, and every other candidate is blank, never
     * joined, or is noted in the cluster as taken out of it. Any other one that does not answer may have the real cluster behind it.
     */
    readonly alone?: ControllerAddress;
    /** Asked when no candidate can be used: controllers that the cluster itself names. `onProbed` receives the target's facts. */
    readonly lastResort?: (
        deadline: Deadline,
        onProbed: (facts: HostFacts) => void,
    ) => Promise<readonly ControllerAddress[]>;
    readonly clients?: ControllerClients;
    /** Milliseconds for one candidate; default 20 s. */
    readonly candidateLimit?: number;
    /** Milliseconds for the others once one can be used; for tests. */
    readonly othersLimit?: number;
}

/**
 * Connects to the first usable controller: never the target, and only one that fits the pins. The others are skipped with
 * a line each. Fails with a RefusedError when controllers disagree on the cluster or none can help, with a retryable
 * ConnectionError when one of those that could not be asked may come back.
 */
export async function connectCluster(request: HelperRequest, deadline: Deadline): Promise<ClusterConnection> {
    const search: Search = { skipped: [] };
    const { skipped } = search;
    const newKey = new NewHostKey(request.pins.caFingerprint ? request.alone : undefined, request.candidates);
    const among = (candidates: readonly ControllerAddress[]): Promise<ClusterConnection | undefined> =>
        findAmong(request, withoutKnown(candidates, skipped), skipped, deadline);
    const connection =
        (await among(request.candidates)) ??
        (await among(await lastResort(request, search, deadline).catch(newKey.holdBack))) ??
        (await askAgain(request, skipped, ({ isSlow }) => isSlow === true, deadline)) ??
        (await connectAlone(request, search, deadline).catch(newKey.rethrow)) ??
        // The record of a restore only shortens waits, so no change fails because of it.
        (await askAgain(request, skipped, ({ condition }) => condition === "lost", deadline));
    if (connection !== undefined) return connection;
    if (newKey.error !== undefined) throw newKey.error;
    const { target, pins, alone } = request;
    const asking = { target, mayBeLast: alone !== undefined, isKnown: pins.clusterId !== undefined, own: search.own };
    // The run may have learned of a restore only after a host had failed.
    const isLost = ({ host, condition }: Skipped): boolean =>
        condition === "unreachable" && request.onlyToRead === true && request.silent?.isLost(host) === true;
    throw noHelper(
        asking,
        skipped.map((one) => (isLost(one) ? skippedFor(one.host, new LostHostError(one.host)) : one)),
    );
}

/** What a search for a helper has found so far. */
interface Search {
    readonly skipped: Skipped[];
    /** The target, if it is a controller. */
    own?: Skipped;
}

/** The candidates that may have a cluster behind them. */
function doubtfulIn({ skipped }: Search): Skipped[] {
    return skipped.filter(({ hasNoCluster, neverJoined }) => !hasNoCluster && neverJoined !== true);
}

/** If other controllers are unusable too, an unreachable target is reported as one of them. */
async function lastResort(
    request: HelperRequest,
    search: Search,
    deadline: Deadline,
): Promise<readonly ControllerAddress[]> {
    const { target = "" } = request;
    const onProbed = (facts: HostFacts): void => {
        const condition = conditionOf(facts);
        const own = { host: target, addresses: facts.addresses, reason: IS_TARGET, retryable: false };
        search.own = { ...own, condition, hasNoCluster: condition === "blank", isBlank: condition === "blank" };
    };
    try {
        return (await request.lastResort?.(deadline, onProbed)) ?? [];
    } catch (error) {
        const isAway = error instanceof ConnectionError && error.retryable;
        if (!isAway || (doubtfulIn(search).length === 0 && !(error instanceof LostHostError))) throw error;
        search.own = { ...skippedFor(target, error), isAway };
        return [];
    }
}

/**
 * Before a change, asks the matching candidates once more, with all the time that is left: a host that accepts the login and then
 * takes too long is busy, not down. The new results replace the old ones in `skipped`.
 */
async function askAgain(
    request: HelperRequest,
    skipped: Skipped[],
    matches: (one: Skipped) => boolean,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const matching = new Set(skipped.filter(matches).map(({ host }) => host));
    const candidates = request.onlyToRead === true ? [] : request.candidates.filter(({ host }) => matching.has(host));
    if (candidates.length === 0) return undefined;
    const hosts = candidates.map(({ host }) => host);
    request.log.line(`retrying with a longer timeout: ${hosts.join(", ")}`);
    skipped.splice(0, Infinity, ...skipped.filter(({ host }) => !hosts.includes(host)));
    const { silent: _, ...patient } = request;
    return findAmong({ ...patient, candidateLimit: deadline.remaining }, candidates, skipped, deadline);
}

/** Listed controllers that do not respond, or whose k0s does not, count as gone if the cluster has recorded their removal. */
async function connectAlone(
    request: HelperRequest,
    search: Search,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const away = doubtfulIn(search);
    if (request.alone === undefined || search.own?.isAway === true) return undefined;
    // A controller whose k0s responds contradicts the target.
    if (!away.every(({ isAway, isSilent }) => isAway || isSilent)) return undefined;
    const { host, connection: login } = request.alone;
    // Whatever was found a moment ago: nobody else has a word in it.
    const asked = { controller: { host, connection: login }, onlyToRead: false, deadline, limit: deadline.remaining };
    let facts: HostFacts | undefined;
    const connection = await connectThrough(request, asked, (found) => void (facts = found)).catch((error: unknown) => {
        if (error instanceof NoCluster) return undefined;
        if (error instanceof OtherCluster && away.length === 0) throw new OtherClusterError(host, error);
        const isDown = error instanceof MkeError || error instanceof Unusable;
        const isCertain = isDown && away.length === 0 && !(error instanceof AwayError) && !deadline.expired;
        if (isCertain && !(error instanceof UnsupportedStorageError)) throw new LoneControllerError(host, error);
        // Those that are away may be what it lacks.
        if (!(error instanceof Unusable)) throw error;
        search.own = skippedFor(host, error, facts);
        return undefined;
    });
    if (connection === undefined) return undefined;
    try {
        const { members } = await connection.etcd.members();
        if (members.length === 1 && (await allRemoved(connection, members, away))) return connection;
    } catch (error) {
        connection.close();
        throw error;
    }
    connection.close();
    // The target serves, so there is no outage to describe.
    if (search.own !== undefined) search.own = { ...search.own, condition: undefined };
    return undefined;
}

async function allRemoved(
    { kube, helperFacts: { etcdClusterId } }: ClusterConnection,
    members: readonly Pick<Member, "id">[],
    away: readonly Skipped[],
): Promise<boolean> {
    if (away.length === 0) return true;
    const removed = removedIn(await kube.clusterAnnotations());
    return away.every(({ host }) => wasRemoved(removed, host, { etcdClusterId, members }));
}

function withoutKnown(candidates: readonly ControllerAddress[], skipped: readonly Skipped[]): ControllerAddress[] {
    const known = new Set(skipped.map(({ host }) => host));
    return candidates.filter(({ host }) => !known.has(host) && known.add(host));
}

async function findAmong(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    skipped: Skipped[],
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    if (isEnough(request)) {
        return firstOf(request, candidates, skipped, deadline);
    }
    const inspected = await inspectAll(request, candidates, deadline);
    const connections = inspected.flatMap((one) => ("connection" in one ? [one.connection] : []));
    const connection = await agreed(connections, () => request.targetAddresses?.(deadline) ?? Promise.resolve([]));
    // Of those after it, nobody would have asked any for help.
    const passedOver = connection === undefined ? inspected : inspected.slice(0, positionOf(inspected, connection));
    for (const one of passedOver) skip(request, "connection" in one ? itsTarget(one.connection) : one, skipped);
    return connection;
}

/** One controller's word is enough. */
function isEnough({ onlyToRead, pins }: HelperRequest): boolean {
    return onlyToRead === true && pins.clusterId !== undefined;
}

async function firstOf(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    skipped: Skipped[],
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const rank = ({ host }: ControllerAddress): number => (request.silent?.has(host) === true ? 1 : 0);
    const ranked = [...candidates].sort((a, b) => rank(a) - rank(b));
    const { connection, failures } = await firstUsable(ranked, (candidate) => inspect(request, candidate, deadline));
    for (const failure of failures) skip(request, failure, skipped);
    return connection;
}

/** All at once. One that hangs has as long as any, until another one can be used. */
async function inspectAll(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    deadline: Deadline,
): Promise<Inspected[]> {
    const askedAt = performance.now();
    const all = candidates.map((candidate) => inspect(request, candidate, deadline));
    const usable = all.map(async (one) => ("connection" in (await one) ? one : Promise.reject(new Error("unusable"))));
    await Promise.any(usable).catch(() => undefined);
    const patience = deadline.within(request.othersLimit ?? OTHERS_LIMIT);
    const { silent } = request;
    const waits = all.map((one, index) => {
        const host = candidates[index]?.host ?? "";
        const limit = silent?.has(host) === true ? patience.within(SILENT_LIMIT) : patience;
        return orLate(one, host, limit, () => silent?.add(host, askedAt));
    });
    return Promise.all(waits);
}

/** What comes too late is closed when it comes. */
async function orLate(
    inspected: Promise<Inspected>,
    host: string,
    patience: Deadline,
    onLate: () => void,
): Promise<Inspected> {
    const late = new Error("no response in time");
    try {
        return await before(patience, inspected, () => late);
    } catch (error) {
        if (error !== late) throw error;
        onLate();
        void inspected.then((one) => "connection" in one && one.connection.close());
        return { host, reason: late.message, retryable: true, hasNoCluster: false };
    }
}

function positionOf(inspected: readonly Inspected[], connection: ClusterConnection): number {
    return inspected.findIndex((one) => "connection" in one && one.connection === connection);
}

function itsTarget({ helper }: ClusterConnection): Skipped {
    return { host: helper.address, reason: IS_TARGET_TOO, retryable: false, hasNoCluster: true };
}

function skip(request: HelperRequest, one: Skipped, skipped: Skipped[]): void {
    // Most likely it is to become a controller. Where nobody can help, the error names each of them.
    const from = one.isBlank === true || one.condition === "lost" ? "debug" : "normal";
    // That the target does not help itself needs no line.
    if (one.host !== request.target) request.log.line(`skipping controller ${one.host}: ${one.reason}`, from);
    skipped.push(one);
}

async function inspect(request: HelperRequest, candidate: ControllerAddress, deadline: Deadline): Promise<Inspected> {
    const askedAt = performance.now();
    let facts: HostFacts | undefined;
    try {
        return { connection: await connectCandidate(request, candidate, deadline, (found) => (facts = found)) };
    } catch (error) {
        if (isEnough(request) && error instanceof AwayError && error.retryable)
            request.silent?.add(candidate.host, askedAt);
        return skippedFor(candidate.host, error, facts);
    }
}

async function connectCandidate(
    request: HelperRequest,
    candidate: ControllerAddress,
    deadline: Deadline,
    onProbed: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    if (candidate.host === request.target) throw new NoCluster(IS_TARGET);
    const isOther = (): NoCluster => new NoCluster(IS_TARGET_TOO);
    if (request.itself?.includes(candidate.host)) throw isOther();
    const refuse = (facts: HostFacts): void => {
        if (request.target !== undefined && shareAddress(facts.addresses, [request.target])) throw isOther();
        onProbed(facts);
    };
    const limit = request.candidateLimit ?? CANDIDATE_LIMIT;
    const asked = { controller: candidate, onlyToRead: isEnough(request), deadline, limit };
    return connectThrough(request, asked, refuse);
}

async function connectThrough(
    request: HelperRequest,
    asked: Omit<ControllerRequest, "paths">,
    refuse: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    const { dataDir = DEFAULT_DATA_DIR, k0sPath = DEFAULT_K0S_PATH, openHost, clients } = request;
    const { host } = asked.controller;
    const found = await unlessLost(host === request.target ? undefined : request.silent, host, async () => {
        const controller = await findController({ ...asked, paths: { dataDir, k0sPath } }, openHost, clients);
        request.silent?.delete(host);
        request.silent?.declareLost(lostHostsIn(controller.facts.marker));
        return controller;
    });
    refuse(found.facts);
    const connection = found.connect();
    const mismatch = pinMismatch(request.pins, connection);
    if (mismatch === undefined) return connection;
    connection.close();
    throw new (request.pins.clusterId === connection.helperFacts.clusterId ? OtherCa : OtherCluster)(mismatch);
}
