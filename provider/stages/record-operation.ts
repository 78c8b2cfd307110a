/**
 * A killed Pulumi run does not save its state. So that the next run can finish or roll back an interrupted operation,
 * each operation writes an `OperationRecord` before its first change (safety.md 11). The record goes to the Lease of
 * the cluster lock, and to the host's marker.
 *
 * The marker also lists what pulumi-mke has created on the host, and identifies the owning resource by its name
 * (`owner`) and by a random ID from its create (`token`).
 *
 * Every write replaces the whole marker. `operation.hostFacts` holds the marker as it was before the operation, and
 * `operation.progress.marker` holds the entries that have changed since.
 */
import { beginChange, markNodeChanged } from "../basics/cancel-scope";
import type { Deadline } from "../basics/deadline";
import { omitUndefined } from "../basics/omit-undefined";
import { memberIdToHex } from "../model/cluster";
import { managedServiceFlags } from "../decide/host/flag-drift";
import { ownershipMarkerOf } from "../decide/identity/identity";
import { wasDisabledBeforeRemoval } from "../decide/removal/finish-removal";
import { joinRecordOf } from "../decide/tasks/changes";
import { joinSettingsOf } from "../decide/tasks/join-attempts";
import { isFailure } from "../basics/errors";
import { environmentHash } from "../model/options/environment";
import {
    type AppliedInputs,
    type HostMarker,
    type OperationRecord,
    type CreatedOnHost,
    RECONFIGURE,
} from "../model/host";
import type { NodeInputs } from "../model/inputs";
import { clearRemovalRecords } from "./membership/record-removed";
import type { HostOperation, InstallContext, HostContext, MarkerChanges, Operation } from "./operation";
import { reprobe } from "./reprobe";
import { stage } from "./stage";
import { COMMAND_SECONDS } from "./timing";

const STAGE = "recording the operation";

/**
 * Records the join. The marker also gets the k0s settings, which a killed create does not save in the state. For a
 * controller, also drops its addresses from the cluster's list of removed controllers.
 */
export const recordJoin = stage(STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    const record = { ...buildOperationRecord(operation, "add"), ...joinInputsOf(operation) };
    await writeOperationRecord(operation, operation, record, deadline);
    if (operation.kind === "controller") await clearRemovalRecords(operation);
});

/** The inputs that a retry of the join must undo if the program has changed them. */
export function joinInputsOf({ inputs }: HostContext): Pick<OperationRecord, "settings" | "labels"> {
    return { settings: [joinSettingsOf(inputs)], labels: inputs.labels };
}

/**
 * Records a removal. `host` is the same operation with access to the host, or undefined if the host is left untouched.
 */
export const recordRemoval = stage(
    STAGE,
    COMMAND_SECONDS,
    (operation: Operation, host: HostOperation | undefined, record: OperationRecord, deadline: Deadline) => {
        const previous = host && ownershipMarkerOf(host.hostFacts)?.operation;
        const isJoinUnfinished = previous?.kind === "add" || previous?.isJoinUnfinished === true;
        const wasDisabled = host !== undefined && wasDisabledBeforeRemoval(host.hostFacts);
        return writeOperationRecord(
            operation,
            host,
            { ...record, ...(isJoinUnfinished && { isJoinUnfinished }), ...(wasDisabled && { wasDisabled }) },
            deadline,
        );
    },
);

/**
 * Clears the record of a removal that was rolled back. The removal may have overwritten the marker's record of another
 * unfinished operation, such as an upgrade. That earlier record is restored.
 */
export const undoRemovalRecord = stage(
    STAGE,
    COMMAND_SECONDS,
    async ({ heldLock, progress }: Operation, host: HostOperation | undefined, deadline: Deadline) => {
        if (host !== undefined) {
            const previousRecord = ownershipMarkerOf(host.hostFacts)?.operation;
            const recordToRestore = previousRecord?.kind === "remove" ? undefined : previousRecord;
            await writeHostMarker(host, recordToRestore, deadline);
        }
        await heldLock.deleteRecord();
        progress.isBackInService = true;
    },
    // This step is part of a rollback, so it runs even if the Pulumi engine has exited.
    { runsAfterEngineExit: true },
);

/**
 * Records a reconfiguration, which changes the k0s settings of an existing node. The settings may contain secrets, so
 * they are written only to the marker, not to the Lease.
 */
export const recordReconfigure = stage(
    STAGE,
    COMMAND_SECONDS,
    (operation: HostOperation, record: OperationRecord, deadline: Deadline) =>
        writeOperationRecord(operation, operation, record, deadline),
);

