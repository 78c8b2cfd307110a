/**
 * A controller's new settings are on trial until the whole cluster works as before (safety.md 39). Most of them act only
 * once a changed controller leads, and any restart can move that leadership. So every controller's update checks again.
 */
import { formatMessage } from "../../basics/message";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { HostView } from "../../adapters/host";
import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { namesWithEffect } from "../../model/settings/changes";
import {
    AGENT_ROLLOUT,
    concernsAgents,
    hasNewReadyAgent,
    isRoutineRollout,
    withoutRoutineRollout,
    withoutWorkingRollout,
} from "../../decide/settings/agent-rollout";
import {
    CLUSTER_BASELINE_ANNOTATION,
    type ClusterBaseline,
    type ClusterObservation,
    LEADER_LEASE,
    clusterHealthOf,
    findHarm,
    findUnsteadyChecks,
    isOutage,
    listExemptChecks,
    parseClusterBaseline,
} from "../../decide/settings/cluster-checks";
import { collectReasons, failingChecks, nonPassingChecks } from "../../decide/health/health";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { ACCEPT_DEGRADED_ENV, type NodeHealth, filterHealth } from "../../model/checks/health";
import { RECONFIGURE } from "../../model/host";
import { parseAllRecords } from "../../lock/records";
import { isHealthWaived } from "../node/node-host";
import type { HostOperation, Operation } from "../operation";
import { stopDroppedTakeovers } from "../service/helm-takeovers";
import type { ReconfigurePlan } from "../service/plan-reconfigure";
import { loggedStage, nothingToDo, stage, stageValue, withWarning } from "../stage";
import { observeTrial, type TrialScope } from "./observe-trial";
import { MAX_SOURCE_HOSTS, findSourceHost } from "./traffic";
import { checkWrites } from "./writes";
import { settingsOf } from "../../decide/host/applied-inputs";
import { isNodeOnHost } from "../../model/membership/machine-id";

const STAGE = "verifying the cluster";
/** The following are milliseconds. A new leader applies its manifests, and their pods are replaced, within this time. */
const SETTLE_TIME = 10_000;
/** A changed Corefile restarts no pod: the kubelet takes up to 90 s to update the file, and CoreDNS 45 s to reload it. */
const DNS_RELOAD_TIME = 135_000;
/** How long an outage may last before the settings are blamed. A rollout that harms no one gets `timeouts.ready`. */
const OUTAGE_LIMIT = 60_000;
const UNSTEADY_WATCH_TIME = 60_000;
/** A chart's timeout does not cover its download. */
const CHART_MARGIN = 60_000;
const POLL_INTERVAL = 2000;

export interface ClusterTrial extends TrialScope, ClusterBaseline {
    /** The checks that another edit has broken, such as the one that this update reverts. */
    readonly inherited: readonly string[];
    /** An earlier run applied the same settings to this controller, and did not finish their trial. */
    readonly isRetry: boolean;
    /** The update returns from an unfinished change to this controller's last good settings, so it cannot be rolled back. */
    readonly isUndo: boolean;
    /** The update retries an edit whose rollback was interrupted. Only the run's last controller can reach all that still have it. */
    readonly followsRollback: boolean;
    /** An earlier run's settings have caused an outage, which still lasts. */
    readonly isOutage: boolean;
}

/** The trial that an earlier update has left unfinished, if any. */
export async function readOpenTrial({
    cluster,
    hostFacts,
    inputs,
}: HostOperation): Promise<{ readonly baseline: ClusterBaseline; readonly isRetry: boolean } | undefined> {
    const baseline = parseClusterBaseline((await cluster.kube.clusterAnnotations())[CLUSTER_BASELINE_ANNOTATION]);
    const { id, settings } = ownershipMarkerOf(hostFacts)?.operation ?? {};
    return (
        baseline && {
            baseline,
            isRetry: id === baseline.operationId && isDeepStrictEqual(settings?.at(-1), settingsOf(inputs)),
        }
    );
}

