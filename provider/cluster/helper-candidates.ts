/**
 * Inspects a list of controllers (the "candidates") over SSH, and picks the "helper": the controller through which an
 * operation reaches the Kubernetes API and etcd. helper.ts decides which lists to try.
 *
 * - The "target" is the host that the operation changes. It is skipped as a candidate.
 * - The "pins" are the cluster ID and CA fingerprint that the helper must have.
 * - A "witness" is a candidate that only confirms the helper's cluster. Its API server and etcd are queried, but its
 *   host need not be probed again.
 * - A "lost" host was declared permanently gone with `pulumi-mke restore --gone`. It gets only a short timeout.
 */
import { reportedElsewhere } from "../basics/best-effort";
import { awaitWithDeadline, type Deadline } from "../basics/deadline";
import { isFailure, UNREACHABLE } from "../basics/errors";
import type { Log } from "../basics/log";
import { haveCommonAddress } from "../model/addresses";
import type { HostFacts } from "../model/host";
import type { ControllerAddress } from "../model/inputs";
import { parseLostHosts } from "../model/recovery/lost-hosts";
import type { UnresponsiveHosts } from "../model/machine/unresponsive-hosts";
import type { ClusterConnection, ControllerClientFactory } from "./controller";
import { UnusableHelper } from "./unusable-helper";
import { connectToFirstUsable, type CandidateResult } from "./first-usable";
import { failFastIfHostLost } from "./lost-hosts";
import { hasNoSession, type SkippedCandidate, toSkippedCandidate } from "./no-helper";
import { requireSameCluster, describePinMismatch, type ExpectedClusterPins } from "./same-cluster";
import { type ControllerRequest, findController, type HostOpener, wasUsable } from "./shared-controller";
import { DATA_DIR, DEFAULT_K0S_PATH } from "../model/machine/flags";

/** Milliseconds per candidate, so that an unresponsive candidate cannot use up the whole deadline. */
export const CANDIDATE_TIMEOUT = 20_000;
/**
 * Milliseconds to wait for the other candidates after the first usable candidate is found. The wait detects candidates
 * that belong to a different cluster. A running controller responds within two seconds.
 */
const OTHER_CANDIDATES_TIMEOUT = 8_000;
/** Replaces `OTHER_CANDIDATES_TIMEOUT` for a host that has already timed out in this run. */
const UNRESPONSIVE_TIMEOUT = 250;
export const TARGET_REASON = "it is the target of this operation";
const TARGET_ALIAS_REASON = `${TARGET_REASON}, under another address`;

/** How to inspect candidates, and what a helper must satisfy. */
export interface CandidateRequest {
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
    readonly clients?: ControllerClientFactory;
    /** Milliseconds for one candidate; default 20 s. */
    readonly candidateTimeout?: number;
    /** Overrides `OTHER_CANDIDATES_TIMEOUT` in tests. */
    readonly otherCandidatesTimeout?: number;
}

/** Returns a connection through the first usable candidate, if any. Appends the candidates passed over to `skipped`. */
export async function findHelperAmong(
    request: CandidateRequest,
    candidates: readonly ControllerAddress[],
    skipped: SkippedCandidate[],
    deadline: Deadline,
    witnesses = listWitnesses(request, candidates),
): Promise<ClusterConnection | undefined> {
    if (needsOnlyOneController(request)) {
        return findFirstUsableHelper(request, candidates, skipped, deadline);
    }
    const results = await inspectAll(request, candidates, witnesses, deadline);
    const connections = results.filter((result) => "connection" in result).map((result) => result.connection);
    const connection = await requireSameCluster(
        connections,
        () => request.targetAddresses?.(deadline) ?? Promise.resolve([]),
    );
    if (witnesses.some(({ host }) => host === connection?.helperController.address)) {
        // The expected helper is unusable, and a witness's host facts may be too old for a helper.
        connection?.close();
        return findHelperAmong(request, candidates, skipped, deadline, []);
    }
    // Only the candidates listed before the helper count as skipped. If such a candidate was usable,
    // `requireSameCluster` passed over it because it is the target under another address.
    const helperIndex = results.findIndex((result) => "connection" in result && result.connection === connection);
    const earlierResults = connection === undefined ? results : results.slice(0, helperIndex);
    for (const result of earlierResults)
        recordSkipped(request, "connection" in result ? toSkippedTargetAlias(result.connection) : result, skipped);
    return connection;
}

/** The candidates after the first one that was usable at its last inspection, and so will probably be the helper. */
function listWitnesses(
    request: CandidateRequest,
    candidates: readonly ControllerAddress[],
): readonly ControllerAddress[] {
    const { target, unresponsiveHosts, openHost, clients } = request;
    const index = candidates.findIndex(
        (controller) =>
            controller.host !== target &&
            unresponsiveHosts?.has(controller.host) !== true &&
            wasUsable({ controller, paths: pathsOf(request) }, openHost, clients),
    );
    return index === -1 ? [] : candidates.slice(index + 1);
}

function pathsOf({ dataDir = DATA_DIR, k0sPath = DEFAULT_K0S_PATH }: CandidateRequest): ControllerRequest["paths"] {
    return { dataDir, k0sPath };
}

function needsOnlyOneController({ isReadOnlyCaller, expectedCluster }: CandidateRequest): boolean {
    return isReadOnlyCaller === true && expectedCluster.clusterId !== undefined;
}

