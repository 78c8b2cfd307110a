/**
 * Chooses the controller through which an operation reaches the Kubernetes API and etcd. For example, the removal of
 * controller c1 stops k0s on c1, so the operation must access the cluster through c2 or c3.
 *
 * - The "target" is the host that the operation changes (c1).
 * - The "candidates" are the controllers to choose from. Each is inspected over SSH, and is skipped if it is unusable.
 * - The "helper" is the chosen candidate (c2).
 * - The "pins" are the cluster ID and CA fingerprint that the Pulumi program or state expects. The helper must match
 *   them.
 * - A "lost" host was declared permanently gone with `pulumi-mke restore --gone`. It gets only a short timeout.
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
    type ControllerClientFactory,
    CandidateWithoutCluster,
    CandidateWithOtherCa,
    CandidateInOtherCluster,
    UnusableHelper,
} from "./controller";
import type { HostFacts } from "../model/host";
import { parseLostHosts } from "../model/lost-hosts";
import { connectToFirstUsable, type CandidateResult } from "./first-usable";
import { LostHostError, failFastIfHostLost } from "./lost-hosts";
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
import { AwayError, type ControllerRequest, findController, type HostOpener } from "./shared-controller";
import { UnsupportedStorageError } from "./storage";
import type { UnresponsiveHosts } from "../model/unresponsive-hosts";

export type { ClusterConnection } from "./controller";

/** Milliseconds per candidate, so that an unresponsive candidate cannot use up the whole deadline. */
const CANDIDATE_TIMEOUT = 20_000;
/**
 * Milliseconds to wait for the other candidates after the first usable candidate is found. The wait detects candidates
 * that belong to a different cluster. A running controller responds within two seconds.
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
    readonly expectedCluster: ExpectedClusterPins;
    /**
     * The caller changes nothing. If the cluster ID is also pinned, the first usable candidate suffices. In all other
     * cases, every usable candidate must report the same cluster and the same etcd members (safety.md 1).
     */
    readonly isReadOnlyCaller?: boolean;
    /**
     * Returns all addresses of the target's machine. Called if the candidates report different clusters. A candidate at
     * any of these addresses is the target itself, and is left out of the comparison.
     */
    readonly targetAddresses?: (deadline: Deadline) => Promise<readonly string[]>;
    readonly openHost: HostOpener;
    /** The hosts that have already failed to respond in this run. They get shorter timeouts. */
    readonly unresponsiveHosts?: UnresponsiveHosts;
    readonly log: Log;
    /** Where to look for k0s's data directory and binary on a candidate, unless k0s reports other paths. */
    readonly dataDir?: string;
    readonly k0sPath?: string;
    /**
     * The target's address and credentials. If set, the target may be its own helper when the cluster has no other
     * controller. See `connectViaTargetIfAlone`.
     */
    readonly targetAsHelper?: ControllerAddress;
    /**
     * Asks the target for controllers that `candidates` does not list. Called if no candidate is usable. The function
     * passes what it has read about the target's host to `onProbed`.
     */
    readonly discoverControllers?: (
        deadline: Deadline,
        onProbed: (facts: HostFacts) => void,
    ) => Promise<readonly ControllerAddress[]>;
    readonly clients?: ControllerClientFactory;
    /** Milliseconds for one candidate; default 20 s. */
    readonly candidateTimeout?: number;
    /** Overrides `OTHER_CANDIDATES_TIMEOUT` in tests. */
    readonly otherCandidatesTimeout?: number;
}

/**
 * Finds a helper and connects to the cluster through it. Throws a RefusedError if the candidates report different
 * clusters or none is usable. Throws a retryable ConnectionError instead if an unreachable candidate may recover.
 */
export async function connectCluster(request: HelperRequest, deadline: Deadline): Promise<ClusterConnection> {
    const search: HelperSearch = { skipped: [] };
    const { skipped } = search;
    // The target's SSH host key changes if the cluster was restored on a new machine at the same address. So a host key
    // error from step 2 may be stored, to let step 4 verify the target by the pinned CA. The stored error is thrown if
    // no helper is found.
    const hostKeyMismatch = new DeferredHostKeyMismatch(
        request.expectedCluster.caFingerprint ? request.targetAsHelper : undefined,
        request.candidates,
    );
    const tryCandidates = (candidates: readonly ControllerAddress[]): Promise<ClusterConnection | undefined> =>
        findHelperAmong(request, untriedCandidates(candidates, skipped), skipped, deadline);
    const connection =
        // 1. The listed candidates.
        (await tryCandidates(request.candidates)) ??
        // 2. Further controllers that the target knows of.
        (await tryCandidates(await discoverViaTarget(request, search, deadline).catch(hostKeyMismatch.deferError))) ??
        // 3. Candidates that accepted the SSH login and then timed out. They are busy rather than down.
        (await retrySkipped(request, skipped, ({ hasTimedOut }) => hasTimedOut === true, deadline)) ??
        // 4. The target itself, if it is the only controller.
        (await connectViaTargetIfAlone(request, search, deadline).catch(hostKeyMismatch.rethrow)) ??
        // 5. Lost hosts, which have had only a short timeout so far.
        (await retrySkipped(request, skipped, ({ condition }) => condition === "lost", deadline));
    if (connection !== undefined) return connection;
    if (hostKeyMismatch.error !== undefined) throw hostKeyMismatch.error;
    throw searchFailedError(request, search);
}

