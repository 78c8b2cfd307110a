/**
 * Records an operation's progress in two places: the Lease of the cluster lock, and the host's marker file,
 * `/etc/pulumi-mke/node.json`. The marker also names the resource that owns the host, and lists what pulumi-mke has
 * created there.
 */
import { beginChange, noteChange } from "../basics/cancel-scope";
import type { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import { memberIdToHex } from "../model/cluster";
import { givenFlags } from "../decide/host/flag-drift";
import { markerOf } from "../decide/state/identity";
import { OtherMachineError } from "../basics/errors";
import { environmentHash } from "../model/environment";
import type { HostMarker, OperationRecord, CreatedOnHost } from "../model/host";
import type { MaintenanceRecord } from "../model/maintenance";
import { forgetRemoved } from "./membership/record-removed";
import type { HostOperation, Installation, Machine, Operation } from "./operation";
import { stage } from "./stage";
import { COMMAND_SECONDS } from "./timing";

const RECORDING = "recording the operation";

/** Records the join. For a controller, also drops its addresses from the cluster's list of removed controllers. */
export const recordJoin = stage(RECORDING, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    await write(operation, { host: operation, record: recordOf(operation, "add") }, deadline);
    if (operation.kind === "controller") await forgetRemoved(operation);
});

/** `host` is undefined if the removal does not change the host. */
export const recordRemoval = stage(
    RECORDING,
    COMMAND_SECONDS,
    (operation: Operation, host: HostOperation | undefined, record: OperationRecord, deadline: Deadline) =>
        write(operation, { host, record }, deadline),
);

/**
 * Clears the record of a removal that was rolled back. If it had replaced the record of another unfinished operation,
 * restores that record.
 */
export const withdrawRemoval = stage(
    RECORDING,
    COMMAND_SECONDS,
    async ({ held, progress }: Operation, host: HostOperation | undefined, deadline: Deadline) => {
        const earlier = host && markerOf(host.hostFacts)?.operation;
        if (host !== undefined) await markHost(host, earlier?.kind === "remove" ? undefined : earlier, deadline);
        await held.withdraw();
        progress.isBackInService = true;
    },
    { startsWithoutEngine: true },
);

/** The k0s settings are recorded only on the host, not in the lock's Lease, because they may contain secrets. */
export const recordReinstall = stage(
    RECORDING,
    COMMAND_SECONDS,
    (operation: HostOperation, { settings, ...record }: OperationRecord, deadline: Deadline) =>
        write(operation, { host: operation, record, onHost: { ...record, ...defined({ settings }) } }, deadline),
);

/**
 * Records the operation before its first change, in the lock and then in the host's marker. If the process is killed,
 * the next run can recognise the operation and finish it or roll it back (safety.md 11).
 */
async function write(
    operation: Operation,
    { host, record, onHost = record }: Recording,
    deadline: Deadline,
): Promise<void> {
    beginChange(RECORDING);
    await operation.held.record(record);
    if (host !== undefined) await markHost(host, onHost, deadline);
}

interface Recording {
    readonly host: HostOperation | undefined;
    readonly record: OperationRecord;
    /** The record to write to the host's marker, if it differs from the one in the lock's Lease. */
    readonly onHost?: OperationRecord;
}

/**
 * Takes over the lock's record of an interrupted operation on this node, so that it is cleared when this operation
 * succeeds.
 */
async function takeOverRecord({ held, inputs }: Installation): Promise<void> {
    const { found } = held;
    if (found?.owner === inputs.owner && found.target === inputs.host) await held.record(found);
}

/**
 * Writes the host's marker with this resource's owner and token, which claims the machine (safety.md 4, 6). An
 * undefined `record` marks this operation, and any interrupted earlier one, as complete.
 */
export async function markHost(
    operation: Installation,
    record: OperationRecord | undefined,
    deadline: Deadline,
): Promise<void> {
    const { progress } = operation;
    if (record === undefined) await takeOverRecord(operation);
    noteChange();
    const wasChanged = progress.hostChanged;
    // Set this first, because the write may succeed even if its response is lost.
    progress.hostChanged = true;
    const put = createdOn(operation);
    try {
        await operation.target.writeMarker(markerFor(operation, record, put), deadline);
    } catch (error) {
        if (error instanceof OtherMachineError) progress.hostChanged = wasChanged;
        throw error;
    }
    progress.marked = { record, put };
}

function markerFor(
    operation: Installation,
    record: OperationRecord | undefined,
    put: CreatedOnHost | undefined,
): HostMarker {
    const { inputs, cluster, hostFacts } = operation;
    const { flags = [], environment } = appliedSettings(operation);
    const files = recordedFiles(operation);
    const maintenance = operation.progress.maintenance ?? ownMarker(operation)?.maintenance;
    // `baseline`, the node's health before the change, is kept until the change has been verified (`isProven`).
    const { baseline = ownMarker(operation)?.baseline, isProven = false } = operation.progress;
    return {
        version: 1,
        owner: inputs.owner,
        token: operation.token,
        role: operation.kind,
        nodeName: operation.nodeName,
        clusterId: cluster.helperFacts.clusterId,
        machineId: hostFacts.machineId,
        // The stored field "put" lists the items that pulumi-mke has created on the host.
        ...defined({ operation: record, put, environment, maintenance }),
        ...(!isProven && record?.kind !== "add" && defined({ baseline })),
        ...(Object.keys(files).length === 0 ? {} : { files }),
        ...(flags.length === 0 ? {} : { flags }),
    };
}

