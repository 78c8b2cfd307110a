/** Rolls back a killed run's change from a controller's restore point, if that controller rejects writes (safety.md 39). */
import { isDeepStrictEqual } from "node:util";
import { formatMessage } from "../basics/message";
import { bestEffort } from "../basics/best-effort";
import { Deadline, type PollResult, waitFor } from "../basics/deadline";
import { isFailure, messageOf, type MkeError, reasonOf, REFUSAL, RefusedError } from "../basics/errors";
import { isOutOfSpace } from "../basics/etcd-space";
import type { ClusterConnection } from "../cluster/controller";
import { adviseOnChanges } from "../decide/settings/write-outage";
import { newWatch } from "../decide/settings/write-watch";
import { installedVersion } from "../decide/upgrade/plan-upgrade";
import { ETCD_QUOTA } from "../model/settings/etcd-quota";
import type { FinishedChange, RestorePoint } from "../model/settings/restore-point";
import { judgeWrites, outageError, requireWrites } from "../stages/health/writes";
import type { InstallContext } from "../stages/operation";
import { writeHostMarker } from "../stages/record-operation";
import { readK0sStatus } from "../stages/reprobe";
import { protectLaterEdits } from "../stages/service/later-edits";
import { isRollbackQuorumSafe, restoreAndRestart, restorePreviousFiles } from "../stages/service/reconfigure-service";
import {
    discardRestorePointIfRecovered,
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

interface HarmfulChange {
    readonly point: RestorePoint;
    /** An earlier run has already rolled back the host itself. */
    readonly isRestored: boolean;
    /** etcd has exceeded its quota. */
    readonly isFull: boolean;
    readonly changedPeers: readonly ChangedPeer[];
}

/** Returns undefined if the controller has no usable restore point, or if no rollback can help. */
export async function restoreIfFailing(
    host: InstallContext,
    cluster: ClusterConnection | undefined,
    open: OpenController,
): Promise<EndedOutage | undefined> {
    const point = await readUsableRestorePoint(host, cluster);
    if (point === undefined) return undefined;
    // A rollback is not repeated, but its alarm may remain.
    const isRestored = point.settings !== undefined && host.hostFacts.marker?.operation?.isRolledBack === true;
    const verdict = await judgeWrites(host, newWatch(point, { isRestored }));
    if (verdict.result === "unknown") host.log.line(`${host.nodeName} is not rolled back: ${verdict.reason}`, "quiet");
    if (verdict.result !== "outage") return { endedAt: performance.now() };

    const changedPeers = await openChangedPeers(point, open);
    if (isRestored && changedPeers.length === 0) return { endedAt: performance.now() };
    const isFull = isOutOfSpace(verdict.reason);
    if (isFull && !isRestored && !(await mayHaveLoweredQuota(host, point))) return undefined;

    const symptom = verdict.isUnreadable ? "failed to read Secrets" : "rejected writes";
    const what = `${host.nodeName} has ${symptom} since an interrupted change`;
    await undoChange(host, { point, isRestored, isFull, changedPeers }, cluster).catch((error: unknown) => {
        if (isFailure(error, REFUSAL)) host.log.warn(formatMessage({ what, evidence: messageOf(error) }));
        else if (isFailure(error))
            host.log.warn(
                formatMessage({
                    what: `${what}, and its rollback has failed`,
                    evidence: reasonOf(error),
                    advice: MANUAL_ADVICE,
                }),
            );
        throw error;
    });
    const outcome = `${what}. Its old settings were restored, and writes work again.`;
    host.log.warn(outcome);
    const error = outageError(host, verdict).withAddedAdvice(`${outcome} ${adviseOnChanges(point)}`);
    return { error, inputsHash: point.inputsHash, endedAt: performance.now() };
}

async function readUsableRestorePoint(
    host: InstallContext,
    cluster: ClusterConnection | undefined,
): Promise<RestorePoint | undefined> {
    const saved = await readRestorePoint(host);
    if (saved?.host !== host.inputs.host || !mayRestart(host)) return undefined;
    const { previous } = saved;
    const nextVersion = host.hostFacts.nextStart?.version ?? installedVersion(host.hostFacts);
    // If the old binary lacks its settings, the edit is not to blame, so the same inputs may resume the upgrade.
    const point =
        previous && previous.version === nextVersion
            ? { ...saved, settings: previous.settings, inputsHash: "" }
            : saved;
    // An upgrade that only removes settings leaves nothing to restore under the new version.
    if (previous && point.settings?.length === 0 && point.files.length === 0) return undefined;
    // If a controller has joined or left since, writes have worked with the change.
    const { members } = (cluster && (await bestEffort(cluster.etcd.members()))) ?? {};
    return members === undefined || members.length === point.peers.length + 1 ? point : undefined;
}

/** Rolls back the host, and then the controllers that were changed before it if that is not enough. */
async function undoChange(
    host: InstallContext,
    { point, isRestored, isFull, changedPeers }: HarmfulChange,
    cluster: ClusterConnection | undefined,
): Promise<void> {
    const restoredWatch = newWatch(point, { isRestored: true });
    if (!isRestored) {
        await protectLaterEdits(host, point);
        await rollBack(host, point, cluster);
    }
    if (changedPeers.length > 0) {
        const { result } = await judgeWrites(host, restoredWatch);
        // Any member that has the small quota raises the alarm again, although a single write may pass first.
        if (result === "outage" || isFull) for (const peer of changedPeers) await rollBackPeer(peer, cluster);
    }
    host.progress.writeWatch = restoredWatch;
    await requireWrites(host);
    await waitUntilK0sResponds(host);
    await discardRestorePointIfRecovered(host);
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
    await protectLaterEdits(peer, point);
    await writeHostMarker(peer, record, commandDeadline());
    await rollBack(peer, point, cluster);
    // The next controller may restart only once this one votes again.
    await judgeWrites(peer, newWatch(point, { isRestored: true }));
}

async function rollBack(
    host: InstallContext,
    point: RestorePoint,
    cluster: ClusterConnection | undefined,
): Promise<void> {
    const { settings } = point;
    // The database may have grown since.
    const databaseBytes = (cluster && (await bestEffort(cluster.etcd.status())))?.dbSize ?? Infinity;
    const watch = host.progress.writeWatch ?? newWatch(point, { isRestored: false });
    host.progress.writeWatch = { ...watch, point: { ...point, databaseBytes } };
    if (settings === undefined) {
        await restorePreviousFiles(host, undefined);
        return;
    }
    if (!(await isRollbackQuorumSafe(host, point.peers, cluster))) {
        const what = "Its rollback needs a restart: repair the other controllers, then run `pulumi up` again.";
        throw new RefusedError({ stage: "restoring the old settings", host: host.inputs.host, what });
    }
    // Pulumi may call this controller's `diff` only after the operation that the outage blocks.
    host.log.warn(`${host.nodeName} is rolled back to end an outage: k0s restarts`);
    await restoreAndRestart(host, settings, point.peers, cluster);
    await recordRollback(host);
}

/** Only then can the controller be a helper. */
function waitUntilK0sResponds(host: InstallContext): Promise<true> {
    const poll = async (): Promise<PollResult<true>> =>
        (await readK0sStatus(host)).state === "responding" ? { done: true } : { pendingReason: "k0s is starting" };
    return waitFor({ stage: "waiting for k0s", deadline: Deadline.afterSeconds(host.inputs.timeouts.api), poll });
}
