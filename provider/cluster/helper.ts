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
 *
 * This file decides which controllers to try, and in which order. helper-candidates.ts inspects them.
 */
import type { Deadline } from "../basics/deadline";
import { comesFrom, isFailure, type MkeError, UNREACHABLE } from "../basics/errors";
import { omitUndefined } from "../basics/omit-undefined";
import { withoutWaiting } from "../basics/retry-scope";
import { type Member, memberIdToHex } from "../model/cluster";
import type { HostFacts, OperationRecord } from "../model/host";
import type { ControllerAddress } from "../model/inputs";
import type { ClusterConnection } from "./controller";
import { isUnusable, showsNoCluster, UnusableHelper } from "./unusable-helper";
import { type CandidateRequest, connectAndCheckPins, findHelperAmong, TARGET_REASON } from "./helper-candidates";
import { DeferredHostKeyMismatch } from "./host-key-mismatch";
import { lostHostError } from "./lost-hosts";
import {
    hasNoSession,
    loneControllerError,
    noHelperError,
    otherClusterError,
    type PreviousControllers,
    type SkippedCandidate,
    toSkippedCandidate,
} from "./no-helper";
import { conditionOf } from "./outage";
import { parseRemovedControllers, wasRemoved } from "./removed-controllers";

export type { ClusterConnection } from "./controller";

export interface HelperRequest extends CandidateRequest {
    /** The controllers that may become the helper, in the order in which they are tried. */
    readonly candidates: readonly ControllerAddress[];
    /**
     * The target's address and credentials. If set, the target may be its own helper when the cluster has no other
     * controller. See `connectViaTargetIfAlone`.
     */
    readonly targetAsHelper?: ControllerAddress;
    /** Reads the operations that the control plane's lock records. */
    readonly readUnfinishedRecords?: (kube: ClusterConnection["kube"]) => Promise<readonly OperationRecord[]>;
    /**
     * Asks the target for controllers that `candidates` does not list. Called if no candidate is usable. The function
     * passes what it has read about the target's host to `onProbed`.
     */
    readonly discoverControllers?: (
        deadline: Deadline,
        onProbed: (facts: HostFacts) => void,
    ) => Promise<readonly ControllerAddress[]>;
    /** Called last. The user has not listed its candidates, so only those that need another input are reported. */
    readonly readPreviousControllers?: () => Promise<PreviousControllers>;
    /** Controllers that respond, but that have rejected the caller's writes. */
    readonly rejectingHosts?: readonly string[];
    /** The controllers that have been helpers in this run. */
    readonly reachedHosts?: ReadonlySet<string>;
}

/**
 * Finds a helper and connects to the cluster through it. Throws a RefusedError if the candidates report different
 * clusters or none is usable. Throws a retryable ConnectionError instead if an unreachable candidate may recover.
 */
export function connectCluster(request: HelperRequest, deadline: Deadline): Promise<ClusterConnection> {
    // A candidate that fails is skipped, because another one may work.
    return withoutWaiting(() => searchHelper(request, deadline));
}

