/**
 * Finds the helper: an existing controller through which an operation reaches the Kubernetes API and etcd. The target
 * is the host that the operation changes. The pins are the cluster ID and CA fingerprint that the program or the state
 * expects.
 */
import { before, type Deadline } from "../basics/deadline";
import { ConnectionError, MkeError } from "../basics/errors";
import { shareAddress } from "../model/addresses";
import type { ControllerAddress } from "../model/inputs";
import type { Log } from "../basics/log";
import type { Member } from "../model/cluster";
import { requireSameCluster, pinMismatch, type Pins } from "./agreement";
import {
    type ClusterConnection,
    type ControllerClients,
    NoCluster,
    OtherCa,
    OtherCluster,
    UnusableHelper,
} from "./controller";
import type { HostFacts } from "../model/host";
import { lostHostsIn } from "../model/lost-hosts";
import { firstUsable, type Inspected } from "./first-usable";
import { LostHostError, attemptUnlessGone } from "./lost-hosts";
import { NewHostKey } from "./new-host-key";
import { LoneControllerError, noHelperError, OtherClusterError, type Skipped, skippedFor } from "./no-helper";
import { conditionOf } from "./outage";
import { removedIn, wasRemoved } from "./removed-controllers";
import { AwayError, type ControllerRequest, findController, type OpenHost } from "./shared-controller";
import { UnsupportedStorageError } from "./storage";
import type { UnresponsiveHosts } from "../model/silent-hosts";

export type { ClusterConnection } from "./controller";

/** Milliseconds per candidate, so that an unresponsive candidate cannot use up the whole deadline. */
const CANDIDATE_LIMIT = 20_000;
/**
 * Milliseconds that the other candidates get to respond once one is usable, in case they report a different cluster. A
 * running controller responds within two seconds.
 */
const OTHERS_LIMIT = 8_000;
/** Replaces `OTHERS_LIMIT` for a host that has already timed out in this run. */
const SILENT_LIMIT = 250;
const IS_TARGET = "it is the target of this operation";
const IS_TARGET_ALIAS = `${IS_TARGET}, under another address`;
const DEFAULT_DATA_DIR = "/var/lib/k0s";
const DEFAULT_K0S_PATH = "/usr/local/bin/k0s";

export interface HelperRequest {
    /** The controllers that may become the helper, in the order in which they are tried. */
    readonly candidates: readonly ControllerAddress[];
    /** The `host` of the node that the operation changes, if any. It is skipped as a candidate. */
    readonly target: string | undefined;
    /** Candidates that turned out to be the target under another address. */
    readonly itself?: readonly string[];
    readonly pins: Pins;
    /**
     * For read-only callers with a pinned cluster ID, the first usable controller suffices. Before a change, and while
     * no cluster ID is pinned, all responding controllers must agree (safety.md 1).
     */
    readonly isReadOnlyCaller?: boolean;
    /**
     * Returns the target machine's addresses. Called if controllers disagree, so that the target's own report can be
     * ignored.
     */
    readonly targetAddresses?: (deadline: Deadline) => Promise<readonly string[]>;
    readonly openHost: OpenHost;
    /** The hosts that have already failed to respond in this run. They get shorter timeouts. */
    readonly silent?: UnresponsiveHosts;
    readonly log: Log;
    /** Default paths for the probe. Paths that k0s reports take precedence. */
    readonly dataDir?: string;
    readonly k0sPath?: string;
    /**
     * The target's address and credentials. If set, the target may be its own helper, provided that it is etcd's only
     * member and every other candidate has no controller installed, has never joined, or is recorded in the cluster as
     * removed. Any other unresponsive candidate might hold the real cluster.
     */
    readonly alone?: ControllerAddress;
    /**
     * Discovers more controllers from the cluster if no candidate is usable. `onProbed` receives the target's facts.
     */
    readonly lastResort?: (
        deadline: Deadline,
        onProbed: (facts: HostFacts) => void,
    ) => Promise<readonly ControllerAddress[]>;
    readonly clients?: ControllerClients;
    /** Milliseconds for one candidate; default 20 s. */
    readonly candidateLimit?: number;
    /** Overrides `OTHERS_LIMIT` in tests. */
    readonly othersLimit?: number;
}

