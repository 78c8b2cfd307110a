/** Reads and writes `ORIGINS_ANNOTATION`. Only the holder of the control plane's lock writes it. */
import { isDeepStrictEqual } from "node:util";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import type { PlannedStack } from "../../decide/manifests/plan-handover";
import { type EntryOrigin, without } from "../../decide/manifests/stack-facts";
import { manifestsAmong, ORIGINS_ANNOTATION } from "../../model/machine/manifest-files";
import { parseJsonObject } from "../../model/raw-object";
import type { HostOperation, MemberHost, Operation } from "../operation";
import { currentMarker } from "../record-operation";
import { listPreviouslyDeclared } from "./read-manifests";

type Origins = Readonly<Record<string, EntryOrigin>>;

/** A record may outlast its entry, and says nothing about a later entry. So it counts only while a host has the entry. */
export async function readOrigins(operation: Operation, hosts: readonly MemberHost[]): Promise<Origins> {
    const names = hosts.flatMap(listPreviouslyDeclared);
    if (names.length === 0) return {};
    return Object.fromEntries(Object.entries(await readAnnotation(operation)).filter(([name]) => names.includes(name)));
}

/** Must precede any write, after which a file of an administrator looks like one of pulumi-mke. */
export async function recordOrigins(operation: HostOperation, stacks: readonly PlannedStack[]): Promise<void> {
    const planned = stacks.flatMap(({ plan }) => Object.entries(plan.origins));
    await addOrigins(operation, { ...listBootstrapOrigins(operation), ...Object.fromEntries(planned) });
}

export function recordAsAdopted(operation: Operation, names: readonly string[]): Promise<void> {
    return addOrigins(operation, Object.fromEntries(names.map((name) => [name, "adopted"])));
}

async function addOrigins(operation: Operation, origins: Origins): Promise<void> {
    if (Object.keys(origins).length > 0) await updateAnnotation(operation, (recorded) => ({ ...recorded, ...origins }));
}

/** A bootstrap writes its manifests before there is a cluster for the record, or any object. */
function listBootstrapOrigins(operation: HostOperation): Origins {
    const record = ownershipMarkerOf(operation.hostFacts)?.operation;
    if (record?.kind !== "add" || record.baseline.length > 0) return {};
    const written = manifestsAmong(currentMarker(operation).files ?? {}, operation.inputs.dataDir);
    return Object.fromEntries(Object.keys(written).map((name) => [name, "created"]));
}

/** The last controller that drops an entry deletes its record. */
export async function forgetDroppedEntries(
    operation: HostOperation,
    stacks: readonly PlannedStack[],
    otherHosts: readonly MemberHost[],
): Promise<void> {
    const remaining = otherHosts.flatMap(listPreviouslyDeclared);
    const ended = stacks
        .flatMap(({ plan }) => Object.entries(plan.fates))
        .filter(([name, fate]) => fate !== "declared" && !remaining.includes(name))
        .map(([name]) => name);
    if (ended.length > 0) await updateAnnotation(operation, (recorded) => without(recorded, ended));
}

async function readAnnotation({ cluster }: Operation): Promise<Origins> {
    const text = (await cluster.kube.clusterAnnotations())[ORIGINS_ANNOTATION] ?? "{}";
    const entries = Object.entries(parseJsonObject(text));
    return Object.fromEntries(entries.map(([name, value]) => [name, value === "created" ? "created" : "adopted"]));
}

async function updateAnnotation(operation: Operation, edit: (recorded: Origins) => Origins): Promise<void> {
    const before = await readAnnotation(operation);
    const after = edit(before);
    if (isDeepStrictEqual(before, after)) return;
    const text = Object.keys(after).length === 0 ? null : JSON.stringify(after);
    await operation.cluster.kube.annotateCluster({ [ORIGINS_ANNOTATION]: text });
}