/** Writes the record to the Lease, and then to the marker. Only the marker gets the details of a join or of settings. */
async function writeOperationRecord(
    operation: Operation,
    host: HostOperation | undefined,
    record: OperationRecord,
    deadline: Deadline,
): Promise<void> {
    // Throws if the user has pressed Ctrl-C. After this call, the operation completes despite Ctrl-C.
    beginChange(STAGE);
    const {
        settings: _settings,
        labels: _labels,
        isJoinUnfinished: _isJoinUnfinished,
        wasDisabled: _wasDisabled,
        ...leaseRecord
    } = record;
    await operation.heldLock.record(leaseRecord);
    if (host !== undefined) await writeHostMarker(host, record, deadline);
}

/**
 * The Lease may still hold the record of an interrupted operation on this node. Writes that record again on behalf of
 * the current operation, so that the record is cleared when the current operation succeeds.
 */
export async function takeOverRecord({ heldLock, inputs }: InstallContext): Promise<void> {
    const { unfinishedOperation } = heldLock;
    if (unfinishedOperation?.owner === inputs.owner && unfinishedOperation.target === inputs.host)
        await heldLock.record(unfinishedOperation);
}

/**
 * Writes the host's marker with this resource's owner and token, which claims the machine (safety.md 4, 6). An
 * undefined `record` marks this operation, and any interrupted earlier one, as complete.
 */
export async function writeHostMarker(
    operation: InstallContext,
    newRecord: OperationRecord | undefined,
    deadline: Deadline,
): Promise<void> {
    const { progress } = operation;
    const { kind, origin } = currentMarker(operation).operation ?? {};
    // A change of settings does not end an upgrade, which must remain possible to resume or roll back.
    const isPartOfUpgrade = kind === "upgrade" && newRecord?.kind === RECONFIGURE;
    const record = isPartOfUpgrade ? { ...newRecord, kind, ...omitUndefined({ origin }) } : newRecord;
    if (record === undefined) await takeOverRecord(operation);
    // From here on, Ctrl-C does not stop the operation.
    markNodeChanged();
    const wasChanged = progress.hostChanged;
    // Set this first, because the write may succeed even if its response is lost.
    progress.hostChanged = true;
    try {
        await operation.target.writeMarker(buildMarker(operation, record), deadline);
    } catch (error) {
        // The address now leads to a different machine, so nothing was written.
        if (isFailure(error, "other-machine")) progress.hostChanged = wasChanged;
        throw error;
    }
    progress.marker.operation = record;
}

function buildMarker(operation: InstallContext, record: OperationRecord | undefined): HostMarker {
    const { inputs, cluster, hostFacts, progress } = operation;
    // The marker's `baseline` is the node's health before the change. It is kept until the node has passed its health
    // checks after the change.
    const entries = {
        ...findOwnedMarker(operation),
        ...omitUndefined({ baseline: progress.baseline }),
        ...progress.marker,
    };
    const { flags = [], files = {}, environment, applied, lacking, maintenance, baseline } = entries;
    const { deletedFiles = [], hasRestorePoint, hasSavedDropIns, loadedKeys } = entries;
    return {
        version: 1,
        owner: inputs.owner,
        token: operation.token,
        role: operation.kind,
        nodeName: operation.nodeName,
        clusterId: cluster.helperControllerFacts.clusterId,
        machineId: hostFacts.machineId,
        // The stored field "put" lists the items that pulumi-mke has created on the host.
        ...omitUndefined({ operation: record, put: getCreatedItems(operation), environment, applied, maintenance }),
        ...(record?.kind !== "add" && omitUndefined({ baseline })),
        ...omitUndefined({ lacking, hasRestorePoint, hasSavedDropIns, loadedKeys }),
        ...(Object.keys(files).length === 0 ? {} : { files }),
        ...(deletedFiles.length === 0 ? {} : { deletedFiles }),
        ...(flags.length === 0 ? {} : { flags }),
    };
}

/** The host's marker, whoever owns it, with this operation's changes. */
export function currentMarker({ hostFacts, progress }: HostContext): MarkerChanges {
    return { ...ownershipMarkerOf(hostFacts), ...progress.marker };
}

/** The host's marker, unless it belongs to another resource or to an earlier node on this host. */
function findOwnedMarker({ hostFacts, token, inputs, progress }: InstallContext): HostMarker | undefined {
    const marker = ownershipMarkerOf(hostFacts);
    // The retry of a killed create has a new token. It resumes the join, or adopts the node if the join had finished.
    const isRetry =
        marker?.owner === inputs.owner && (joinRecordOf(hostFacts) !== undefined || progress.origin === "adopted");
    return marker?.token === token || isRetry ? marker : undefined;
}