/**
 * Connects to the first usable controller that matches the pins and is not the target, and logs each skipped candidate.
 * Throws a RefusedError if the controllers disagree or none is usable, or a retryable ConnectionError if an unreachable
 * one may recover.
 */
export async function connectCluster(request: HelperRequest, deadline: Deadline): Promise<ClusterConnection> {
    const search: Search = { skipped: [] };
    const { skipped } = search;
    const newKey = new NewHostKey(request.pins.caFingerprint ? request.alone : undefined, request.candidates);
    const tryCandidates = (candidates: readonly ControllerAddress[]): Promise<ClusterConnection | undefined> =>
        findAmong(request, untriedCandidates(candidates, skipped), skipped, deadline);
    const connection =
        (await tryCandidates(request.candidates)) ??
        (await tryCandidates(await lastResort(request, search, deadline).catch(newKey.holdBack))) ??
        (await retrySkipped(request, skipped, ({ isSlow }) => isSlow === true, deadline)) ??
        (await connectToOnlyMember(request, search, deadline).catch(newKey.rethrow)) ??
        // Hosts named in `pulumi-mke restore --gone` got only a short timeout. Give them the full time before failing a
        // change.
        (await retrySkipped(request, skipped, ({ condition }) => condition === "lost", deadline));
    if (connection !== undefined) return connection;
    if (newKey.error !== undefined) throw newKey.error;
    const { target, pins, alone } = request;
    const searchContext = {
        target,
        mayBeLast: alone !== undefined,
        isKnown: pins.clusterId !== undefined,
        own: search.own,
    };
    // A host is "lost" if a restore declared it permanently gone. Check that again here, because the run may have found
    // out only after the connection attempt failed.
    const isLost = ({ host, condition }: Skipped): boolean =>
        condition === "unreachable" && request.isReadOnlyCaller === true && request.silent?.isLost(host) === true;
    throw noHelperError(
        searchContext,
        skipped.map((one) => (isLost(one) ? skippedFor(one.host, new LostHostError(one.host)) : one)),
    );
}

/** What a search for a helper has found so far. */
interface Search {
    readonly skipped: Skipped[];
    /** The state of the target, if it is a controller. */
    own?: Skipped;
}

/** The skipped candidates that might belong to a cluster. */
function possibleMembers({ skipped }: Search): Skipped[] {
    return skipped.filter(({ hasNoCluster, neverJoined }) => !hasNoCluster && neverJoined !== true);
}

/**
 * Asks the target for more controllers. If it is unreachable and other controllers are unusable too, its failure is
 * saved in `search.own` instead of thrown, so that one error lists them all.
 */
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
        if (!isAway || (possibleMembers(search).length === 0 && !(error instanceof LostHostError))) throw error;
        search.own = { ...skippedFor(target, error), isAway };
        return [];
    }
}

/**
 * Retries the skipped candidates that satisfy `matches` with all the remaining time, unless the caller is read-only. A
 * host that accepts the login and then times out is busy rather than down. The new results replace the old ones in
 * `skipped`.
 */
async function retrySkipped(
    request: HelperRequest,
    skipped: Skipped[],
    matches: (one: Skipped) => boolean,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const matching = new Set(skipped.filter(matches).map(({ host }) => host));
    const candidates =
        request.isReadOnlyCaller === true ? [] : request.candidates.filter(({ host }) => matching.has(host));
    if (candidates.length === 0) return undefined;
    const hosts = candidates.map(({ host }) => host);
    request.log.line(`retrying with a longer timeout: ${hosts.join(", ")}`);
    skipped.splice(0, Infinity, ...skipped.filter(({ host }) => !hosts.includes(host)));
    const { silent: _, ...withoutShortTimeouts } = request;
    return findAmong({ ...withoutShortTimeouts, candidateLimit: deadline.remaining }, candidates, skipped, deadline);
}