async function searchHelper(request: HelperRequest, deadline: Deadline): Promise<ClusterConnection> {
    const search: HelperSearch = { skipped: [] };
    const { skipped } = search;
    // The target's SSH host key changes if the cluster was restored on a new machine at the same address. So a host key
    // error from step 2 may be stored, to let step 4 verify the target by the pinned CA if the user has confirmed the
    // new machine. The stored error is thrown if no helper is found.
    const hostKeyMismatch = new DeferredHostKeyMismatch(
        request.expectedCluster.caFingerprint ? request.targetAsHelper : undefined,
        request.candidates,
        skipped,
    );
    const tryCandidates = (
        all: readonly ControllerAddress[],
        failures = skipped,
        expectedCluster = request.expectedCluster,
    ): Promise<ClusterConnection | undefined> => {
        const candidates = untriedCandidates(all, skipped).filter(
            ({ host }) => !request.rejectingHosts?.includes(host),
        );
        return findHelperAmong({ ...request, expectedCluster }, candidates, failures, deadline);
    };
    const tryPreviousControllers = async (): Promise<ClusterConnection | undefined> => {
        const { candidates = [], clusterId, stack } = (await request.readPreviousControllers?.()) ?? {};
        search.stack = stack;
        const failures: SkippedCandidate[] = [];
        const pins = { ...omitUndefined({ clusterId }), ...request.expectedCluster };
        const previous = await tryCandidates(candidates, failures, pins);
        skipped.push(...failures.filter(({ hardenedHostError }) => hardenedHostError !== undefined));
        return previous;
    };
    // A dead node can name no controller, and its successors have not joined. So step 7 must not wait for it.
    const skipDeadTarget = async (error: unknown): Promise<ClusterConnection> => {
        const isDeadMember = isFailure(error, UNREACHABLE) && request.expectedCluster.clusterId !== undefined;
        const previous = isDeadMember ? await tryPreviousControllers() : undefined;
        if (previous === undefined) throw error;
        return previous;
    };
    const connection =
        // 1. The listed candidates.
        (await tryCandidates(request.candidates)) ??
        // 2. Further controllers that the target knows of.
        (await discoverViaTarget(request, search, deadline)
            .catch(hostKeyMismatch.deferError)
            .then(tryCandidates, skipDeadTarget)) ??
        // 3. Candidates that accepted the SSH login and then timed out. They are busy rather than down.
        (await retrySkipped(request, skipped, ({ hasTimedOut }) => hasTimedOut === true, deadline)) ??
        // 4. The target itself, if it is the only controller.
        (await connectViaTargetIfAlone(request, search, deadline).catch(hostKeyMismatch.rethrow)) ??
        // 5. Lost hosts, which have had only a short timeout so far.
        (await retrySkipped(request, skipped, ({ condition }) => condition === "lost", deadline));
    if (connection !== undefined) return connection;
    if (hostKeyMismatch.error !== undefined) throw hostKeyMismatch.error;
    // 6. Step 2 again, because the target may have been starting then.
    const lateCandidates = search.hasOtherMembers ? await request.discoverControllers?.(deadline, () => undefined) : [];
    const late = await tryCandidates(lateCandidates ?? []);
    if (late !== undefined) return late;
    // 7. The controllers in the stack's state.
    const previous = await tryPreviousControllers();
    if (previous !== undefined) return previous;
    throw searchFailedError(request, search);
}

function searchFailedError(request: HelperRequest, { skipped, targetState, stack }: HelperSearch): MkeError {
    const { target, expectedCluster, targetAsHelper } = request;
    const searchContext = {
        target,
        mayBeLastController: targetAsHelper !== undefined,
        isClusterKnown: expectedCluster.clusterId !== undefined,
        targetState,
        stack,
        reachedHosts: request.reachedHosts,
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
            isLost(candidate) ? toSkippedCandidate(candidate.host, lostHostError(candidate.host)) : candidate,
        ),
    );
}

/**
 * What a search for a helper has found so far. The fields of an entry in `skipped` overlap, because they serve three
 * separate questions:
 * - Can the host be ruled out as another member of the cluster? Yes with `hasNoCluster`, which covers the target itself
 *   and a host without a controller service (`isBlank`). Also yes with `neverJoined`: its etcd never had data.
 * - What failed? SSH (`hasNoSession`), k0s (`isK0sUnresponsive`), or an inspection that took too long (`hasTimedOut`).
 * - How does the final error describe the host's outage? That is `condition`, such as "stopped" or "lost".
 */
