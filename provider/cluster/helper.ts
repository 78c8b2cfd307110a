/**
 * Finds the helper: an existing controller through which an operation reaches the Kubernetes API and etcd. The target
 * is the host that the operation changes. The pins are the cluster ID and CA fingerprint that the program or the state
 * expects.
 */
import { awaitWithDeadline, type Deadline } from "../basics/deadline";
import { ConnectionError, MkeError } from "../basics/errors";
import { haveCommonAddress } from "../model/addresses";
import type { ControllerAddress } from "../model/inputs";
import type { Log } from "../basics/log";
import type { Member } from "../model/cluster";
import { requireSameCluster, describePinMismatch, type ExpectedClusterPins } from "./same-cluster";
import {
    type ClusterConnection,
    type ControllerClients,
    NoCluster,
    OtherCa,
    OtherCluster,
    UnusableHelper,
} from "./controller";
import type { HostFacts } from "../model/host";
import { parseLostHosts } from "../model/lost-hosts";
import { connectToFirstUsable, type CandidateResult } from "./first-usable";
import { LostHostError, attemptUnlessLost } from "./lost-hosts";
import { DeferredHostKeyMismatch } from "./host-key-mismatch";
import {
    LoneControllerError,
    noHelperError,
    OtherClusterError,
    type SkippedCandidate,
    toSkippedCandidate,
} from "./no-helper";
import { conditionOf } from "./outage";
import { parseRemovedControllers, wasRemoved } from "./removed-controllers";
import { AwayError, type ControllerRequest, findController, type OpenHost } from "./shared-controller";
import { UnsupportedStorageError } from "./storage";
import type { UnresponsiveHosts } from "../model/unresponsive-hosts";

export type { ClusterConnection } from "./controller";

/** Milliseconds per candidate, so that an unresponsive candidate cannot use up the whole deadline. */
const CANDIDATE_TIMEOUT = 20_000;
/**
 * Milliseconds that the other candidates get to respond once one is usable, in case they report a different cluster. A
 * running controller responds within two seconds.
 */
const OTHER_CANDIDATES_TIMEOUT = 8_000;
/** Replaces `OTHER_CANDIDATES_TIMEOUT` for a host that has already timed out in this run. */
const UNRESPONSIVE_TIMEOUT = 250;
const TARGET_REASON = "it is the target of this operation";
const TARGET_ALIAS_REASON = `${TARGET_REASON}, under another address`;
const DEFAULT_DATA_DIR = "/var/lib/k0s";
const DEFAULT_K0S_PATH = "/usr/local/bin/k0s";

export interface HelperRequest {
    /** The controllers that may become the helper, in the order in which they are tried. */
    readonly candidates: readonly ControllerAddress[];
    /** The `host` of the node that the operation changes, if any. It is skipped as a candidate. */
    readonly target: string | undefined;
    /** Candidates that turned out to be the target under another address. */
    readonly targetAliases?: readonly string[];
    readonly pins: ExpectedClusterPins;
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
    readonly unresponsiveHosts?: UnresponsiveHosts;
    readonly log: Log;
    /** Default paths for the probe. Paths that k0s reports take precedence. */
    readonly dataDir?: string;
    readonly k0sPath?: string;
    /**
     * The target's address and credentials. If set, the target may be its own helper, provided that it is etcd's only
     * member and every other candidate has no controller installed, has never joined, or is recorded in the cluster as
     * removed. Any other unresponsive candidate might hold the real cluster.
     */
    readonly targetAsHelper?: ControllerAddress;
    /**
     * Discovers more controllers from the cluster if no candidate is usable. `onProbed` receives the target's facts.
     */
    readonly discoverControllers?: (
        deadline: Deadline,
        onProbed: (facts: HostFacts) => void,
    ) => Promise<readonly ControllerAddress[]>;
    readonly clients?: ControllerClients;
    /** Milliseconds for one candidate; default 20 s. */
    readonly candidateTimeout?: number;
    /** Overrides `OTHER_CANDIDATES_TIMEOUT` in tests. */
    readonly otherCandidatesTimeout?: number;
}

/**
 * Connects to the first usable controller that matches the pins and is not the target, and logs each skipped candidate.
 * Throws a RefusedError if the controllers disagree or none is usable, or a retryable ConnectionError if an unreachable
 * one may recover.
 */