/** Measures and records the cluster's health before the change, unless an unfinished change has recorded it. */
export const beginClusterTrial = stage(
    "measuring the cluster's health",
    ({ timeouts }) => timeouts.api,
    async (
        operation: HostOperation,
        plan: ReconfigurePlan | undefined,
        { changesImages }: { readonly changesImages: boolean },
    ) => {
        const { cluster, hostFacts, id, log } = operation;
        const { baseline: recorded, isRetry = false } = (await readOpenTrial(operation)) ?? {};
        // After a completed rollback, for example, k0s runs with settings that have passed their trial.
        if (plan === undefined || (recorded === undefined && !plan.restart && plan.dynamicConfig === undefined))
            return stageValue<ClusterTrial | undefined>(undefined, nothingToDo("k0s already has these settings"));
        const { changes } = plan;
        const ownRecord = ownershipMarkerOf(hostFacts)?.operation;
        const scope = await selectScope(operation);
        const exempt = listExemptChecks(changes);
        const { dnsConfigVersion, problems } = await findLastingProblems(operation, scope, recorded, exempt);
        const before = recorded ?? {
            tolerated: Object.keys(problems),
            dnsConfigVersion,
            operationId: id,
            // Without changes, the restart loads an edit that is already on the host, and may be of any kind.
            acceptsOneAgent: changes.length > 0,
        };
        // A check that has recovered since it was recorded must pass from now on.
        const tolerated = [...new Set([...before.tolerated.filter((check) => check in problems), ...exempt])];
        const harm = findHarm(problems, tolerated);
        // CoreDNS may have yet to load the Corefile of another controller's unfinished change.
        const lookupsAtRisk =
            dnsConfigVersion !== before.dnsConfigVersion && (ownRecord === undefined || hasSuccessor(operation))
                ? [...scope.sources.keys()]
                : [];
        const inherited = isRetry
            ? []
            : [...new Set([...Object.keys(harm), ...lookupsAtRisk.map((name) => `DNS/${name}`)])];
        const followsRollback = isRetry && ownRecord?.isReverted === true && hasSuccessor(operation);
        // The restart also loads the manual edits of k0s.yaml. An unfinished change has rewritten that file itself.
        const loadsManualEdit = hostFacts.nextStart?.isConfigNewer === true && ownRecord === undefined;
        const baseline = {
            ...before,
            tolerated,
            acceptsOneAgent: before.acceptsOneAgent && !changesImages && !loadsManualEdit && !concernsAgents(changes),
            ...(inherited.length === 0 && !followsRollback && { operationId: id }),
        };
        await operation.heldLock.assertHeld();
        await cluster.kube.annotateCluster({ [CLUSTER_BASELINE_ANNOTATION]: JSON.stringify(baseline) });
        if (namesWithEffect(changes, "cluster", "workers").length > 0) {
            const unchecked = collectReasons(filterHealth(problems, (check) => before.tolerated.includes(check)));
            if (dnsConfigVersion !== undefined && scope.sources.size === 0 && scope.nodeNames.length > 0)
                log.warn(
                    formatMessage({
                        what: "DNS lookups are not checked",
                        evidence: "That needs SSH access to a Ready Node.",
                    }),
                );
            if (unchecked.length > 0)
                log.warn(
                    formatMessage({
                        what: "what already fails is not checked after the change",
                        evidence: describe(operation, unchecked),
                    }),
                );
        }
        return stageValue<ClusterTrial | undefined>({
            ...scope,
            ...baseline,
            inherited,
            isRetry,
            followsRollback,
            isUndo: (recorded ?? ownRecord) !== undefined && plan.isLastGood === true,
            isOutage: isOutage(harm, scope.nodeNames),
        });
    },
    { retriesApi: true },
);

/**
 * Whether another controller's update follows, and can end the trial. Pulumi shows the other controllers only after the
 * first one, so the first goes by their unfinished operations.
 */
function hasSuccessor({ peers, heldLock, inputs }: HostOperation): boolean {
    if (!peers.hasPendingControllers()) return false;
    return (
        peers.listControllers().length > 0 ||
        parseAllRecords(heldLock.lease).some(({ kind, owner }) => kind === RECONFIGURE && owner !== inputs.owner)
    );
}