/**
 * Uses the target as its own helper, if it is etcd's only member. Every other listed controller whose SSH or k0s does
 * not respond must be recorded in the cluster as removed.
 */
async function connectToOnlyMember(
    request: HelperRequest,
    search: Search,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const otherControllers = possibleMembers(search);
    if (request.alone === undefined || search.own?.isAway === true) return undefined;
    // If another controller's k0s responds, the target may not be the only controller.
    if (!otherControllers.every(({ isAway, isSilent }) => isAway || isSilent)) return undefined;
    const { host, connection: login } = request.alone;
    // Never use a cached inspection here, because no other controller can confirm it.
    const controllerRequest = {
        controller: { host, connection: login },
        isReadOnlyCaller: false,
        deadline,
        limit: deadline.remaining,
    };
    let facts: HostFacts | undefined;
    const connection = await connectThrough(request, controllerRequest, (found) => void (facts = found)).catch(
        (error: unknown) => {
            if (error instanceof NoCluster) return undefined;
            if (error instanceof OtherCluster && otherControllers.length === 0)
                throw new OtherClusterError(host, error);
            const isDown = error instanceof MkeError || error instanceof UnusableHelper;
            const isLoneControllerDown =
                isDown && otherControllers.length === 0 && !(error instanceof AwayError) && !deadline.expired;
            if (isLoneControllerDown && !(error instanceof UnsupportedStorageError))
                throw new LoneControllerError(host, error);
            // The target may be unusable only because the other controllers are unavailable.
            if (!(error instanceof UnusableHelper)) throw error;
            search.own = skippedFor(host, error, facts);
            return undefined;
        },
    );
    if (connection === undefined) return undefined;
    try {
        const { members } = await connection.etcd.members();
        if (members.length === 1 && (await allRemoved(connection, members, otherControllers))) return connection;
    } catch (error) {
        connection.close();
        throw error;
    }
    connection.close();
    // The target's API server and etcd work, so there is no outage to describe.
    if (search.own !== undefined) search.own = { ...search.own, condition: undefined };
    return undefined;
}

async function allRemoved(
    { kube, helperFacts: { etcdClusterId } }: ClusterConnection,
    members: readonly Pick<Member, "id">[],
    otherControllers: readonly Skipped[],
): Promise<boolean> {
    if (otherControllers.length === 0) return true;
    const removed = removedIn(await kube.clusterAnnotations());
    return otherControllers.every(({ host }) => wasRemoved(removed, host, { etcdClusterId, members }));
}

function untriedCandidates(candidates: readonly ControllerAddress[], skipped: readonly Skipped[]): ControllerAddress[] {
    const known = new Set(skipped.map(({ host }) => host));
    return candidates.filter(({ host }) => !known.has(host) && known.add(host));
}

async function findAmong(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    skipped: Skipped[],
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    if (needsOnlyOneController(request)) {
        return firstOf(request, candidates, skipped, deadline);
    }
    const inspected = await inspectAll(request, candidates, deadline);
    const connections = inspected.flatMap((one) => ("connection" in one ? [one.connection] : []));
    const connection = await requireSameCluster(
        connections,
        () => request.targetAddresses?.(deadline) ?? Promise.resolve([]),
    );
    // Report only the candidates before the chosen one. The later ones were not needed as helpers.
    const passedOver = connection === undefined ? inspected : inspected.slice(0, positionOf(inspected, connection));
    for (const one of passedOver) skip(request, "connection" in one ? skippedAsTarget(one.connection) : one, skipped);
    return connection;
}