export async function connectCluster(request: HelperRequest, deadline: Deadline): Promise<ClusterConnection> {
    const search: HelperSearch = { skipped: [] };
    const { skipped } = search;
    // A mismatch of the target's host key may be held back, to be thrown only if no helper is found.
    const hostKeyMismatch = new DeferredHostKeyMismatch(
        request.pins.caFingerprint ? request.targetAsHelper : undefined,
        request.candidates,
    );
    const tryCandidates = (candidates: readonly ControllerAddress[]): Promise<ClusterConnection | undefined> =>
        findHelperAmong(request, untriedCandidates(candidates, skipped), skipped, deadline);
    const connection =
        (await tryCandidates(request.candidates)) ??
        (await tryCandidates(await discoverViaTarget(request, search, deadline).catch(hostKeyMismatch.deferError))) ??
        (await retrySkipped(request, skipped, ({ hasTimedOut }) => hasTimedOut === true, deadline)) ??
        (await connectToOnlyMember(request, search, deadline).catch(hostKeyMismatch.rethrow)) ??
        // Hosts named in `pulumi-mke restore --gone` got only a short timeout. Give them the full time before failing a
        // change.
        (await retrySkipped(request, skipped, ({ condition }) => condition === "lost", deadline));
    if (connection !== undefined) return connection;
    if (hostKeyMismatch.error !== undefined) throw hostKeyMismatch.error;
    const { target, pins, targetAsHelper } = request;
    const searchContext = {
        target,
        mayBeLastController: targetAsHelper !== undefined,
        isClusterKnown: pins.clusterId !== undefined,
        targetState: search.targetState,
    };
    // A host is "lost" if a restore declared it permanently gone. Check that again here, because the run may have found
    // out only after the connection attempt failed.
    const isLost = ({ host, condition }: SkippedCandidate): boolean =>
        condition === "unreachable" &&
        request.isReadOnlyCaller === true &&
        request.unresponsiveHosts?.isLost(host) === true;
    throw noHelperError(
        searchContext,
        skipped.map((candidate) =>
            isLost(candidate) ? toSkippedCandidate(candidate.host, new LostHostError(candidate.host)) : candidate,
        ),
    );
}

/** What a search for a helper has found so far. */
interface HelperSearch {
    readonly skipped: SkippedCandidate[];
    /** The state of the target, if it is a controller. */
    targetState?: SkippedCandidate;
}

/** The skipped candidates that might belong to a cluster. */
function possibleMembers({ skipped }: HelperSearch): SkippedCandidate[] {
    return skipped.filter(({ hasNoCluster, neverJoined }) => !hasNoCluster && neverJoined !== true);
}

/**
 * Asks the target for more controllers. If it is unreachable and other controllers are unusable too, its failure is
 * saved in `search.targetState` instead of thrown, so that one error lists them all.
 */
