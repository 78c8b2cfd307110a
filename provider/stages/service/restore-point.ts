/** Saves, applies and discards a controller's `RestorePoint`. Nothing here needs the Kubernetes API to accept writes. */
import { rewriteK0sYaml, tryParseK0sYaml } from "../../adapters/k0s/yaml";
import { readRunningConfig } from "../../adapters/kube/local-api-server";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { tryReadYaml } from "../../cluster/config-files";
import { encryptionFileOf } from "../../decide/declared/config";
import { isSpaceAlarm } from "../../decide/etcd/plan-defrag";
import { settingsOf } from "../../decide/host/applied-inputs";
import { findDriftedFiles } from "../../decide/host/file-drift";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { hashOfChangedInputs, withOrigins } from "../../decide/settings/write-outage";
import { newWatch } from "../../decide/settings/write-watch";
import { findMemberByAddress } from "../../model/addresses";
import { isReconfiguration, type StoredNodeSettings, RECONFIGURE } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { isImageBundle } from "../../model/machine/image-bundles";
import { objectOrEmpty, parseJsonObject } from "../../model/raw-object";
import { withField } from "../../model/settings/config-fields";
import { ETCD_QUOTA, etcdQuotaOf, lowersQuotaTooFar } from "../../model/settings/etcd-quota";
import { LOADED_KEY_FILE_PATH } from "../../model/settings/key-change";
import {
    type FileChecksum,
    type FinishedChange,
    RESTORE_POINT_PATH,
    type RestorePoint,
    type SavedFile,
} from "../../model/settings/restore-point";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import { findLoadedKeyFile, findNewKeyUse, findReadableSecrets } from "../encryption/key-rollback";
import { sha256OfInput } from "../files/managed-files";
import { writeSavedFile } from "../files/saved-file";
import { findExistingFailure } from "../health/writes";
import { isHealthWaived } from "../node/node-host";
import type { HostContext, HostOperation, InstallContext } from "../operation";
import {
    appliedInputsOf,
    buildOperationRecord,
    currentMarker,
    recordedFiles,
    recordManagedFiles,
    updateMarker,
    writeHostMarker,
} from "../record-operation";
import { commandDeadline } from "../timing";
import { planEnvironment } from "./environment";
import { checksumOf, type FileContent } from "./file-content";
import type { ReconfigurePlan } from "./plan-reconfigure";

/** For all files together. The restore point must stay below the limit of `readFile`. */
const MAX_SAVED_BYTES = 2 ** 20;

/** Call before writing `files`, and with the `plan` before writing settings that need a restart. Starts the watch on writes. */
export async function saveRestorePoint(
    operation: HostOperation,
    previous: NodeInputs,
    plan?: ReconfigurePlan,
): Promise<void> {
    const { kind, inputs, clusterFacts, progress, target } = operation;
    if (kind === "worker" || isHealthWaived(operation)) return;
    const changing = plan === undefined ? await readChangingFiles(operation, commandDeadline()) : [];
    const loadedKeyFile = await findLoadedKeyFile(operation, changing);
    const files = lastOfEach("path", [...changing, ...loadedKeyFile]);
    if (plan === undefined && files.length === 0) return;
    const tolerated = progress.writeWatch ? progress.writeWatch.point.tolerated : await findExistingFailure(operation);
    // After an interrupted run, the host's files are not the ones that worked.
    const earlier = await readRestorePoint(operation);
    const names = [...(plan?.changes ?? []).map(({ name }) => name), ...files.map(({ path }) => path)];
    const changes = withOrigins(plan?.environment ? [...names, "environment"] : names, previous, inputs);
    // An earlier edit of the program has replaced that file.
    const earlierEdits = loadedKeyFile.map(({ path }) => ({ name: path, isRepair: false }));
    const earlierSettings = plan?.keepsRemovals ? earlier?.settings : (earlier?.previous ?? earlier)?.settings;
    const settings = plan && [...(earlierSettings ?? []), ...(plan.encryptedRollbackFiles ?? plan.rollbackFiles)];
    const { applied, flags, environment, operation: record } = currentMarker(operation);
    const secrets = earlier?.secrets ?? (plan && (await findReadableSecrets(operation)));
    const { keyChange = earlier?.keyChange } = progress;
    const point: RestorePoint = {
        host: inputs.host,
        changes: lastOfEach("name", [...changes, ...earlierEdits, ...(earlier?.changes ?? [])]),
        inputsHash: hashOfChangedInputs(inputs),
        ...omitUndefined({ tolerated, settings: settings ? lastOfEach("path", settings) : earlier?.settings }),
        ...omitUndefined({ previous: withPreviousFiles(earlier?.previous, record?.origin?.version, plan) }),
        files: lastOfEach("path", [...files, ...(earlier?.files ?? [])]),
        written: [...(earlier?.written ?? []), ...(await listWrittenFiles(operation, files, plan))],
        marker: omitUndefined({ applied, flags, environment }),
        ...omitUndefined({ secrets }),
        ...(keyChange && { keyChange: { ...keyChange, before: (earlier?.keyChange ?? keyChange).before } }),
        peers: listEtcdPeers(operation),
        hadSpaceAlarm: clusterFacts.alarms.some(isSpaceAlarm),
        databaseBytes: clusterFacts.etcdSpace?.size ?? 0,
        earlierChanges: earlier?.earlierChanges?.length ? earlier.earlierChanges : listEarlierChanges(operation, names),
    };
    await target.writeFile(RESTORE_POINT_PATH, JSON.stringify(point), 0o600, commandDeadline());
    if (plan !== undefined) shareChange(operation, previous, point, plan.keepsRemovals && plan.common?.settings);
    // The record that precedes the change writes the marker.
    progress.marker.hasRestorePoint = true;
    progress.writeWatch = newWatch(point, { isRestored: false });
}