async function selectScope(operation: Operation & { readonly target?: HostView | undefined }): Promise<TrialScope> {
    const { clusterFacts, peers, departures, nodeName, target } = operation;
    const { inFlightNodeNames } = departures();
    const nodes = clusterFacts.nodes.filter(({ name }) => !inFlightNodeNames.includes(name));
    const hasDns = (await operation.cluster.kube.system.dns()) !== undefined;
    const workers = hasDns ? await peers.openWorkers(MAX_SOURCE_HOSTS) : [];
    const sources = new Map<string, HostView>();
    for (const node of nodes.filter(({ ready }) => ready)) {
        if (sources.size === MAX_SOURCE_HOSTS) break;
        const worker = workers.find(({ hostFacts }) => isNodeOnHost(node, hostFacts));
        const host = node.name === nodeName ? target : (worker?.target ?? findSourceHost(operation, node));
        if (host !== undefined) sources.set(node.name, host);
    }
    return { nodeNames: nodes.map(({ name }) => name), sources, lostNames: new Set() };
}

/**
 * Watches the cluster before the change. Watches for longer if the outcome of a check changes meanwhile, and while a
 * rollout of konnectivity's agents has yet to show whether they work.
 */
async function findLastingProblems(
    operation: HostOperation,
    scope: TrialScope,
    recorded: ClusterBaseline | undefined,
    exempt: readonly string[],
): Promise<Pick<ClusterBaseline, "dnsConfigVersion"> & { readonly problems: NodeHealth }> {
    const first = await observeTrial(operation, scope);
    const initial = nonPassingChecks(clusterHealthOf(first));
    const isWatched =
        `Lease/${LEADER_LEASE}` in first.leases || Object.keys(initial).some((check) => !check.startsWith("Node/"));
    // The watch only determines which checks are tolerated, and cannot add any to a recorded baseline.
    const watch = Deadline.after(isWatched && recorded?.tolerated.length !== 0 ? SETTLE_TIME : 0);
    const longWatch = Deadline.after(UNSTEADY_WATCH_TIME);
    // After an unfinished change, or with settings that cut the agents off, that wait could prolong an outage.
    const mayAwaitAgent = recorded === undefined && !exempt.includes(AGENT_ROLLOUT);
    const observations = [first];
    for (;;) {
        const judged = withoutWorkingRollout(observations);
        const samples = judged.map((observed) => nonPassingChecks(clusterHealthOf(observed)));
        const isUnsteady = new Set(samples.map((sample) => Object.keys(sample).join())).size > 1;
        const awaitsAgent = mayAwaitAgent && isRoutineRollout(judged.at(-1) ?? first);
        if ((isUnsteady || awaitsAgent ? longWatch : watch).expired)
            return { dnsConfigVersion: first.dnsConfigVersion, problems: findUnsteadyChecks(samples) };
        await sleep(POLL_INTERVAL);
        observations.push(await observeTrial(operation, scope));
    }
}

/** Waits until the cluster has passed its checks for a while, and then ends the trial. */
export const waitForWorkingCluster = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (
        operation: HostOperation,
        trial: ClusterTrial | undefined,
        { isRecovery }: { readonly isRecovery: boolean },
        deadline: Deadline,
    ) => {
        // A controller that still has such a chart applies it again when it becomes the leader.
        const dropped = (await stopDroppedTakeovers(operation)).map((name) => `Chart/${name}`);
        if (trial === undefined) return nothingToDo("no changed settings need a check");
        // The controller that leads with the harmful settings may be one that this run has yet to correct.
        const mayPostpone = !isRecovery && hasSuccessor(operation);
        if (mayPostpone && (trial.isUndo || trial.followsRollback))
            return nothingToDo("left to the next controller's update");
        const postponed = mayPostpone ? trial.inherited : [];
        if (!isHealthWaived(operation))
            await watchCluster(
                operation,
                { ...trial, tolerated: [...trial.tolerated, ...postponed, ...dropped] },
                isRecovery || trial.isUndo,
                deadline,
            );
        if (postponed.length > 0) return withWarning(`left to the next controller's update: ${shortList(postponed)}`);
        await endTrial(operation);
        return isHealthWaived(operation) ? withWarning(`skipped for ${ACCEPT_DEGRADED_ENV}`) : "it works";
    },
    { retriesApi: true },
);

export async function observeHarm(operation: Operation, trial: TrialScope & ClusterBaseline): Promise<NodeHealth> {
    return findHarm(clusterHealthOf(await observeTrial(operation, trial)), trial.tolerated);
}