async function discoverViaTarget(
    request: HelperRequest,
    search: HelperSearch,
    deadline: Deadline,
): Promise<readonly ControllerAddress[]> {
    const { target = "" } = request;
    const onProbed = (facts: HostFacts): void => {
        const condition = conditionOf(facts);
        const targetState = { host: target, addresses: facts.addresses, reason: TARGET_REASON, retryable: false };
        search.targetState = {
            ...targetState,
            condition,
            hasNoCluster: condition === "blank",
            isBlank: condition === "blank",
        };
    };
    try {
        return (await request.discoverControllers?.(deadline, onProbed)) ?? [];
    } catch (error) {
        const isUnreachable = error instanceof ConnectionError && error.retryable;
        if (!isUnreachable || (possibleMembers(search).length === 0 && !(error instanceof LostHostError))) throw error;
        search.targetState = { ...toSkippedCandidate(target, error), isUnreachable };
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
    skipped: SkippedCandidate[],
    matches: (candidate: SkippedCandidate) => boolean,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const matchingHosts = new Set(skipped.filter(matches).map(({ host }) => host));
    const candidates =
        request.isReadOnlyCaller === true ? [] : request.candidates.filter(({ host }) => matchingHosts.has(host));
    if (candidates.length === 0) return undefined;
    const hosts = candidates.map(({ host }) => host);
    request.log.line(`retrying with a longer timeout: ${hosts.join(", ")}`);
    skipped.splice(0, Infinity, ...skipped.filter(({ host }) => !hosts.includes(host)));
    const { unresponsiveHosts: _, ...withoutShortTimeouts } = request;
    return findHelperAmong(
        { ...withoutShortTimeouts, candidateTimeout: deadline.remaining },
        candidates,
        skipped,
        deadline,
    );
}

/**
 * Uses the target as its own helper, if it is etcd's only member. Every other listed controller whose SSH or k0s does
 * not respond must be recorded in the cluster as removed.
 */
async function connectToOnlyMember(
    request: HelperRequest,
    search: HelperSearch,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const otherControllers = possibleMembers(search);
    if (request.targetAsHelper === undefined || search.targetState?.isUnreachable === true) return undefined;
    // If another controller's k0s responds, the target may not be the only controller.
    if (!otherControllers.every(({ isUnreachable, isK0sUnresponsive }) => isUnreachable || isK0sUnresponsive))
        return undefined;
    const { host, connection: sshSettings } = request.targetAsHelper;
    // Never use a cached inspection here, because no other controller can confirm it.
    const controllerRequest = {
        controller: { host, connection: sshSettings },
        isReadOnlyCaller: false,
        deadline,
        inspectionTimeout: deadline.remaining,
    };
    let facts: HostFacts | undefined;
    const connection = await connectAndCheckPins(
        request,
        controllerRequest,
        (probedFacts) => void (facts = probedFacts),
    ).catch((error: unknown) => {
        if (error instanceof NoCluster) return undefined;
        if (error instanceof OtherCluster && otherControllers.length === 0) throw new OtherClusterError(host, error);
        const isDown = error instanceof MkeError || error instanceof UnusableHelper;
        const isLoneControllerDown =
            isDown && otherControllers.length === 0 && !(error instanceof AwayError) && !deadline.expired;
        if (isLoneControllerDown && !(error instanceof UnsupportedStorageError))
            throw new LoneControllerError(host, error);
        // The target may be unusable only because the other controllers are unavailable.
        if (!(error instanceof UnusableHelper)) throw error;
        search.targetState = toSkippedCandidate(host, error, facts);
        return undefined;
    });
    if (connection === undefined) return undefined;
    try {
        const { members } = await connection.etcd.members();
        if (members.length === 1 && (await areAllRecordedAsRemoved(connection, members, otherControllers)))
            return connection;
    } catch (error) {
        connection.close();
        throw error;
    }
    connection.close();
    // The target's API server and etcd work, so there is no outage to describe.
    if (search.targetState !== undefined) search.targetState = { ...search.targetState, condition: undefined };
    return undefined;
}

async function areAllRecordedAsRemoved(
    { kube, helperFacts: { etcdClusterId } }: ClusterConnection,
    members: readonly Pick<Member, "id">[],
    otherControllers: readonly SkippedCandidate[],
): Promise<boolean> {
    if (otherControllers.length === 0) return true;
    const removed = parseRemovedControllers(await kube.clusterAnnotations());
    return otherControllers.every(({ host }) => wasRemoved(removed, host, { etcdClusterId, members }));
}

function untriedCandidates(
    candidates: readonly ControllerAddress[],
    skipped: readonly SkippedCandidate[],
): ControllerAddress[] {
    const triedHosts = new Set(skipped.map(({ host }) => host));
    return candidates.filter(({ host }) => !triedHosts.has(host) && triedHosts.add(host));
}

async function findHelperAmong(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    skipped: SkippedCandidate[],
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    if (needsOnlyOneController(request)) {
        return findFirstUsableHelper(request, candidates, skipped, deadline);
    }
    const results = await inspectAll(request, candidates, deadline);
    const connections = results.flatMap((result) => ("connection" in result ? [result.connection] : []));
    const connection = await requireSameCluster(
        connections,
        () => request.targetAddresses?.(deadline) ?? Promise.resolve([]),
    );
    // Report only the candidates before the chosen one. The later ones were not needed as helpers.
    const earlierResults =
        connection === undefined ? results : results.slice(0, indexOfConnection(results, connection));
    for (const result of earlierResults)
        recordSkipped(request, "connection" in result ? skippedAsTarget(result.connection) : result, skipped);
    return connection;
}

function needsOnlyOneController({ isReadOnlyCaller, pins }: HelperRequest): boolean {
    return isReadOnlyCaller === true && pins.clusterId !== undefined;
}

async function findFirstUsableHelper(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    skipped: SkippedCandidate[],
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const rank = ({ host }: ControllerAddress): number => (request.unresponsiveHosts?.has(host) === true ? 1 : 0);
    const ranked = [...candidates].sort((a, b) => rank(a) - rank(b));
    const { connection, failures } = await connectToFirstUsable(ranked, (candidate) =>
        inspectCandidate(request, candidate, deadline),
    );
    for (const failure of failures) recordSkipped(request, failure, skipped);
    return connection;
}

/** Inspects all candidates concurrently. Once one is usable, the rest get a shorter deadline. */
async function inspectAll(
    request: HelperRequest,
    candidates: readonly ControllerAddress[],
    deadline: Deadline,
): Promise<CandidateResult[]> {
    const startedAt = performance.now();
    const inspections = candidates.map((candidate) => inspectCandidate(request, candidate, deadline));
    const usable = inspections.map(async (inspection) =>
        "connection" in (await inspection) ? inspection : Promise.reject(new Error("unusable")),
    );
    await Promise.any(usable).catch(() => undefined);
    const cutoff = deadline.within(request.otherCandidatesTimeout ?? OTHER_CANDIDATES_TIMEOUT);
    const { unresponsiveHosts } = request;
    const waits = inspections.map((inspection, index) => {
        const host = candidates[index]?.host ?? "";
        const limit = unresponsiveHosts?.has(host) === true ? cutoff.within(UNRESPONSIVE_TIMEOUT) : cutoff;
        return skipOnTimeout(inspection, host, limit, () => unresponsiveHosts?.markUnresponsive(host, startedAt));
    });
    return Promise.all(waits);
}

/** Reports a late candidate as skipped, and closes its connection if that arrives afterwards. */
async function skipOnTimeout(
    inspection: Promise<CandidateResult>,
    host: string,
    cutoff: Deadline,
    onTimeout: () => void,
): Promise<CandidateResult> {
    const timeoutError = new Error("no response in time");
    try {
        return await awaitWithDeadline(cutoff, inspection, () => timeoutError);
    } catch (error) {
        if (error !== timeoutError) throw error;
        onTimeout();
        void inspection.then((result) => "connection" in result && result.connection.close());
        return { host, reason: timeoutError.message, retryable: true, hasNoCluster: false };
    }
}

function indexOfConnection(results: readonly CandidateResult[], connection: ClusterConnection): number {
    return results.findIndex((result) => "connection" in result && result.connection === connection);
}

function skippedAsTarget({ helper }: ClusterConnection): SkippedCandidate {
    return { host: helper.address, reason: TARGET_ALIAS_REASON, retryable: false, hasNoCluster: true };
}

function recordSkipped(request: HelperRequest, candidate: SkippedCandidate, skipped: SkippedCandidate[]): void {
    // A host without a controller service probably has yet to join. If no helper is found, the error lists every
    // candidate anyway.
    const logLevel = candidate.isBlank === true || candidate.condition === "lost" ? "debug" : "normal";
    // Skipping the target is expected, so it is not logged.
    if (candidate.host !== request.target)
        request.log.line(`skipping controller ${candidate.host}: ${candidate.reason}`, logLevel);
    skipped.push(candidate);
}

async function inspectCandidate(
    request: HelperRequest,
    candidate: ControllerAddress,
    deadline: Deadline,
): Promise<CandidateResult> {
    const startedAt = performance.now();
    let facts: HostFacts | undefined;
    try {
        return {
            connection: await connectCandidate(request, candidate, deadline, (probedFacts) => (facts = probedFacts)),
        };
    } catch (error) {
        if (needsOnlyOneController(request) && error instanceof AwayError && error.retryable)
            request.unresponsiveHosts?.markUnresponsive(candidate.host, startedAt);
        return toSkippedCandidate(candidate.host, error, facts);
    }
}

async function connectCandidate(
    request: HelperRequest,
    candidate: ControllerAddress,
    deadline: Deadline,
    onProbed: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    if (candidate.host === request.target) throw new NoCluster(TARGET_REASON);
    const targetAliasError = (): NoCluster => new NoCluster(TARGET_ALIAS_REASON);
    if (request.targetAliases?.includes(candidate.host)) throw targetAliasError();
    const checkFacts = (facts: HostFacts): void => {
        if (request.target !== undefined && haveCommonAddress(facts.addresses, [request.target]))
            throw targetAliasError();
        onProbed(facts);
    };
    const inspectionTimeout = request.candidateTimeout ?? CANDIDATE_TIMEOUT;
    const controllerRequest = {
        controller: candidate,
        isReadOnlyCaller: needsOnlyOneController(request),
        deadline,
        inspectionTimeout,
    };
    return connectAndCheckPins(request, controllerRequest, checkFacts);
}

async function connectAndCheckPins(
    request: HelperRequest,
    controllerRequest: Omit<ControllerRequest, "paths">,
    checkFacts: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    const { dataDir = DEFAULT_DATA_DIR, k0sPath = DEFAULT_K0S_PATH, openHost, clients } = request;
    const { host } = controllerRequest.controller;
    const probedController = await attemptUnlessLost(
        host === request.target ? undefined : request.unresponsiveHosts,
        host,
        async () => {
            const controller = await findController(
                { ...controllerRequest, paths: { dataDir, k0sPath } },
                openHost,
                clients,
            );
            request.unresponsiveHosts?.markResponsive(host);
            request.unresponsiveHosts?.declareLost(parseLostHosts(controller.facts.marker));
            return controller;
        },
    );
    checkFacts(probedController.facts);
    const connection = probedController.connect();
    const mismatch = describePinMismatch(request.pins, connection);
    if (mismatch === undefined) return connection;
    connection.close();
    throw new (request.pins.clusterId === connection.helperFacts.clusterId ? OtherCa : OtherCluster)(mismatch);
}