function appliedSettings(operation: Installation): Pick<HostMarker, "flags" | "environment"> {
    return operation.progress.given ?? ownMarker(operation) ?? {};
}

/** The host's marker, unless it belongs to another resource or to an earlier node on this host. */
function ownMarker({ hostFacts, token }: Installation): HostMarker | undefined {
    const marker = markerOf(hostFacts);
    return marker?.token === token ? marker : undefined;
}

/** The marker's entries for the `files` input, including those that this operation has written. */
export function recordedFiles(operation: Installation): NonNullable<HostMarker["files"]> {
    return operation.progress.files ?? ownMarker(operation)?.files ?? {};
}

/**
 * Reads which managed flags and variables the service now has. The marker stores them, so that a refresh can detect
 * their removal.
 */
export async function recordServiceSettings(
    { target, kind, inputs, progress }: Installation,
    deadline: Deadline,
): Promise<void> {
    const { dataDir, k0s, installFlags } = inputs;
    const environment = environmentHash(inputs.environment);
    if (installFlags.length === 0 && environment === undefined) return void (progress.given = {});
    const found = await target.probe({ dataDir, k0sPath: k0s.installPath }, deadline);
    progress.given = {
        flags: givenFlags(found.units[kind]?.args ?? [], installFlags),
        // An adopted node may not have the program's environment yet.
        ...defined({ environment: found.environment === environment ? environment : undefined }),
    };
}

/** The files, directories and other items that pulumi-mke has created on the host, in this operation or earlier. */
export function createdOn({ progress, hostFacts }: Machine): CreatedOnHost | undefined {
    return progress.marked === undefined ? markerOf(hostFacts)?.put : progress.marked.put;
}

/**
 * Records items in the marker before they are created, so that a removal finds them even after an interruption. Skips
 * the write if all are already recorded.
 */
export async function recordCreatedItems(
    operation: Installation,
    more: Partial<CreatedOnHost>,
    deadline: Deadline,
): Promise<void> {
    const before = createdOn(operation) ?? NOTHING_CREATED;
    const put = mergeCreatedItems(before, more);
    if (JSON.stringify(put) !== JSON.stringify(before)) await rewriteMarker(operation, put, deadline);
}

/**
 * Like `recordCreatedItems`, for the `files` input. Replaces all of the marker's file entries with `files`, and drops
 * the paths in `gone` from the list of created items.
 */
export async function recordManagedFiles(
    operation: Installation,
    files: NonNullable<HostMarker["files"]>,
    { gone = [], ...more }: Partial<CreatedOnHost> & { readonly gone?: readonly string[] },
    deadline: Deadline,
): Promise<void> {
    const put = mergeCreatedItems(createdOn(operation) ?? NOTHING_CREATED, more);
    operation.progress.files = files;
    await rewriteMarker(operation, { ...put, files: put.files.filter((path) => !gone.includes(path)) }, deadline);
}

/**
 * Saves the node's health before the change (`progress.baseline`) and `progress.maintenance` in the marker. Keeps the
 * operation record.
 */
export function noteProgress(operation: Installation, deadline: Deadline): Promise<void> {
    return rewriteMarker(operation, createdOn(operation), deadline);
}

export async function writeMaintenanceRecord(
    operation: Installation,
    record: MaintenanceRecord,
    deadline: Deadline,
): Promise<void> {
    operation.progress.maintenance = record;
    await noteProgress(operation, deadline);
}

function mergeCreatedItems(before: CreatedOnHost, more: Partial<CreatedOnHost>): CreatedOnHost {
    return {
        files: union(before.files, more.files),
        directories: union(before.directories, more.directories),
        selinux: union(before.selinux, more.selinux),
        units: union(before.units, more.units),
    };
}

/** Rewrites the marker with these managed items, and keeps its operation record. */
async function rewriteMarker(
    operation: Installation,
    put: CreatedOnHost | undefined,
    deadline: Deadline,
): Promise<void> {
    const { progress, hostFacts } = operation;
    const record = progress.marked === undefined ? markerOf(hostFacts)?.operation : progress.marked.record;
    progress.marked = { record, put };
    await markHost(operation, record, deadline);
}

const NOTHING_CREATED: CreatedOnHost = { files: [], directories: [], selinux: [], units: [] };

function union(before: readonly string[], more: readonly string[] = []): string[] {
    return [...before, ...more.filter((item) => !before.includes(item))];
}

export function recordOf(operation: Operation, kind: OperationRecord["kind"], removing?: bigint): OperationRecord {
    return {
        id: operation.id,
        kind,
        owner: operation.inputs.owner,
        target: operation.inputs.host,
        nodeName: operation.nodeName,
        // In an operation record, the baseline is etcd's membership before the operation.
        baseline: operation.clusterFacts.members.map((member) => memberIdToHex(member.id)),
        ...(removing === undefined ? {} : { removing: memberIdToHex(removing) }),
    };
}