/** Warns of the checks that have failed since an unfinished trial began, and returns their names. */
export async function reportLastingHarm(operation: Operation, baseline: ClusterBaseline): Promise<string[]> {
    if (isHealthWaived(operation)) return [];
    const harm = await observeHarm(operation, { ...(await selectScope(operation)), ...baseline });
    const what = describe(operation, collectReasons(harm));
    if (what !== "") operation.log.warn(`failing since an unfinished change of settings: ${what}`);
    return Object.keys(harm);
}

export function endTrial({ cluster }: Operation): Promise<void> {
    return cluster.kube.annotateCluster({ [CLUSTER_BASELINE_ANNOTATION]: null });
}

function watchCluster(
    operation: HostOperation,
    trial: ClusterTrial,
    isRecovery: boolean,
    deadline: Deadline,
): Promise<void> {
    const { clusterFacts, inputs, target } = operation;
    const timeout = inputs.timeouts.ready * 1000;
    const isDnsPostponed = trial.inherited.some((check) => check.startsWith("DNS/") && trial.tolerated.includes(check));
    const seenStates = new Set<string>();
    const chartDeadlines = new Map<string, Deadline>();
    let first: ClusterObservation | undefined;
    let hasNewAgent = false;
    let settling: Deadline | undefined;
    let outage: Deadline | undefined;
    let dnsReload: Deadline | undefined;
    const poll = async (): Promise<PollResult<undefined>> => {
        const pendingReason = await checkWrites(operation);
        if (pendingReason !== undefined) return { pendingReason };
        const observed = await observeTrial(operation, trial);
        first ??= observed;
        if (dnsReload === undefined && observed.dnsConfigVersion !== trial.dnsConfigVersion) {
            dnsReload = Deadline.after(isRecovery || isDnsPostponed ? 0 : DNS_RELOAD_TIME);
            deadline.extendTo(DNS_RELOAD_TIME + timeout);
        }
        hasNewAgent ||= hasNewReadyAgent(observed, first.now);
        const judged = trial.acceptsOneAgent && hasNewAgent ? withoutRoutineRollout(observed) : observed;
        // Nothing can roll out before the first Node has joined.
        const rollouts = clusterFacts.nodes.length === 0 ? [] : judged.rollouts;
        const harm = findHarm(clusterHealthOf({ ...observed, rollouts }, first), trial.tolerated);
        // A DaemonSet replaces one pod at a time, so a large cluster gets more time as long as it makes progress.
        const state = JSON.stringify([
            rollouts.filter(({ name }) => !name.startsWith("Chart/")),
            Object.keys(harm).length === 0,
        ]);
        if (!seenStates.has(state)) deadline.extendTo(Math.max(timeout, SETTLE_TIME + POLL_INTERVAL));
        seenStates.add(state);
        for (const { name, timeoutSeconds } of rollouts) {
            if (timeoutSeconds === undefined || !(name in harm)) continue;
            const own = chartDeadlines.getOrInsertComputed(name, () =>
                Deadline.after(timeoutSeconds * 1000 + CHART_MARGIN),
            );
            // Extend in small steps, so that a chart that fails early is not given its whole timeout.
            if (!own.expired) deadline.extendTo(CHART_MARGIN);
        }

        const what = describe(operation, collectReasons(harm));
        const isFailing = !isRecovery && Object.keys(findHarm(failingChecks(harm), trial.inherited)).length > 0;
        outage = isFailing ? (outage ?? Deadline.after(OUTAGE_LIMIT)) : undefined;
        if (outage?.expired === true)
            throw new CommandError({ stage: STAGE, host: target.address, what, concern: "k0s-settings" });
        const hasLeader = `Lease/${LEADER_LEASE}` in observed.leases;
        settling = what === "" ? (settling ?? Deadline.after(hasLeader ? SETTLE_TIME : 0)) : undefined;
        if (settling === undefined) return { pendingReason: what };
        if (dnsReload?.expired === false) return { pendingReason: "CoreDNS may not have loaded its new Corefile yet" };
        return settling.expired ? { done: undefined } : { pendingReason: "its checks have only just passed" };
    };
    return waitFor({
        stage: STAGE,
        host: target.address,
        deadline,
        poll,
        interval: 500,
        maxInterval: POLL_INTERVAL,
        concern: "k0s-settings",
    });
}

function describe({ inputs }: Operation, reasons: readonly string[]): string {
    return shortList(
        reasons.map((reason) => redactComponentMessage(reason, inputs)),
        undefined,
        "; ",
    );
}
