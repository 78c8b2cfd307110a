/** Rolls back a killed run's change from a controller's restore point, if that controller rejects writes (safety.md 39). */
import { isDeepStrictEqual } from "node:util";
import { bestEffort } from "../basics/best-effort";
import { Deadline, type PollResult, waitFor } from "../basics/deadline";
import { MkeError, reasonOf, RefusedError } from "../basics/errors";
import { isOutOfSpace } from "../basics/etcd-space";
import type { ClusterConnection } from "../cluster/controller";
import { adviseOnChanges } from "../decide/settings/write-outage";
import { ETCD_QUOTA } from "../model/settings/etcd-quota";
import type { FinishedChange, RestorePoint } from "../model/settings/restore-point";
import { findOutage, requireWrites } from "../stages/health/writes";
import type { InstallContext } from "../stages/operation";
import { writeHostMarker } from "../stages/record-operation";
import { readK0sStatus } from "../stages/reprobe";
import { isRollbackQuorumSafe, restorePreviousFiles } from "../stages/service/reconfigure-service";
import {
    discardRestorePoint,
    readRestorePoint,
    recordRollback,
    withSufficientQuota,
} from "../stages/service/restore-point";
import { commandDeadline } from "../stages/timing";

const MANUAL_ADVICE =
    "If other controllers have the change too, undo it in their k0s.yaml, restart k0s on one at a time, and run `pulumi up`.";

export interface EndedOutage {
    /** Both are absent if writes have resumed without a rollback. */
    readonly error?: MkeError;
    readonly inputsHash?: string;
    readonly endedAt: number;
}

/** Connects to another controller of this stack. */
type OpenController = (address: string) => Promise<InstallContext | undefined>;

interface ChangedPeer extends FinishedChange {
    readonly peer: InstallContext;
}

export async function restoreIfFailing(
    host: InstallContext,
    cluster: ClusterConnection | undefined,
    open: OpenController,
): Promise<EndedOutage | undefined> {
    const point = await readRestorePoint(host);
    if (point?.host !== host.inputs.host || !mayRestart(host)) return undefined;
    // If a controller has joined or left since, writes have worked with the change.
    const { members } = (cluster && (await bestEffort(cluster.etcd.members()))) ?? {};
    if (members !== undefined && members.length !== point.peers.length + 1) return undefined;
    // A rollback is not repeated, but its alarm may remain.
    const isRestored = point.settings !== undefined && host.hostFacts.marker?.operation?.isRolledBack === true;
    const outage = await findOutage(host, point, { isRestored });
    const changedPeers = outage === undefined ? [] : await openChangedPeers(point, open);
    if (outage === undefined || (isRestored && changedPeers.length === 0)) return { endedAt: performance.now() };
    const isFull = isOutOfSpace(outage.message);
    if (isFull && !isRestored && !(await mayHaveLoweredQuota(host, point))) return undefined;
    const what = `${host.nodeName} has rejected writes since an interrupted change`;
    try {
        if (!isRestored) await rollBack(host, point, cluster);
        // Any member that has the small quota raises the alarm again, although a single write may pass first.
        if (changedPeers.length > 0 && ((await findOutage(host, point, { isRestored: true })) !== undefined || isFull))
            for (const changedPeer of changedPeers) await rollBackPeer(changedPeer, cluster);
        host.progress.writeWatch = { point, isRestored: true, failures: [] };
        await requireWrites(host);
        await waitUntilK0sResponds(host);
        await discardRestorePoint(host);
    } catch (error) {
        if (error instanceof RefusedError) host.log.warn(`${what}. ${reasonOf(error)}`);
        else if (error instanceof MkeError)
            host.log.warn(`${what}, and its rollback has failed: ${reasonOf(error)}. ${MANUAL_ADVICE}`);
        throw error;
    }
    const outcome = `${what}. Its old settings were restored, and writes work again.`;
    host.log.warn(outcome);
    const error = outage.withAddedAdvice(`${outcome} ${adviseOnChanges(point)}`);
    return { error, inputsHash: point.inputsHash, endedAt: performance.now() };
}

/** Without its database, k0s would start a new cluster (safety.md 13). No setting stops a service. */
function mayRestart({ hostFacts: { data, units } }: InstallContext): boolean {
    return data.etcdDatabase && units.controller?.activeState !== "inactive";
}

/** Otherwise etcd has filled up by itself, and no rollback helps. */
async function mayHaveLoweredQuota(host: InstallContext, { changes, settings = [] }: RestorePoint): Promise<boolean> {
    for (const file of settings) if ((await withSufficientQuota(host, file, Infinity)) !== file) return false;
    return changes.some(({ name }) => name === ETCD_QUOTA || name === "environment");
}

/** The controllers that the killed run has changed before this one, and that nothing has changed since. */
async function openChangedPeers({ earlierChanges = [] }: RestorePoint, open: OpenController): Promise<ChangedPeer[]> {
    const changedPeers: ChangedPeer[] = [];
    for (const change of earlierChanges) {
        const peer = await open(change.point.host);
        const { operation, applied } = peer?.hostFacts.marker ?? {};
        const isHalfRestored = operation?.id === change.record.id && operation.isRolledBack !== true;
        const isUnchanged = operation === undefined && isDeepStrictEqual(applied, change.applied);
        if (peer !== undefined && mayRestart(peer) && (isUnchanged || isHalfRestored))
            changedPeers.push({ ...change, peer });
    }
    return changedPeers;
}

async function rollBackPeer(
    { peer, point, record }: ChangedPeer,
    cluster: ClusterConnection | undefined,
): Promise<void> {
    await writeHostMarker(peer, record, commandDeadline());
    await rollBack(peer, point, cluster);
    // The next controller may restart only once this one votes again.
    await findOutage(peer, point, { isRestored: true });
}

async function rollBack(
    host: InstallContext,
    point: RestorePoint,
    cluster: ClusterConnection | undefined,
): Promise<void> {
    const { settings } = point;
    // The database may have grown since.
    const databaseBytes = (cluster && (await bestEffort(cluster.etcd.status())))?.dbSize ?? Infinity;
    const { failures = [] } = host.progress.writeWatch ?? {};
    host.progress.writeWatch = { point: { ...point, databaseBytes }, isRestored: false, failures };
    if (settings !== undefined && !(await isRollbackQuorumSafe(host, point.peers, cluster))) {
        const what = "Its rollback needs a restart: repair the other controllers, then run `pulumi up` again.";
        throw new RefusedError({ stage: "restoring the old settings", host: host.inputs.host, what });
    }
    // Pulumi may call this controller's `diff` only after the operation that the outage blocks.
    if (settings !== undefined) host.log.warn(`${host.nodeName} is rolled back to end an outage: k0s restarts`);
    await restorePreviousFiles(host, settings);
    if (settings !== undefined) await recordRollback(host);
}

/** Only then can the controller be a helper. */
function waitUntilK0sResponds(host: InstallContext): Promise<true> {
    const poll = async (): Promise<PollResult<true>> =>
        (await readK0sStatus(host)).state === "responding" ? { done: true } : { pendingReason: "k0s is starting" };
    return waitFor({ stage: "waiting for k0s", deadline: Deadline.afterSeconds(host.inputs.timeouts.api), poll });
}
