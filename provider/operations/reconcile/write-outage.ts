/**
 * Ends an outage that a killed run has caused with a controller's settings or files. No operation can take its lock
 * until then, so whichever connects first does this, from the controller's restore point (safety.md 39).
 */
import { bestEffort } from "../../basics/best-effort";
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { CommandError, MkeError, reasonOf } from "../../basics/errors";
import { isOutOfSpace } from "../../basics/etcd-space";
import type { ClusterConnection } from "../../cluster/controller";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { adviseOnChanges, hashOfChangedInputs } from "../../decide/settings/write-outage";
import { isFree, isHeldByThisProcess, ownerOfHolder } from "../../lock/leases";
import { MARKER_ONLY_LOCK } from "../../lock/no-lock";
import { readLockLease } from "../../lock/read-locks";
import type { ControllerAddress } from "../../model/inputs";
import { areInSameStack } from "../../model/program/owner";
import { ETCD_QUOTA } from "../../model/settings/etcd-quota";
import type { RestorePoint } from "../../model/settings/restore-point";
import type { Run } from "../../run/run";
import { requireWrites } from "../../stages/health/writes";
import type { InstallContext } from "../../stages/operation";
import { reprobe } from "../../stages/reprobe";
import { isRollbackQuorumSafe, restorePreviousFiles } from "../../stages/service/reconfigure-service";
import {
    discardRestorePoint,
    readRestorePoint,
    recordRollback,
    withSufficientQuota,
} from "../../stages/service/restore-point";
import { inputsFromOutputs } from "../../state/outputs";
import { openOtherHost } from "./other-hosts";
import { type ManagedNode, type Session, clusterPinsOf, listHelperCandidates } from "./session";

const MANUAL_ADVICE =
    "If other controllers have the change too, undo it in their k0s.yaml, restart k0s on one at a time, and run `pulumi up`.";

interface EndedOutage {
    /** Both are absent if writes have resumed without a rollback. */
    readonly error?: MkeError;
    readonly inputsHash?: string;
    readonly endedAt: number;
}

/** By host. Each is checked once, before this run changes it, so its restore point is a dead run's. */
const checksByRun = new WeakMap<Run, Map<string, Promise<EndedOutage | undefined>>>();

/** Opens the session again if an outage had to end first. Throws if the node's update would repeat that outage. */
export async function openAfterWriteOutage(node: ManagedNode, open: () => Promise<Session>): Promise<Session> {
    const { run, inputs } = node;
    const startedAt = performance.now();
    const opening = open();
    const session = await bestEffort(opening);
    const ended = await endOutages(node, session?.cluster);
    const appliesInputs = inputs.role !== "worker" && !run.inFlight.isRemovingController(inputs.host);
    const repeated = ended.find(({ inputsHash }) => appliesInputs && inputsHash === hashOfChangedInputs(inputs));
    if (repeated === undefined && ended.every(({ endedAt }) => endedAt < startedAt)) return opening;
    session?.close();
    if (repeated?.error === undefined) return open();
    // A controller with other inputs may still share the harmful setting.
    run.failures.add(inputs, node.state.clusterId, { blocks: "turns", name: node.state.nodeName ?? inputs.host });
    throw repeated.error;
}

async function endOutages(node: ManagedNode, cluster: ClusterConnection | undefined): Promise<EndedOutage[]> {
    const { run, inputs } = node;
    const clusterId = cluster?.helperControllerFacts.clusterId ?? clusterPinsOf(node).clusterId;
    if (clusterId === undefined) return [];
    const checks = checksByRun.get(run) ?? new Map<string, Promise<EndedOutage | undefined>>();
    checksByRun.set(run, checks);
    const controllers = [...(inputs.role === "worker" ? [] : [inputs]), ...listHelperCandidates(node, clusterId)];
    let suspicion: Promise<boolean> | undefined;
    const check = async (controller: ControllerAddress): Promise<EndedOutage | undefined> => {
        suspicion ??= mayBeInterrupted(node, cluster);
        const host = (await suspicion) ? await bestEffort(openController(node, controller, clusterId)) : undefined;
        return host && bestEffort(restoreIfFailing(host, cluster));
    };
    for (const controller of controllers)
        if (!checks.has(controller.host)) checks.set(controller.host, check(controller));
    const outages = await Promise.all(controllers.flatMap(({ host }) => checks.get(host) ?? []));
    return outages.filter((outage) => outage !== undefined);
}

/** A run that is killed leaves its Lease. If another stack has taken that, the cluster accepts its writes. */
async function mayBeInterrupted({ inputs }: ManagedNode, cluster: ClusterConnection | undefined): Promise<boolean> {
    if (cluster === undefined) return true;
    const isLeft = readLockLease(cluster.kube, { controlPlane: true }).then(
        (lease) =>
            lease !== undefined &&
            !isHeldByThisProcess(lease) &&
            (isFree(lease) || areInSameStack(ownerOfHolder(lease.holder), inputs.owner)),
    );
    return (await bestEffort(isLeft)) ?? true;
}