interface HelperSearch {
    /** The candidates found unusable so far. The functions below update this array in place. */
    readonly skipped: SkippedCandidate[];
    /**
     * What is known about the target, if it is a controller. The "no helper" error describes the target along with the
     * skipped candidates, so both have the same type.
     */
    targetState?: SkippedCandidate;
    /** The target serves its cluster, and its etcd lists further members. */
    hasOtherMembers?: boolean;
    stack?: PreviousControllers["stack"] | undefined;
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
        if (!isFailure(error, UNREACHABLE)) throw error;
        const shouldReportLater = possibleMembers(search).length > 0 || comesFrom(error, "lost-host");
        if (!shouldReportLater) throw error;
        search.targetState = { ...toSkippedCandidate(target, error), hasNoSession: true };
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
    if (request.targetAsHelper === undefined || search.targetState?.hasNoSession === true) return undefined;
    const areOthersDown = otherControllers.every(
        ({ hasNoSession, isK0sUnresponsive, hasOtherHostKey }) => hasNoSession || isK0sUnresponsive || hasOtherHostKey,
    );
    // If another controller's k0s responds, the target may not be the only controller.
    if (!areOthersDown) return undefined;
    const { host } = request.targetAsHelper;
    const controllerRequest = {
        controller: request.targetAsHelper,
        // Read-only callers may be given a cached inspection, which no other controller could confirm here. So always
        // connect as a caller that writes, which gets a fresh inspection.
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
        // The target belongs to no cluster, so the search continues without it.
        if (showsNoCluster(error)) return undefined;
        if (otherControllers.length === 0) throwIfOnlyControllerUnusable(host, error, facts, deadline);
        // `UnusableHelper` is a finding about the controller, such as a leaderless etcd. Any other error, such as
        // an SSH failure, aborts the search.
        if (!(error instanceof UnusableHelper)) throw error;
        // The target may be unusable only because the other controllers are down, so report them all together.
        search.targetState = toSkippedCandidate(host, error, facts);
        return undefined;
    });
    if (connection === undefined) return undefined;
    try {
        const { members } = await connection.etcd.members();
        if (members.length === 1 && (await areAllRecordedAsRemoved(request, connection, members, otherControllers)))
            return connection;
        search.hasOtherMembers = members.length > 1;
    } catch (error) {
        connection.close();
        throw error;
    }
    connection.close();
    // The target's API server and etcd work. Clear `condition`, so that the final error does not describe an outage.
    if (search.targetState !== undefined) search.targetState = { ...search.targetState, condition: undefined };
    return undefined;
}

/** Throws a specific error if the only controller serves another cluster, or is reachable but cannot be queried. */
function throwIfOnlyControllerUnusable(
    host: string,
    error: unknown,
    facts: HostFacts | undefined,
    deadline: Deadline,
): void {
    if (isUnusable(error, "other-cluster", "other-ca")) throw otherClusterError(host, error);
    // After this error, the caller may try to start k0s.
    if (isReachableButDown(error) && !deadline.expired) throw loneControllerError(host, error, facts);
}

/** True if SSH works, but the controller cannot be queried. */
function isReachableButDown(error: unknown): boolean {
    if (hasNoSession(error) || comesFrom(error, "storage")) return false;
    return isFailure(error) || error instanceof UnusableHelper;
}

async function areAllRecordedAsRemoved(
    request: HelperRequest,
    { kube, helperControllerFacts: { etcdClusterId } }: ClusterConnection,
    members: readonly Pick<Member, "id">[],
    otherControllers: readonly SkippedCandidate[],
): Promise<boolean> {
    if (otherControllers.length === 0) return true;
    const removed = parseRemovedControllers(await kube.clusterAnnotations());
    const remaining = otherControllers.filter(({ host }) => !wasRemoved(removed, host, { etcdClusterId, members }));
    if (remaining.length === 0) return true;
    // A removal that was killed after its member had left is recorded only on the lock. That record has no cluster ID,
    // so it counts only if it lists the remaining member.
    const records = (await request.readUnfinishedRecords?.(kube)) ?? [];
    const unfinished = records.flatMap(({ target, baseline, removing: memberId }) =>
        memberId !== undefined && members.every(({ id }) => baseline.includes(memberIdToHex(id)))
            ? { addresses: [target], memberId, etcdClusterId: memberIdToHex(etcdClusterId) }
            : [],
    );
    return remaining.every(({ host }) => wasRemoved([...removed, ...unfinished], host, { etcdClusterId, members }));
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