function searchFailedError(request: HelperRequest, { skipped, targetState }: HelperSearch): MkeError {
    const { target, expectedCluster, targetAsHelper } = request;
    const searchContext = {
        target,
        mayBeLastController: targetAsHelper !== undefined,
        isClusterKnown: expectedCluster.clusterId !== undefined,
        targetState,
    };
    // The run may have learnt that a host is lost only after the connection attempt failed. The error should still
    // describe that host as lost.
    const isLost = ({ host, condition }: SkippedCandidate): boolean =>
        condition === "unreachable" &&
        request.isReadOnlyCaller === true &&
        request.unresponsiveHosts?.isLost(host) === true;
    return noHelperError(
        searchContext,
        skipped.map((candidate) =>
            isLost(candidate) ? toSkippedCandidate(candidate.host, new LostHostError(candidate.host)) : candidate,
        ),
    );
}

/** What a search for a helper has found so far. */
interface HelperSearch {
    /** The candidates found unusable so far. The functions below update this array in place. */
    readonly skipped: SkippedCandidate[];
    /**
     * What is known about the target, if it is a controller. The "no helper" error describes the target along with the
     * skipped candidates, so both have the same type.
     */
    targetState?: SkippedCandidate;
}

/** The skipped candidates that might belong to a cluster. */
function possibleMembers({ skipped }: HelperSearch): SkippedCandidate[] {
    return skipped.filter(({ hasNoCluster, neverJoined }) => !hasNoCluster && neverJoined !== true);
}

/**
 * Asks the target for more controllers. An unreachable target normally makes this function throw. But if the target is
 * lost, or a skipped candidate might belong to a cluster, the failure is saved in `search.targetState` instead. The
 * final error can then describe all controllers together.
 */
async function discoverViaTarget(
    request: HelperRequest,
    search: HelperSearch,
    deadline: Deadline,
): Promise<readonly ControllerAddress[]> {
    const { target = "" } = request;
    const onProbed = (facts: HostFacts): void => {
        const condition = conditionOf(facts);
        search.targetState = {
            host: target,
            addresses: facts.addresses,
            reason: TARGET_REASON,
            retryable: false,
            condition,
            // "blank": the host has no k0s controller service.
            hasNoCluster: condition === "blank",
            isBlank: condition === "blank",
        };
    };
    try {
        return (await request.discoverControllers?.(deadline, onProbed)) ?? [];
    } catch (error) {
        const isUnreachable = error instanceof ConnectionError && error.retryable;
        if (!isUnreachable) throw error;
        const shouldReportLater = possibleMembers(search).length > 0 || error instanceof LostHostError;
        if (!shouldReportLater) throw error;
        search.targetState = { ...toSkippedCandidate(target, error), isUnreachable };
        return [];
    }
}

/**
 * Retries the skipped candidates that satisfy `matches`, and gives them all the remaining time. The new results replace
 * their entries in `skipped`. Does nothing for a read-only caller.
 */