function needsOnlyOneController({ isReadOnlyCaller, pins }: HelperRequest): boolean {
    return isReadOnlyCaller === true && pins.clusterId !== undefined;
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

/** Inspects all candidates concurrently. Once one is usable, the rest get a shorter deadline. */
async function inspectAll(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    deadline: Deadline,
): Promise<Inspected[]> {
    const askedAt = performance.now();
    const all = candidates.map((candidate) => inspect(request, candidate, deadline));
    const usable = all.map(async (one) => ("connection" in (await one) ? one : Promise.reject(new Error("unusable"))));
    await Promise.any(usable).catch(() => undefined);
    const cutoff = deadline.within(request.othersLimit ?? OTHERS_LIMIT);
    const { silent } = request;
    const waits = all.map((one, index) => {
        const host = candidates[index]?.host ?? "";
        const limit = silent?.has(host) === true ? cutoff.within(SILENT_LIMIT) : cutoff;
        return skipIfLate(one, host, limit, () => silent?.add(host, askedAt));
    });
    return Promise.all(waits);
}

/** Reports a late candidate as skipped, and closes its connection if that arrives afterwards. */
async function skipIfLate(
    inspected: Promise<Inspected>,
    host: string,
    cutoff: Deadline,
    onLate: () => void,
): Promise<Inspected> {
    const late = new Error("no response in time");
    try {
        return await before(cutoff, inspected, () => late);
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

function skippedAsTarget({ helper }: ClusterConnection): Skipped {
    return { host: helper.address, reason: IS_TARGET_ALIAS, retryable: false, hasNoCluster: true };
}

function skip(request: HelperRequest, one: Skipped, skipped: Skipped[]): void {
    // A host without a controller service probably has yet to join. If no helper is found, the error lists every
    // candidate anyway.
    const logLevel = one.isBlank === true || one.condition === "lost" ? "debug" : "normal";
    // Skipping the target is expected, so it is not logged.
    if (one.host !== request.target) request.log.line(`skipping controller ${one.host}: ${one.reason}`, logLevel);
    skipped.push(one);
}

async function inspect(request: HelperRequest, candidate: ControllerAddress, deadline: Deadline): Promise<Inspected> {
    const askedAt = performance.now();
    let facts: HostFacts | undefined;
    try {
        return { connection: await connectCandidate(request, candidate, deadline, (found) => (facts = found)) };
    } catch (error) {
        if (needsOnlyOneController(request) && error instanceof AwayError && error.retryable)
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
    const targetAliasError = (): NoCluster => new NoCluster(IS_TARGET_ALIAS);
    if (request.itself?.includes(candidate.host)) throw targetAliasError();
    const checkFacts = (facts: HostFacts): void => {
        if (request.target !== undefined && shareAddress(facts.addresses, [request.target])) throw targetAliasError();
        onProbed(facts);
    };
    const limit = request.candidateLimit ?? CANDIDATE_LIMIT;
    const controllerRequest = {
        controller: candidate,
        isReadOnlyCaller: needsOnlyOneController(request),
        deadline,
        limit,
    };
    return connectThrough(request, controllerRequest, checkFacts);
}

async function connectThrough(
    request: HelperRequest,
    controllerRequest: Omit<ControllerRequest, "paths">,
    checkFacts: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    const { dataDir = DEFAULT_DATA_DIR, k0sPath = DEFAULT_K0S_PATH, openHost, clients } = request;
    const { host } = controllerRequest.controller;
    const found = await attemptUnlessGone(host === request.target ? undefined : request.silent, host, async () => {
        const controller = await findController(
            { ...controllerRequest, paths: { dataDir, k0sPath } },
            openHost,
            clients,
        );
        request.silent?.delete(host);
        request.silent?.declareLost(lostHostsIn(controller.facts.marker));
        return controller;
    });
    checkFacts(found.facts);
    const connection = found.connect();
    const mismatch = pinMismatch(request.pins, connection);
    if (mismatch === undefined) return connection;
    connection.close();
    throw new (request.pins.clusterId === connection.helperFacts.clusterId ? OtherCa : OtherCluster)(mismatch);
}
