/**
 * Records an operation's progress in two places: the Lease of the cluster lock, and the host's marker file,
 * `/etc/pulumi-mke/node.json`. The marker also names the resource that owns the host, and lists what pulumi-mke has
 * created there.
 */
import { beginChange, markNodeChanged } from "../basics/cancel-scope";
import type { Deadline } from "../basics/deadline";
import { omitUndefined } from "../basics/omit-undefined";
import { memberIdToHex } from "../model/cluster";
import { managedServiceFlags } from "../decide/host/flag-drift";
import { markerOf } from "../decide/state/identity";
import { OtherMachineError } from "../basics/errors";
import { environmentHash } from "../model/environment";
import type { HostMarker, OperationRecord, CreatedOnHost } from "../model/host";
import type { MaintenanceRecord } from "../model/maintenance";
import { clearRemovalRecords } from "./membership/record-removed";
import type { HostOperation, InstallContext, HostContext, Operation } from "./operation";
import { stage } from "./stage";
import { COMMAND_SECONDS } from "./timing";

const STAGE = "recording the operation";

/** Records the join. For a controller, also drops its addresses from the cluster's list of removed controllers. */
export const recordJoin = stage(STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    await writeOperationRecord(
        operation,
        { host: operation, record: buildOperationRecord(operation, "add") },
        deadline,
    );
    if (operation.kind === "controller") await clearRemovalRecords(operation);
});

/** `host` is undefined if the removal does not change the host. */
export const recordRemoval = stage(
    STAGE,
    COMMAND_SECONDS,
    (operation: Operation, host: HostOperation | undefined, record: OperationRecord, deadline: Deadline) =>
        writeOperationRecord(operation, { host, record }, deadline),
);

/**
 * Clears the record of a removal that was rolled back. If it had replaced the record of another unfinished operation,
 * restores that record.
 */
export const clearRemovalRecord = stage(
    STAGE,
    COMMAND_SECONDS,
    async ({ heldLock, progress }: Operation, host: HostOperation | undefined, deadline: Deadline) => {
        const previousRecord = host && markerOf(host.hostFacts)?.operation;
        if (host !== undefined)
            await writeHostMarker(host, previousRecord?.kind === "remove" ? undefined : previousRecord, deadline);
        await heldLock.deleteRecord();
        progress.isBackInService = true;
    },
    { startsWithoutEngine: true },
);

/** The k0s settings are recorded only on the host, not in the lock's Lease, because they may contain secrets. */
export const recordReinstall = stage(
    STAGE,
    COMMAND_SECONDS,
    (operation: HostOperation, { settings, ...record }: OperationRecord, deadline: Deadline) =>
        writeOperationRecord(
            operation,
            { host: operation, record, markerRecord: { ...record, ...omitUndefined({ settings }) } },
            deadline,
        ),
);

/**
 * Records the operation before its first change, in the lock and then in the host's marker. If the process is killed,
 * the next run can recognise the operation and finish it or roll it back (safety.md 11).
 */
async function writeOperationRecord(
    operation: Operation,
    { host, record, markerRecord = record }: RecordRequest,
    deadline: Deadline,
): Promise<void> {
    beginChange(STAGE);
    await operation.heldLock.record(record);
    if (host !== undefined) await writeHostMarker(host, markerRecord, deadline);
}

interface RecordRequest {
    readonly host: HostOperation | undefined;
    readonly record: OperationRecord;
    /** The record to write to the host's marker, if it differs from the one in the lock's Lease. */
    readonly markerRecord?: OperationRecord;
}

/**
 * Takes over the lock's record of an interrupted operation on this node, so that it is cleared when this operation
 * succeeds.
 */
async function takeOverRecord({ heldLock, inputs }: InstallContext): Promise<void> {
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
    record: OperationRecord | undefined,
    deadline: Deadline,
): Promise<void> {
    const { progress } = operation;
    if (record === undefined) await takeOverRecord(operation);
    markNodeChanged();
    const wasChanged = progress.hostChanged;
    // Set this first, because the write may succeed even if its response is lost.
    progress.hostChanged = true;
    const createdItems = getCreatedItems(operation);
    try {
        await operation.target.writeMarker(buildMarker(operation, record, createdItems), deadline);
    } catch (error) {
        if (error instanceof OtherMachineError) progress.hostChanged = wasChanged;
        throw error;
    }
    progress.lastMarkerWrite = { record, createdItems };
}