function withPreviousFiles(
    earlier: RestorePoint["previous"],
    version: string | undefined,
    plan: ReconfigurePlan | undefined,
): RestorePoint["previous"] {
    if (plan?.common === undefined || version === undefined) return earlier;
    return { version, settings: lastOfEach("path", [...(earlier?.settings ?? []), ...plan.common.previousFiles]) };
}

/** The checksums that the saved files will have after the change. */
async function listWrittenFiles(
    operation: HostOperation,
    files: readonly SavedFile[],
    plan: ReconfigurePlan | undefined,
): Promise<FileChecksum[]> {
    const { target, inputs } = operation;
    const deadline = commandDeadline();
    const written: FileChecksum[] = [];
    for (const { path } of files) {
        const input = inputs.files[path];
        written.push({ path, sha256: input && (await sha256OfInput(path, input)) });
    }
    const environment = plan?.environment ? await planEnvironment(operation, inputs.environment, deadline) : undefined;
    const planned = [plan?.config, plan?.unit, ...(environment?.changedFiles ?? [])];
    written.push(...(plan?.common?.files ?? []).map((file) => ({ path: file.path, sha256: checksumOf(file) })));
    for (const { path } of [...(plan?.rollbackFiles ?? []), ...(plan?.common?.previousFiles ?? [])]) {
        const change = planned.find((file) => file?.path === path);
        // Without a change, an interrupted run has written the file, and this plan's rollback is based on its content.
        written.push({ path, sha256: change ? checksumOf(change) : await target.sha256(path, deadline) });
    }
    return written;
}

function listEarlierChanges({ peers, inputs }: HostOperation, names: readonly string[]): FinishedChange[] {
    return peers.changes.filter(
        ({ point }) => point.host !== inputs.host && point.changes.some(({ name }) => names.includes(name)),
    );
}

function shareChange(
    operation: HostOperation,
    previous: NodeInputs,
    point: RestorePoint,
    common?: StoredNodeSettings,
): void {
    const { inputs, peers } = operation;
    // The old settings may need a file that this update goes on to delete.
    if (Object.keys(previous.files).some((path) => !(path in inputs.files))) return;
    const { variables: _, ...restored }: StoredNodeSettings = common ?? settingsOf(previous);
    const settings = [restored, settingsOf(inputs)];
    peers.changes.push({
        point: { ...point, files: [], earlierChanges: [] },
        applied: appliedInputsOf(inputs),
        record: { ...buildOperationRecord(operation, RECONFIGURE), isReverted: true, settings },
    });
}

function lastOfEach<T>(key: keyof T, items: readonly T[]): T[] {
    return [...new Map(items.map((item) => [item[key], item])).values()];
}

export function listEtcdPeers({ clusterFacts: { members }, peerAddress }: HostOperation): string[] {
    const own = findMemberByAddress(members, peerAddress);
    return members.filter((member) => member !== own).map(({ peerHosts: [address = ""] }) => address);
}

/** Omits manifests, whose old content could lose data, unchecked encryption keys, and the container runtime's files. */
async function readChangingFiles(operation: HostOperation, deadline: Deadline): Promise<SavedFile[]> {
    const { target, hostFacts, inputs, progress } = operation;
    // The key file of an adopted controller is not in the marker yet.
    const newKeys = Object.keys(inputs.files).filter((path) => path === progress.keyChange?.path);
    const drifted = findDriftedFiles(ownershipMarkerOf(hostFacts), hostFacts.files, inputs.files);
    const paths = [...new Set([...newKeys, ...drifted])].filter(
        (path) =>
            !isImageBundle(path, inputs) &&
            !isContainerdDropIn(path) &&
            !path.startsWith(`${inputs.dataDir}/manifests/`),
    );
    if (paths.length === 0 || hostFacts.status.state !== "responding") return [];
    const keyFiles = [inputs.k0sConfig, await readRunningConfig(target, deadline)].map(encryptionFileOf);
    const saved: SavedFile[] = [];
    let room = MAX_SAVED_BYTES;
    for (const { path, mode, user, group, sizeAndMtime } of await target.assets.statFiles(paths, deadline)) {
        if (sizeAndMtime === undefined || parseInt(sizeAndMtime) > room) continue;
        if (keyFiles.includes(path) && !newKeys.includes(path)) continue;
        room -= parseInt(sizeAndMtime);
        const base64 = (await target.readFile(path, deadline))?.toString("base64") ?? "";
        saved.push({ path, base64, mode, user, group, markerEntry: recordedFiles(operation)[path] ?? "" });
    }
    return saved;
}

