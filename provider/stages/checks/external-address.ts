/**
 * Checks that `spec.api.externalAddress`, usually a load balancer, keeps working while a controller is removed or
 * stopped (safety.md 37). A `Coverage` states which controllers the address leads to; `FINDINGS` describes the
 * problematic values.
 */
import { externalHostOf, externalServerOf, joinPortOf } from "../../adapters/k0s/api-address";
import { virtualAddressesOf } from "../../adapters/k0s/network";
import { stopIfCancelled } from "../../basics/cancel-scope";
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { sampleAddress } from "../../cluster/external-address";
import {
    type Coverage,
    coverageOf,
    type Departure,
    isClusterEnding,
    isCloudBalancer,
    latestEvidence,
    stayingMembers,
} from "../../decide/state/external-address";
import { type AddressSample, memberAt, shareAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import type { HostOperation, Operation } from "../operation";
import { nothingToDo, onlyIf, type Outcome, stage } from "../stage";
import { commandDeadline } from "../timing";

const CHECKING = "checking the external address";

type Reason = "removal" | "stop";

/**
 * Milliseconds to wait for each `Coverage` value to improve, because a load balancer takes minutes to register a
 * target. The wait is capped by `timeouts.api`.
 */
const WARM_UP: Record<Reason, Partial<Record<Coverage, number>>> = {
    removal: { departing: Infinity, dead: Infinity, sole: 240_000, partial: 240_000 },
    stop: { sole: 30_000 },
};
/** How long a balancer may take to fail over. */
const FAILOVER_SECONDS = 60;
/**
 * How many workers also probe the address. A load balancer that hashes the source address always sends one host to the
 * same target.
 */
const WORKER_SOURCES = 3;

const FINDINGS: Record<Exclude<Coverage, "covered" | "elsewhere">, string> = {
    partial:
        "has an IP address that leads to no other controller that stays, so connections to it fail until DNS drops it",
    departing: "leads only to controllers that this run removes",
    sole: "leads only to this controller",
    unknown: "leads to no known controller, so it may not work without this one",
    dead: "reaches no API server",
};

const REGISTER =
    "Register the other controllers with the load balancer and check their health there, then run the command again. " +
    "To remove this one anyway, set `allowStrandedWorkers: true`.";
const STORE_FIRST =
    "This delete uses the stored setting, so first store it with a `pulumi up` that keeps this controller and its machine.";
const FAILOVER_AHEAD =
    "Unless another one appears, a failover test follows. If the load balancer has no standby, that test fails new API " +
    `connections for up to ${FAILOVER_SECONDS} s: register the other controllers now, or press Ctrl-C`;

type Controller = Operation & Partial<Pick<HostOperation, "target" | "hostFacts">>;

/**
 * Returns this controller's etcd member if it is healthy and the cluster has an external address. Otherwise the address
 * needs no check: removing a dead controller cannot break it.
 */
export function balancedMember({ kind, cluster, clusterFacts, peerAddress }: Controller): Member | undefined {
    const own = kind === "controller" ? memberAt(clusterFacts.members, peerAddress) : undefined;
    return own?.health === "healthy" && externalServerOf(cluster.config) !== undefined ? own : undefined;
}

/**
 * Refuses to remove a controller unless the external address works without it. If the controller is only being stopped
 * temporarily, logs a warning instead.
 */
export const checkExternalAddress = onlyIf(
    (operation: Controller, _: Reason) =>
        balancedMember(operation) !== undefined &&
        operation.clusterFacts.members.length > 1 &&
        !operation.inputs.allowStrandedWorkers,
    stage(
        CHECKING,
        ({ timeouts }) => timeouts.api,
        async (operation: Controller, reason: Reason, deadline: Deadline): Promise<Outcome> => {
            const { cluster, clusterFacts, hostFacts, log } = operation;
            const [own = 0n, host = ""] = [balancedMember(operation)?.id, externalHostOf(cluster.config)];
            if (shareAddress([host], virtualAddressesOf(cluster.config)))
                return nothingToDo("k0s moves its virtual IP");
            if (shareAddress([host], hostFacts?.addresses ?? [])) {
                log.warn(
                    `this host holds ${nameOf(operation)}, so that address works without it only if it is a virtual IP that moves`,
                );
                return;
            }
            const others = clusterFacts.members.map(({ id }) => id).filter((id) => id !== own);
            return (reason === "stop" ? checkStop : checkRemoval)(operation, { own, staying: others }, deadline);
        },
    ),
);

async function checkStop(operation: Controller, alone: Departure, deadline: Deadline): Promise<void> {
    const coverage = await waitForRemainingBackend(operation, alone, "stop", deadline);
    if (coverage === "covered" || coverage === "elsewhere") return;
    const effect = coverage === "sole" ? ", so it is down meanwhile unless it fails over" : "";
    operation.log.warn(`${nameOf(operation)} ${FINDINGS[coverage]}${effect}`);
}

/** `alone` lists all other controllers as staying, even those that this Pulumi run also removes. */
async function checkRemoval(operation: Controller, alone: Departure, deadline: Deadline): Promise<Outcome> {
    const { cluster, clusterFacts, inputs, departures, handover, log } = operation;
    // In a delete-before-replace (`rejoins`), the node is removed before the Pulumi program has declared any
    // controller. That resembles `pulumi destroy`, but must not skip the check.
    if (handover?.rejoins === undefined && isClusterEnding(clusterFacts, inputs, departures())) {
        // Still warn, because a targeted destroy cannot be distinguished from a full one.
        if ((await sampleCoverage(operation, alone)) === "sole")
            log.warn(
                `${nameOf(operation)} ${FINDINGS.sole}. If other controllers stay, register them with the load balancer`,
            );
        return nothingToDo("the cluster is being destroyed");
    }
    const staying = stayingMembers(clusterFacts, alone.own, inputs.owner, departures());
    const spreads = isCloudBalancer(externalHostOf(cluster.config) ?? "");
    const coverage = await waitForRemainingBackend(operation, { ...alone, staying, spreads }, "removal", deadline);
    if (coverage === "departing" || coverage === "dead") throw refusal(operation, FINDINGS[coverage]);
    if (coverage === "partial" || coverage === "unknown") log.warn(`${nameOf(operation)} ${FINDINGS[coverage]}`);
    // Failover to any other controller suffices. If that controller is removed too, its own removal repeats this test.
    return coverage === "sole" ? requireFailover(operation, alone) : undefined;
}

/**
 * Polls until the address reaches a remaining controller. Returns the last result once its `WARM_UP` time has passed.
 */
function waitForRemainingBackend(
    operation: Controller,
    departure: Departure,
    reason: Reason,
    deadline: Deadline,
): Promise<Coverage> {
    const { inputs, target, log } = operation;
    const started = performance.now();
    let known: Coverage = "unknown";
    const poll = async (): Promise<PollResult<Coverage>> => {
        const previous = known;
        known = latestEvidence(previous, await sampleCoverage(operation, departure));
        if (known === "sole" && previous !== "sole" && reason === "removal" && target !== undefined)
            log.warn(`${nameOf(operation)} ${FINDINGS.sole}. ${FAILOVER_AHEAD}`);
        const waits = !deadline.expired && performance.now() - started < (WARM_UP[reason][known] ?? 0);
        return waits ? { seen: "waiting for the load balancer to use a controller that stays" } : { done: known };
    };
    return waitFor({ stage: CHECKING, host: inputs.host, deadline, poll, interval: 5000, maxInterval: 10_000 });
}

/** Tests failover: rejects new connections to this controller until another one responds at the external address. */
async function requireFailover(operation: Controller, departure: Departure): Promise<string> {
    const { target, cluster, inputs, held, log } = operation;
    const rule = { ports: [cluster.apiPort, joinPortOf(cluster.config)], dataDir: inputs.dataDir };
    const seconds = Math.min(FAILOVER_SECONDS, inputs.timeouts.api);
    await held.assertHeld();
    stopIfCancelled(CHECKING);
    const deadline = Deadline.afterSeconds(seconds);
    if ((await target?.rejectConnections(rule, FAILOVER_SECONDS, commandDeadline())) !== true)
        throw refusal(operation, `${FINDINGS.sole}, and testing a failover requires SSH and iptables on it`);
    log.warn(`testing a failover: this controller rejects new API connections for up to ${seconds} s`);
    const poll = async (): Promise<PollResult<string>> => {
        if ((await sampleCoverage(operation, departure)) === "covered") return { done: "it fails over" };
        if (!deadline.expired) return { seen: "no failover yet" };
        const effect = `The test failed new connections to that address for about ${seconds} s, and a retry repeats it. The controller stays.`;
        throw refusal(operation, `${FINDINGS.sole}, and did not fail over in a test`, { effect });
    };
    try {
        return await waitFor({ stage: CHECKING, deadline, poll, interval: 2000 });
    } finally {
        await target?.rejectConnections(rule, 0, commandDeadline());
    }
}

function refusal(
    operation: Controller,
    finding: string,
    effect = unchanged(operation.wasAlreadyChanged),
): RefusedError {
    return new RefusedError({
        stage: CHECKING,
        host: operation.inputs.host,
        what: `${nameOf(operation)} ${finding}`,
        advice: [effect, REGISTER, ...(operation.handover?.isConfigurable === false ? [STORE_FIRST] : [])],
        topic: "stranded-workers",
    });
}

function nameOf({ cluster }: Controller): string {
    return `spec.api.externalAddress (${externalHostOf(cluster.config) ?? ""})`;
}

async function sampleCoverage(operation: Controller, departure: Departure): Promise<Coverage> {
    const ownAddresses = operation.hostFacts?.addresses ?? [operation.peerAddress];
    const coverage = (samples: readonly AddressSample[]): Coverage =>
        coverageOf(samples, { ...departure, ownAddresses });
    return coverage(await sample(operation, (samples) => coverage(samples) === "covered"));
}

/**
 * Connects to the external address from an existing controller, this controller and some workers, until `suffices`
 * returns true.
 */
export function sample(
    { cluster, clusterFacts, target, hostOf }: Controller,
    suffices: (samples: readonly AddressSample[]) => boolean,
): Promise<AddressSample[]> {
    const workers = clusterFacts.nodes.filter(({ ready }) => ready).flatMap((node) => hostOf?.(node) ?? []);
    const sources = [cluster.helper, target, ...workers.slice(0, WORKER_SOURCES)].filter(
        (source) => source !== undefined,
    );
    return sampleAddress({ cluster, clusterFacts, sources }, suffices);
}