function buildMarker(
    operation: InstallContext,
    record: OperationRecord | undefined,
    createdItems: CreatedOnHost | undefined,
): HostMarker {
    const { inputs, cluster, hostFacts } = operation;
    const { flags = [], environment } = appliedSettings(operation);
    const files = recordedFiles(operation);
    const maintenance = operation.progress.maintenance ?? findOwnedMarker(operation)?.maintenance;
    // `baseline`, the node's health before the change, is kept until the change has been verified (`isVerified`).
    const { baseline = findOwnedMarker(operation)?.baseline, isVerified = false } = operation.progress;
    return {
        version: 1,
        owner: inputs.owner,
        token: operation.token,
        role: operation.kind,
        nodeName: operation.nodeName,
        clusterId: cluster.helperFacts.clusterId,
        machineId: hostFacts.machineId,
        // The stored field "put" lists the items that pulumi-mke has created on the host.
        ...omitUndefined({ operation: record, put: createdItems, environment, maintenance }),
        ...(!isVerified && record?.kind !== "add" && omitUndefined({ baseline })),
        ...(Object.keys(files).length === 0 ? {} : { files }),
        ...(flags.length === 0 ? {} : { flags }),
    };
}

function appliedSettings(operation: InstallContext): Pick<HostMarker, "flags" | "environment"> {
    return operation.progress.appliedSettings ?? findOwnedMarker(operation) ?? {};
}

/** The host's marker, unless it belongs to another resource or to an earlier node on this host. */
function findOwnedMarker({ hostFacts, token }: InstallContext): HostMarker | undefined {
    const marker = markerOf(hostFacts);
    return marker?.token === token ? marker : undefined;
}

/** The marker's entries for the `files` input, including those that this operation has written. */
export function recordedFiles(operation: InstallContext): NonNullable<HostMarker["files"]> {
    return operation.progress.files ?? findOwnedMarker(operation)?.files ?? {};
}

/**
 * Reads which managed flags and variables the service now has. The marker stores them, so that a refresh can detect
 * their removal.
 */
export async function recordServiceSettings(
    { target, kind, inputs, progress }: InstallContext,
    deadline: Deadline,
): Promise<void> {
    const { dataDir, k0s, installFlags } = inputs;
    const environment = environmentHash(inputs.environment);
    if (installFlags.length === 0 && environment === undefined) return void (progress.appliedSettings = {});
    const currentFacts = await target.probe({ dataDir, k0sPath: k0s.installPath }, deadline);
    progress.appliedSettings = {
        flags: managedServiceFlags(currentFacts.units[kind]?.args ?? [], installFlags),
        // An adopted node may not have the program's environment yet.
        ...omitUndefined({ environment: currentFacts.environment === environment ? environment : undefined }),
    };
}

/** The files, directories and other items that pulumi-mke has created on the host, in this operation or earlier. */
export function getCreatedItems({ progress, hostFacts }: HostContext): CreatedOnHost | undefined {
    return progress.lastMarkerWrite === undefined ? markerOf(hostFacts)?.put : progress.lastMarkerWrite.createdItems;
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
        await rewriteMarker(operation, createdItems, deadline);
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
    operation.progress.files = files;
    await rewriteMarker(
        operation,
        { ...createdItems, files: createdItems.files.filter((path) => !deletedPaths.includes(path)) },
        deadline,
    );
}

/**
 * Saves the node's health before the change (`progress.baseline`) and `progress.maintenance` in the marker. Keeps the
 * operation record.
 */
export function saveProgressToMarker(operation: InstallContext, deadline: Deadline): Promise<void> {
    return rewriteMarker(operation, getCreatedItems(operation), deadline);
}

export async function writeMaintenanceRecord(
    operation: InstallContext,
    record: MaintenanceRecord,
    deadline: Deadline,
): Promise<void> {
    operation.progress.maintenance = record;
    await saveProgressToMarker(operation, deadline);
}

function mergeCreatedItems(existing: CreatedOnHost, additions: Partial<CreatedOnHost>): CreatedOnHost {
    return {
        files: union(existing.files, additions.files),
        directories: union(existing.directories, additions.directories),
        selinux: union(existing.selinux, additions.selinux),
        units: union(existing.units, additions.units),
    };
}

/** Rewrites the marker with this list of created items, and keeps its operation record. */
async function rewriteMarker(
    operation: InstallContext,
    createdItems: CreatedOnHost | undefined,
    deadline: Deadline,
): Promise<void> {
    const { progress, hostFacts } = operation;
    const record =
        progress.lastMarkerWrite === undefined ? markerOf(hostFacts)?.operation : progress.lastMarkerWrite.record;
    progress.lastMarkerWrite = { record, createdItems };
    await writeHostMarker(operation, record, deadline);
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
        // In an operation record, the baseline is etcd's membership before the operation.
        baseline: operation.clusterFacts.members.map((member) => memberIdToHex(member.id)),
        ...(removedMemberId === undefined ? {} : { removing: memberIdToHex(removedMemberId) }),
    };
}
