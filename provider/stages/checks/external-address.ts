/**
 * Checks that `spec.api.externalAddress`, usually a load balancer, keeps working while a controller is removed or
 * stopped (safety.md 37). For example, if c1 is the load balancer's only backend, removing c1 cuts clients off from the
 * API although other controllers are healthy.
 *
 * The check opens TLS connections to the address, and identifies the responding controllers by their certificates. The
 * result is a `Coverage`. Suppose that c1 is removed now, c2 later in the same `pulumi up`, and c3 stays:
 * - "covered": the address reaches c3. This is safe.
 * - "elsewhere": the address reaches only c2. This is safe for now, and the removal of c2 checks again.
 * - "partial": the address reaches c3, but one of its IP addresses reaches c1 and never c3.
 * - "departing": the load balancer spreads connections, but only over c1 and c2.
 * - "sole": the address reaches only c1. The load balancer may have a standby, which only a failover test can show.
 * - "unknown": the certificate belongs to no controller, as with TLS termination.
 * - "dead": no TLS handshake succeeds.
 */
import { formatMessage } from "../../basics/message";
import { externalHostOf, externalServerOf, joinPortOf } from "../../adapters/k0s/api-address";
import { virtualAddressesOf } from "../../adapters/k0s/network";
import { throwIfCancelled } from "../../basics/cancel-scope";
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { sampleAddress } from "../../cluster/external-address";
import {
    type Coverage,
    classifyCoverage,
    type ControllerStop,
    isClusterBeingDestroyed,
    isAwsLoadBalancer,
    mergeCoverage,
    remainingMemberIds,
} from "../../decide/api-access/external-address";
import { GLITCH_MS } from "../../decide/health/glitches";
import { type AddressSample, findMemberByAddress, haveCommonAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import type { HostOperation, Operation } from "../operation";
import { nothingToDo, onlyIf, type Outcome, stage } from "../stage";
import { commandDeadline } from "../timing";
import { STORE_SETTING_ADVICE } from "./api-routes";

const STAGE = "checking the external address";

type DisruptionKind = "removal" | "stop";

/**
 * Milliseconds to wait for each `Coverage` value to improve, because a load balancer takes minutes to register a
 * backend. `timeouts.api` caps every wait, including `Infinity`. A value that is not listed ends the wait at once.
 */
const COVERAGE_WAIT_MS: Record<DisruptionKind, Partial<Record<Coverage, number>>> = {
    removal: { departing: Infinity, dead: Infinity, sole: 240_000, partial: 240_000, unknown: GLITCH_MS },
    stop: { sole: 30_000 },
};
/** How long a balancer may take to fail over. */
const FAILOVER_SECONDS = 60;
/**
 * How many workers also probe the address. A load balancer that hashes the source address always sends a client to the
 * same controller, so a single client cannot discover the others.
 */
const MAX_PROBING_WORKERS = 3;

const COVERAGE_PROBLEMS: Record<Exclude<Coverage, "covered" | "elsewhere">, string> = {
    partial:
        "has an IP address that leads to no other controller that stays, so connections to it fail until DNS drops it",
    departing: "leads only to controllers that this run removes",
    sole: "leads only to this controller",
    unknown: "leads to no known controller, so it may not work without this one",
    dead: "reaches no API server",
};

const REGISTER_ADVICE =
    "Register the other controllers with the load balancer and check their health there, then run the command again.\n" +
    "To remove this one anyway, set `allowStrandedWorkers: true`. Workers may then lose the API, and the run redirects none.";
const FAILOVER_TEST_WARNING = {
    evidence: [
        "Unless another one appears, a failover test follows.",
        `If the load balancer has no standby, that test fails new API connections for up to ${FAILOVER_SECONDS} s.`,
    ],
    advice: "Register the other controllers now, or press Ctrl-C.",
};

/** `target` is the SSH connection to this controller's host. `target` and `hostFacts` require a reachable host. */
type ControllerOperation = Operation & Partial<Pick<HostOperation, "target" | "hostFacts">>;

/**
 * Returns this controller's etcd member if the member is healthy and the cluster has an external address. Otherwise no
 * check is needed, because removing a dead controller cannot break the address.
 */
export function findLoadBalancedMember({
    kind,
    cluster,
    clusterFacts,
    peerAddress,
}: ControllerOperation): Member | undefined {
    const member = kind === "controller" ? findMemberByAddress(clusterFacts.members, peerAddress) : undefined;
    return member?.health === "healthy" && externalServerOf(cluster.config) !== undefined ? member : undefined;
}

/**
 * Refuses to remove a controller unless the external address works without it. If the controller is only being stopped
 * temporarily, logs a warning instead.
 */
export const checkExternalAddress = onlyIf(
    (operation: ControllerOperation, _: DisruptionKind) =>
        findLoadBalancedMember(operation) !== undefined &&
        operation.clusterFacts.members.length > 1 &&
        !operation.inputs.allowStrandedWorkers,
    stage(
        STAGE,
        ({ timeouts }) => timeouts.api,
        async (operation: ControllerOperation, disruption: DisruptionKind, deadline: Deadline): Promise<Outcome> => {
            const { cluster, clusterFacts, hostFacts, log } = operation;
            // The `onlyIf` condition ensures that both values exist.
            const memberId = findLoadBalancedMember(operation)?.id ?? 0n;
            const host = externalHostOf(cluster.config) ?? "";
            if (haveCommonAddress([host], virtualAddressesOf(cluster.config)))
                return nothingToDo("k0s moves its virtual IP");
            if (haveCommonAddress([host], hostFacts?.addresses ?? [])) {
                log.warn(
                    `this host holds ${describeExternalAddress(operation)}, so that address works without it only if it is a virtual IP that moves`,
                );
                return;
            }
            const otherMemberIds = clusterFacts.members.map(({ id }) => id).filter((id) => id !== memberId);
            const controllerStop = { stoppingId: memberId, remainingIds: otherMemberIds };
            if (disruption === "stop") return checkStop(operation, controllerStop, deadline);
            return checkRemoval(operation, controllerStop, deadline);
        },
    ),
);

async function checkStop(
    operation: ControllerOperation,
    controllerStop: ControllerStop,
    deadline: Deadline,
): Promise<void> {
    const coverage = await waitForRemainingBackend(operation, controllerStop, "stop", deadline);
    if (coverage === "covered" || coverage === "elsewhere") return;
    const effect = coverage === "sole" ? ", so it is down meanwhile unless it fails over" : "";
    operation.log.warn(`${describeExternalAddress(operation)} ${COVERAGE_PROBLEMS[coverage]}${effect}`);
}

/**
 * Throws if the external address would stop working without this controller. The `remainingIds` that the caller passes
 * are all other etcd members, including members that this Pulumi run removes later.
 */
async function checkRemoval(
    operation: ControllerOperation,
    controllerStop: ControllerStop,
    deadline: Deadline,
): Promise<Outcome> {
    const { cluster, clusterFacts, inputs, departures, handover, log } = operation;
    // A cluster that is being destroyed no longer needs its address. A delete-before-replace can look like a destroy,
    // because the delete runs before the program has declared any controller. `pendingSuccessor`, the node that joins
    // after such a delete, tells the two cases apart.
    if (handover?.pendingSuccessor === undefined && isClusterBeingDestroyed(clusterFacts, inputs, departures())) {
        // Still warn, because a targeted destroy cannot be distinguished from a full one.
        if ((await sampleCoverage(operation, controllerStop)) === "sole")
            log.warn(
                formatMessage({
                    what: `${describeExternalAddress(operation)} ${COVERAGE_PROBLEMS.sole}`,
                    advice: "If other controllers stay, register them with the load balancer.",
                }),
            );
        return nothingToDo("the cluster is being destroyed");
    }
    // Leave out the controllers that this run also removes, as reported by `departures()`.
    const remainingIds = remainingMemberIds(clusterFacts, controllerStop.stoppingId, inputs.owner, departures());
    // A cloud load balancer spreads connections over all healthy targets, so it has no standby to fail over to.
    const usesAllTargets = isAwsLoadBalancer(externalHostOf(cluster.config) ?? "");
    const coverage = await waitForRemainingBackend(
        operation,
        { ...controllerStop, remainingIds, usesAllTargets },
        "removal",
        deadline,
    );
    if (coverage === "departing" || coverage === "dead")
        throw externalAddressError(operation, COVERAGE_PROBLEMS[coverage]);
    if (coverage === "partial" || coverage === "unknown")
        log.warn(`${describeExternalAddress(operation)} ${COVERAGE_PROBLEMS[coverage]}`);
    // Failover to any other controller suffices. If that controller is removed too, its own removal repeats this test.
    return coverage === "sole" ? requireFailover(operation, controllerStop) : undefined;
}

/** Polls until the coverage is safe or its time in `COVERAGE_WAIT_MS` has passed. Returns the last coverage. */
function waitForRemainingBackend(
    operation: ControllerOperation,
    controllerStop: ControllerStop,
    disruption: DisruptionKind,
    deadline: Deadline,
): Promise<Coverage> {
    const { inputs, target, log } = operation;
    const started = performance.now();
    const mayTestFailover = disruption === "removal" && target !== undefined;
    let coverage: Coverage = "unknown";
    let lastKnown = { coverage: "unknown" as Coverage, at: started };
    const poll = async (): Promise<PollResult<Coverage>> => {
        const previous = coverage;
        // Merge the results, so that an inconclusive sample does not hide a problem that an earlier sample found.
        coverage = mergeCoverage(previous, await sampleCoverage(operation, controllerStop));
        if (coverage === "sole" && previous !== "sole" && mayTestFailover)
            log.warn(
                formatMessage({
                    what: `${describeExternalAddress(operation)} ${COVERAGE_PROBLEMS.sole}`,
                    ...FAILOVER_TEST_WARNING,
                }),
            );
        const maxWaitMs = COVERAGE_WAIT_MS[disruption][coverage] ?? 0;
        // One failed handshake also leaves a controller unrecognised, so "unknown" counts only if it lasts.
        if (coverage !== "unknown") lastKnown = { coverage, at: performance.now() };
        if (performance.now() - (coverage === "unknown" ? lastKnown.at : started) >= maxWaitMs)
            return { done: coverage };
        return deadline.expired
            ? { done: lastKnown.coverage }
            : { pendingReason: "waiting for the load balancer to use a controller that stays" };
    };
    return waitFor({ stage: STAGE, host: inputs.host, deadline, poll, interval: 5000, maxInterval: 10_000 });
}

/** Tests failover: rejects new connections to this controller until another one responds at the external address. */
async function requireFailover(operation: ControllerOperation, controllerStop: ControllerStop): Promise<string> {
    const { target, cluster, inputs, heldLock, log } = operation;
    const rule = { ports: [cluster.apiPort, joinPortOf(cluster.config)], dataDir: inputs.dataDir };
    const seconds = Math.min(FAILOVER_SECONDS, inputs.timeouts.api);
    await heldLock.assertHeld();
    throwIfCancelled(STAGE);
    const deadline = Deadline.afterSeconds(seconds);
    const isRejecting = await target?.rejectConnections(rule, FAILOVER_SECONDS, commandDeadline());
    if (isRejecting !== true)
        throw externalAddressError(
            operation,
            `${COVERAGE_PROBLEMS.sole}, and testing a failover requires SSH and iptables on it`,
        );
    log.warn(`testing a failover: this controller rejects new API connections for up to ${seconds} s`);
    const poll = async (): Promise<PollResult<string>> => {
        if ((await sampleCoverage(operation, controllerStop)) === "covered") return { done: "it fails over" };
        if (!deadline.expired) return { pendingReason: "no failover yet" };
        const effect = `The test failed new connections to that address for about ${seconds} s, and a retry repeats it. The controller stays.`;
        throw externalAddressError(operation, `${COVERAGE_PROBLEMS.sole}, and did not fail over in a test`, { effect });
    };
    try {
        return await waitFor({ stage: STAGE, deadline, poll, interval: 2000 });
    } finally {
        // A duration of 0 makes the host accept connections again.
        await target?.rejectConnections(rule, 0, commandDeadline());
    }
}

function externalAddressError(
    operation: ControllerOperation,
    finding: string,
    effect = nothingChangedNote(operation.wasAlreadyChanged),
): RefusedError {
    return new RefusedError({
        stage: STAGE,
        host: operation.inputs.host,
        what: `${describeExternalAddress(operation)} ${finding}`,
        advice: [
            effect,
            REGISTER_ADVICE,
            // If the program no longer declares the node or its component, the settings come from the Pulumi state.
            ...(operation.handover?.isStillDeclared === false ? [STORE_SETTING_ADVICE] : []),
        ],
        concern: "stranded-workers",
    });
}

function describeExternalAddress({ cluster }: ControllerOperation): string {
    return `spec.api.externalAddress (${externalHostOf(cluster.config) ?? ""})`;
}

async function sampleCoverage(operation: ControllerOperation, controllerStop: ControllerStop): Promise<Coverage> {
    const ownAddresses = operation.hostFacts?.addresses ?? [operation.peerAddress];
    const classifySamples = (samples: readonly AddressSample[]): Coverage =>
        classifyCoverage(samples, { ...controllerStop, ownAddresses });
    return classifySamples(await sampleExternalAddress(operation, (samples) => classifySamples(samples) === "covered"));
}

/**
 * Connects to the external address from several hosts, until `hasEnoughSamples` returns true. The hosts are the
 * controller through which the provider reaches the cluster (`cluster.helperController`), this controller and some
 * workers.
 */
export function sampleExternalAddress(
    { cluster, clusterFacts, target, hostOf }: ControllerOperation,
    hasEnoughSamples: (samples: readonly AddressSample[]) => boolean,
): Promise<AddressSample[]> {
    const workers = clusterFacts.nodes.filter(({ ready }) => ready).flatMap((node) => hostOf(node) ?? []);
    const sources = [cluster.helperController, target, ...workers.slice(0, MAX_PROBING_WORKERS)].filter(
        (source) => source !== undefined,
    );
    return sampleAddress({ cluster, clusterFacts, sources }, hasEnoughSamples);
}