/** The marker's entries for the `files` input, including those that this operation has written. */
export function recordedFiles(operation: InstallContext): NonNullable<HostMarker["files"]> {
    return operation.progress.marker.files ?? findOwnedMarker(operation)?.files ?? {};
}

/**
 * Reads which of the inputs `installFlags` and `environment` the k0s service now has. The next write of the marker
 * stores the result, so that a refresh can detect if someone removes these settings from the host.
 */
export async function captureAppliedSettings(operation: InstallContext, deadline: Deadline): Promise<void> {
    const { kind, inputs, progress } = operation;
    progress.marker.applied = appliedInputsOf(inputs);
    // A postponed repair must still find the manual edit.
    if (operation.keepsRunning === true) return;
    const environment = environmentHash(inputs.environment);
    const hasSettings = inputs.installFlags.length > 0 || environment !== undefined;
    const host = hasSettings ? await reprobe(operation, deadline) : undefined;
    progress.marker.flags = host && managedServiceFlags(host.units[kind]?.args ?? [], inputs.installFlags);
    // An adopted node may not have the program's environment yet.
    progress.marker.environment = host?.environment === environment ? environment : undefined;
}

/** Adoption records no inputs. If the first change is killed, another controller's update needs them for the rollback. */
export function capturePreviousInputs(operation: HostContext, previous: NodeInputs): void {
    if (currentMarker(operation).applied === undefined) operation.progress.marker.applied = appliedInputsOf(previous);
}

export function appliedInputsOf(inputs: NodeInputs): AppliedInputs {
    return { ...joinSettingsOf(inputs), paths: Object.keys(inputs.files) };
}

/** The files, directories and other items that pulumi-mke has created on the host, in this operation or earlier. */
export function getCreatedItems(host: HostContext): CreatedOnHost | undefined {
    return currentMarker(host).put;
}

/**
 * Records items in the marker before they are created, so that a removal finds them even after an interruption. Skips
 * the write if all are already recorded.
 */
export async function recordCreatedItems(
    operation: InstallContext,
    additions: Partial<CreatedOnHost>,
    deadline: Deadline,
): Promise<void> {
    const existing = getCreatedItems(operation) ?? NOTHING_CREATED;
    const createdItems = mergeCreatedItems(existing, additions);
    if (JSON.stringify(createdItems) !== JSON.stringify(existing))
        await updateMarker(operation, { put: createdItems }, deadline);
}

/**
 * Like `recordCreatedItems`, for the `files` input. Replaces all of the marker's file entries with `files`, and drops
 * the paths in `deletedPaths` from the list of created items.
 */
export async function recordManagedFiles(
    operation: InstallContext,
    files: NonNullable<HostMarker["files"]>,
    { deletedPaths = [], ...additions }: Partial<CreatedOnHost> & { readonly deletedPaths?: readonly string[] },
    deadline: Deadline,
): Promise<void> {
    const createdItems = mergeCreatedItems(getCreatedItems(operation) ?? NOTHING_CREATED, additions);
    const put = { ...createdItems, files: createdItems.files.filter((path) => !deletedPaths.includes(path)) };
    await updateMarker(operation, { files, put }, deadline);
}

/** Saves these entries and the node's health before the change (`progress.baseline`). Keeps the operation record. */
export function updateMarker(operation: InstallContext, changes: MarkerChanges, deadline: Deadline): Promise<void> {
    Object.assign(operation.progress.marker, changes);
    return writeHostMarker(operation, currentMarker(operation).operation, deadline);
}

function mergeCreatedItems(existing: CreatedOnHost, additions: Partial<CreatedOnHost>): CreatedOnHost {
    return {
        files: union(existing.files, additions.files),
        directories: union(existing.directories, additions.directories),
        selinux: union(existing.selinux, additions.selinux),
        units: union(existing.units, additions.units),
    };
}

const NOTHING_CREATED: CreatedOnHost = { files: [], directories: [], selinux: [], units: [] };

function union(existing: readonly string[], additions: readonly string[] = []): string[] {
    return [...existing, ...additions.filter((item) => !existing.includes(item))];
}

export function buildOperationRecord(
    operation: Operation,
    kind: OperationRecord["kind"],
    removedMemberId?: bigint,
): OperationRecord {
    return {
        id: operation.id,
        kind,
        owner: operation.inputs.owner,
        target: operation.inputs.host,
        nodeName: operation.nodeName,
        // The etcd members before the operation. Unrelated to the marker's own `baseline`, which describes health.
        baseline: operation.clusterFacts.members.map((member) => memberIdToHex(member.id)),
        ...(removedMemberId === undefined ? {} : { removing: memberIdToHex(removedMemberId) }),
    };
}