/** An older release drops the marker's entry, and so invalidates the file. */
export async function readRestorePoint(host: HostContext): Promise<RestorePoint | undefined> {
    if (currentMarker(host).hasRestorePoint !== true) return undefined;
    const point = parseJsonObject((await host.target.readFile(RESTORE_POINT_PATH, commandDeadline()))?.toString());
    return [point["files"], point["changes"], point["peers"]].every(Array.isArray)
        ? (point as unknown as RestorePoint)
        : undefined;
}

/** Restores the `files` and the marker's entries. From now on, the watch on writes disarms the change's alarm. */
export async function restoreSavedFiles(host: InstallContext, deadline: Deadline): Promise<void> {
    const { progress } = host;
    if (progress.writeWatch === undefined) return;
    const { point } = progress.writeWatch;
    const { applied, flags, environment } = point.marker;
    Object.assign(progress.marker, { applied, flags, environment });
    const record = currentMarker(host).operation;
    // If this run is killed before the restart, the next one must not take the restored files for loaded.
    if (point.settings && record && isReconfiguration(record)) progress.marker.operation = { ...record, restart: true };
    const files = await selectRestorableFiles(host, point);
    const entries = Object.fromEntries(files.map(({ path, markerEntry }) => [path, markerEntry]));
    await recordManagedFiles(host, { ...recordedFiles(host), ...entries }, { files: Object.keys(entries) }, deadline);
    for (const file of files) await writeSavedFile(host, file, deadline);
    progress.writeWatch = newWatch(point, { isRestored: true });
}

async function selectRestorableFiles(host: HostContext, point: RestorePoint): Promise<readonly SavedFile[]> {
    const { files, keyChange } = point;
    if (keyChange === undefined || files.every(({ path }) => path !== keyChange.path)) return files;
    const use = await findNewKeyUse(host, keyChange);
    if (use.result === "unused") return files;
    host.log.warn(`the new ${keyChange.path} is not rolled back, because ${use.reason}`);
    return files.filter(({ path }) => path !== keyChange.path);
}

/** A rollback keeps a raised quota if the database, of `size` bytes, has grown into it. Returns any other file as it is. */
export async function withSufficientQuota<T extends FileContent>(
    { target }: HostContext,
    file: T,
    size = 0,
): Promise<T> {
    const [current, old] = [
        await tryReadYaml(target, file.path, commandDeadline()),
        tryParseK0sYaml(file.content ?? ""),
    ];
    if (!lowersQuotaTooFar({ k0sConfig: current }, { k0sConfig: old }, size)) return file;
    const quota = etcdQuotaOf(current);
    const config = withField(objectOrEmpty(old), ETCD_QUOTA.split("."), `${quota === Infinity ? -1 : quota}`);
    return { ...file, content: rewriteK0sYaml(file.content ?? "", config) };
}

/** Records that k0s runs with the old settings, so that a revert of the program does not restart it. */
export async function recordRollback(host: InstallContext): Promise<void> {
    const record = currentMarker(host).operation;
    if (record && (isReconfiguration(record) || record.kind === "add"))
        await writeHostMarker(host, { ...record, restart: false, isRolledBack: true }, commandDeadline());
}

export async function discardRestorePoint(host: InstallContext): Promise<void> {
    const { keyChange, settings } = host.progress.writeWatch?.point ?? {};
    host.progress.writeWatch = undefined;
    if (currentMarker(host).hasRestorePoint !== true) return;
    const hasLoadedKeys = keyChange !== undefined && settings !== undefined;
    await host.target.removeFiles(
        [RESTORE_POINT_PATH, ...(hasLoadedKeys ? [LOADED_KEY_FILE_PATH] : [])],
        commandDeadline(),
    );
    await updateMarker(host, { hasRestorePoint: undefined }, commandDeadline());
}

/** After a rollback. Unless writes are known to work, the next run needs the restore point. */
export async function discardRestorePointIfRecovered(host: InstallContext): Promise<void> {
    const { writeWatch: watch } = host.progress;
    if (watch?.isRestored === true && watch.verdict.result === "works") await discardRestorePoint(host);
}