/** Without the controller's state, it is contacted like any helper. It is sent only what was read from it. */
async function openController(
    { run, inputs: own, state: ownState }: ManagedNode,
    { host, connection }: ControllerAddress,
    clusterId: string,
): Promise<InstallContext | undefined> {
    if (run.unresponsiveHosts.has(host)) return undefined;
    const stored = run.outputs.controllers.listInCluster(clusterId).find(({ outs }) => outs.host === host)?.outs;
    const inputs = { ...(stored ? inputsFromOutputs(stored) : own), role: "controller", host, connection } as const;
    const context = await openOtherHost(
        { inputs, state: stored ?? (host === own.host ? ownState : {}) },
        { clusterId },
    );
    const marker = ownershipMarkerOf(context.hostFacts);
    if (marker === undefined || !areInSameStack(marker.owner, own.owner)) return undefined;
    return {
        ...context,
        inputs: { ...context.inputs, owner: marker.owner },
        token: marker.token,
        nodeName: marker.nodeName,
        peerAddress: host,
        wasAlreadyChanged: true,
        heldLock: MARKER_ONLY_LOCK,
        cluster: { config: undefined, helperControllerFacts: { clusterId } },
    };
}

/** Only then can the controller be a helper. */
function waitUntilK0sResponds(host: InstallContext): Promise<true> {
    const poll = async (): Promise<PollResult<true>> =>
        (await reprobe(host)).status.state === "responding" ? { done: true } : { pendingReason: "k0s is starting" };
    return waitFor({ stage: "waiting for k0s", deadline: Deadline.afterSeconds(host.inputs.timeouts.api), poll });
}

/** Otherwise etcd has filled up by itself, and no rollback helps. */
async function mayHaveLoweredQuota(host: InstallContext, { changes, settings = [] }: RestorePoint): Promise<boolean> {
    for (const file of settings) if ((await withSufficientQuota(host, file, Infinity)) !== file) return false;
    return changes.some(({ name }) => name === ETCD_QUOTA || name === "environment");
}

async function restoreIfFailing(
    host: InstallContext,
    cluster: ClusterConnection | undefined,
): Promise<EndedOutage | undefined> {
    const { hostFacts, nodeName, log } = host;
    const point = await readRestorePoint(host);
    // Without its database, k0s would start a new cluster (safety.md 13). No setting stops a service.
    const mayRestart = hostFacts.data.etcdDatabase && hostFacts.units.controller?.activeState !== "inactive";
    if (point?.host !== host.inputs.host || !mayRestart) return undefined;
    // If a controller has joined or left since, writes have worked with the change.
    const { members } = (cluster && (await bestEffort(cluster.etcd.members()))) ?? {};
    if (members !== undefined && members.length !== point.peers.length + 1) return undefined;
    // A rollback is not repeated, but its alarm may remain.
    const isRestored = point.settings !== undefined && hostFacts.marker?.operation?.isRolledBack === true;
    host.progress.writeWatch = { point, isRestored, failures: [] };
    const outage = await requireWrites(host).catch((error: unknown) => error);
    if (!(outage instanceof CommandError) || isRestored) return { endedAt: performance.now() };
    if (isOutOfSpace(outage.message) && !(await mayHaveLoweredQuota(host, point))) return undefined;
    // The database may have grown since.
    const databaseBytes = (cluster && (await bestEffort(cluster.etcd.status())))?.dbSize ?? Infinity;
    host.progress.writeWatch = { ...host.progress.writeWatch, point: { ...point, databaseBytes } };
    const what = `${nodeName} has rejected writes since an interrupted change`;
    try {
        if (point.settings && !(await isRollbackQuorumSafe(host, point.peers, cluster))) {
            log.warn(
                `${what}. Its rollback needs a restart: repair the other controllers, then run \`pulumi up\` again.`,
            );
            return undefined;
        }
        // Pulumi may call this controller's `diff` only after the operation that the outage blocks.
        if (point.settings) log.warn(`${nodeName} is rolled back to end an outage: k0s restarts`);
        await restorePreviousFiles(host, point.settings);
        if (point.settings) await recordRollback(host);
        await requireWrites(host);
        await waitUntilK0sResponds(host);
        await discardRestorePoint(host);
    } catch (error) {
        if (error instanceof MkeError)
            log.warn(`${what}, and its rollback has failed: ${reasonOf(error)}. ${MANUAL_ADVICE}`);
        throw error;
    }
    const outcome = `${what}. Its old settings were restored, and writes work again.`;
    log.warn(outcome);
    const error = outage.withAddedAdvice(`${outcome} ${adviseOnChanges(point)}`);
    return { error, inputsHash: point.inputsHash, endedAt: performance.now() };
}