async function findFirstUsableHelper(
    request: CandidateRequest,
    candidates: readonly ControllerAddress[],
    skipped: SkippedCandidate[],
    deadline: Deadline,
): Promise<ClusterConnection | undefined> {
    const rank = ({ host }: ControllerAddress): number => (request.unresponsiveHosts?.has(host) === true ? 1 : 0);
    const ranked = candidates.toSorted((a, b) => rank(a) - rank(b));
    const { connection, failures } = await connectToFirstUsable(ranked, (candidate) =>
        inspectCandidate(request, candidate, deadline),
    );
    for (const failure of failures) recordSkipped(request, failure, skipped);
    return connection;
}

/** Inspects all candidates concurrently. Once one is usable, the rest get a shorter deadline. */
async function inspectAll(
    request: CandidateRequest,
    candidates: readonly ControllerAddress[],
    witnesses: readonly ControllerAddress[],
    deadline: Deadline,
): Promise<CandidateResult[]> {
    const startedAt = performance.now();
    const inspections = candidates.map((candidate) =>
        inspectCandidate({ ...request, isWitness: witnesses.includes(candidate) }, candidate, deadline),
    );
    // Wait until one candidate is usable, or all have failed.
    const usableOrRejected = inspections.map(async (inspection) =>
        "connection" in (await inspection) ? inspection : Promise.reject(new Error("unusable")),
    );
    await reportedElsewhere(Promise.any(usableOrRejected));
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

/** `skipTargetError` explains why the target counts as `hasNoCluster`. */
function toSkippedTargetAlias({ helperController }: ClusterConnection): SkippedCandidate {
    return { host: helperController.address, reason: TARGET_ALIAS_REASON, retryable: false, hasNoCluster: true };
}

function recordSkipped(request: CandidateRequest, candidate: SkippedCandidate, skipped: SkippedCandidate[]): void {
    // Two cases are normal, and appear only in the debug log: a lost host, and a host without a controller service
    // (`isBlank`), which probably has yet to join. If no helper is found, the error lists every candidate anyway.
    // A hardened host is not logged either, because every node of the run would repeat the line.
    const isQuiet =
        candidate.isBlank === true || candidate.condition === "lost" || candidate.hardenedHostError !== undefined;
    const logLevel = isQuiet ? "debug" : "normal";
    // Skipping the target is expected, so it is not logged.
    if (candidate.host !== request.target)
        request.log.line(`skipping controller ${candidate.host}: ${candidate.reason}`, logLevel);
    skipped.push(candidate);
}

type InspectionRequest = CandidateRequest & Pick<ControllerRequest, "isWitness">;

async function inspectCandidate(
    request: InspectionRequest,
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
        if (needsOnlyOneController(request) && hasNoSession(error) && isFailure(error, UNREACHABLE))
            request.unresponsiveHosts?.markUnresponsive(candidate.host, startedAt);
        return toSkippedCandidate(candidate.host, error, facts);
    }
}

/**
 * The target may well belong to the cluster. It is still skipped as "without cluster" (`hasNoCluster`), so that
 * helper.ts does not count it when asking whether any controller besides the target might exist.
 */
function skipTargetError(reason: string): UnusableHelper {
    return new UnusableHelper(reason, "is-target");
}

async function connectCandidate(
    request: InspectionRequest,
    candidate: ControllerAddress,
    deadline: Deadline,
    onProbed: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    if (candidate.host === request.target) throw skipTargetError(TARGET_REASON);
    if (request.targetAliases?.includes(candidate.host)) throw skipTargetError(TARGET_ALIAS_REASON);
    const checkFacts = (facts: HostFacts): void => {
        if (request.target !== undefined && haveCommonAddress(facts.addresses, [request.target]))
            throw skipTargetError(TARGET_ALIAS_REASON);
        onProbed(facts);
    };
    const inspectionTimeout = request.candidateTimeout ?? CANDIDATE_TIMEOUT;
    const controllerRequest = {
        controller: candidate,
        // If true, a recent inspection by another caller may be reused.
        isReadOnlyCaller: needsOnlyOneController(request),
        isWitness: request.isWitness === true,
        deadline,
        inspectionTimeout,
    };
    return connectAndCheckPins(request, controllerRequest, checkFacts);
}

/**
 * Connects through one controller, and throws unless its cluster matches the pins. `checkFacts` first receives what was
 * read about the host, and may throw to reject the controller.
 */
export async function connectAndCheckPins(
    request: CandidateRequest,
    controllerRequest: Omit<ControllerRequest, "paths">,
    checkFacts: (facts: HostFacts) => void,
): Promise<ClusterConnection> {
    const { openHost, clients } = request;
    const { host } = controllerRequest.controller;
    const probedController = await failFastIfHostLost(
        // Passing undefined gives the target the full timeout, even if it was declared lost.
        host === request.target ? undefined : request.unresponsiveHosts,
        host,
        async () => {
            const controller = await findController(
                { ...controllerRequest, paths: pathsOf(request) },
                openHost,
                clients,
            );
            request.unresponsiveHosts?.markResponsive(host);
            // A restore lists the lost hosts in each host's marker.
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
    throw new UnusableHelper(mismatch, hasExpectedId ? "other-ca" : "other-cluster");
}