async function retrySkipped(
    request: HelperRequest,
    skipped: SkippedCandidate[],
    matches: (candidate: SkippedCandidate) => boolean,
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const matchingHosts = new Set(skipped.filter(matches).map(({ host }) => host));
    if (request.isReadOnlyCaller === true) return undefined;
    const candidates = request.candidates.filter(({ host }) => matchingHosts.has(host));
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
 * Uses the target as its own helper if it is the cluster's only controller. Otherwise returns undefined.
 *
 * Being etcd's only member is not enough. Suppose that the target c1 lists only itself, and candidate c2 does not
 * respond. Then c1 may have split off while c2 holds the real cluster. So c1's cluster must also have a record that c2
 * was removed. A candidate needs no such record if it has no controller installed or has never joined.
 */
async function connectViaTargetIfAlone(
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
    const controllerRequest = {
        controller: { host, connection: sshSettings },
        // `false` forces a fresh inspection, because no other controller could confirm a cached result.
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
        if (error instanceof CandidateWithoutCluster) return undefined;
        if (otherControllers.length === 0) {
            if (error instanceof CandidateInOtherCluster) throw new OtherClusterError(host, error);
            // After a LoneControllerError, the caller may try to start k0s.
            if (isReachableButDown(error) && !deadline.expired) throw new LoneControllerError(host, error);
        }
        if (!(error instanceof UnusableHelper)) throw error;
        // The target may be unusable only because the other controllers are down, so report them all together.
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
    // The target's API server and etcd work. Clear `condition`, so that the final error does not describe an outage.
    if (search.targetState !== undefined) search.targetState = { ...search.targetState, condition: undefined };
    return undefined;
}

/** True if SSH works, but the controller cannot be queried. An `AwayError` means that SSH is unreachable. */
function isReachableButDown(error: unknown): boolean {
    if (error instanceof AwayError || error instanceof UnsupportedStorageError) return false;
    return error instanceof MkeError || error instanceof UnusableHelper;
}

async function areAllRecordedAsRemoved(
    { kube, helperControllerFacts: { etcdClusterId } }: ClusterConnection,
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
    const seenHosts = new Set(skipped.map(({ host }) => host));
    return candidates.filter(({ host }) => {
        const isNew = !seenHosts.has(host);
        seenHosts.add(host);
        return isNew;
    });
}

/** Returns a connection through the first usable candidate, if any. Appends the candidates passed over to `skipped`. */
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
    const connections = results.filter((result) => "connection" in result).map((result) => result.connection);
    const connection = await requireSameCluster(
        connections,
        () => request.targetAddresses?.(deadline) ?? Promise.resolve([]),
    );
    // Only the candidates listed before the helper count as skipped. If such a candidate was usable,
    // `requireSameCluster` passed over it because it is the target under another address.
    const earlierResults =
        connection === undefined ? results : results.slice(0, indexOfConnection(results, connection));
    for (const result of earlierResults)
        recordSkipped(request, "connection" in result ? toSkippedTargetAlias(result.connection) : result, skipped);
    return connection;
}

function needsOnlyOneController({ isReadOnlyCaller, expectedCluster }: HelperRequest): boolean {
    return isReadOnlyCaller === true && expectedCluster.clusterId !== undefined;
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
    // Wait until one candidate is usable, or all have failed.
    const usableOrRejected = inspections.map(async (inspection) =>
        "connection" in (await inspection) ? inspection : Promise.reject(new Error("unusable")),
    );
    await Promise.any(usableOrRejected).catch(() => undefined);
    const cutoff = deadline.within(request.otherCandidatesTimeout ?? OTHER_CANDIDATES_TIMEOUT);
    const { unresponsiveHosts } = request;
    const waits = inspections.map((inspection, index) => {
        const host = candidates[index]?.host ?? "";
        const limit = unresponsiveHosts?.has(host) === true ? cutoff.within(UNRESPONSIVE_TIMEOUT) : cutoff;
        return skipOnTimeout(inspection, host, limit, () => unresponsiveHosts?.markUnresponsive(host, startedAt));
    });
    return Promise.all(waits);
}

/** Waits for an inspection until `cutoff`, then skips the candidate. A connection that opens later is closed. */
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

function toSkippedTargetAlias({ helperController }: ClusterConnection): SkippedCandidate {
    return { host: helperController.address, reason: TARGET_ALIAS_REASON, retryable: false, hasNoCluster: true };
}

function recordSkipped(request: HelperRequest, candidate: SkippedCandidate, skipped: SkippedCandidate[]): void {
    // Two cases are normal, and appear only in the debug log: a lost host, and a host without a controller service
    // (`isBlank`), which probably has yet to join. If no helper is found, the error lists every candidate anyway.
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
    // `CandidateWithoutCluster` skips a candidate without counting it as another possible member of the cluster.
    if (candidate.host === request.target) throw new CandidateWithoutCluster(TARGET_REASON);
    const targetAliasError = (): CandidateWithoutCluster => new CandidateWithoutCluster(TARGET_ALIAS_REASON);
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

/**
 * Connects through one controller, and throws unless its cluster matches the pins. `checkFacts` first receives what was
 * read about the host, and may throw to reject the controller.
 */
async function connectAndCheckPins(
    request: HelperRequest,
    controllerRequest: Omit<ControllerRequest, "paths">,
    checkFacts: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    const { dataDir = DEFAULT_DATA_DIR, k0sPath = DEFAULT_K0S_PATH, openHost, clients } = request;
    const { host } = controllerRequest.controller;
    const probedController = await failFastIfHostLost(
        // Passing undefined gives the target the full timeout, even if it was declared lost.
        host === request.target ? undefined : request.unresponsiveHosts,
        host,
        async () => {
            const controller = await findController(
                { ...controllerRequest, paths: { dataDir, k0sPath } },
                openHost,
                clients,
            );
            request.unresponsiveHosts?.markResponsive(host);
            // A restore lists the lost hosts in the marker, pulumi-mke's state file on each host.
            request.unresponsiveHosts?.declareLost(parseLostHosts(controller.facts.marker));
            return controller;
        },
    );
    checkFacts(probedController.facts);
    const connection = probedController.connect();
    const mismatch = describePinMismatch(request.expectedCluster, connection);
    if (mismatch === undefined) return connection;
    connection.close();
    const hasExpectedId = request.expectedCluster.clusterId === connection.helperControllerFacts.clusterId;
    throw hasExpectedId ? new CandidateWithOtherCa(mismatch) : new CandidateInOtherCluster(mismatch);
}
