import { type NodeObject, type NodeTaint, isSameTaint } from "../../model/cluster";
import type { Drift } from "../../model/drift";
import { isFlagEnabled } from "../../model/machine/flags";
import type { NodeSettings } from "../../model/host";
import { minorsBehind } from "../../model/versions/k0s-version";
import { TAINTS_ANNOTATION } from "./names";

/** A patch for the Node. An undefined field needs no change. */
export interface TaintsChange {
    readonly taints: readonly NodeTaint[] | undefined;
    /** The new value of `TAINTS_ANNOTATION`; null deletes it. */
    readonly annotation: string | null | undefined;
}

/**
 * Reconciles the Node's taints with the `taints` input, whose new value is `wanted` and whose old value is `previous`.
 * The taints that pulumi-mke sets are "managed". It records their IDs (`key:Effect`) in the Node's `TAINTS_ANNOTATION`.
 *
 * - An unwanted taint is removed only if that annotation or `previous` lists it.
 * - If `shouldSetAll` is true, as after a change of the input, every wanted taint is set.
 * - Otherwise a wanted taint is set only if the Node already has it or pulumi-mke set it before, because adopting an
 *   existing node must not evict pods.
 */
export function planTaintsChange(
    { taints: currentTaints, annotations }: Pick<NodeObject, "taints" | "annotations">,
    {
        wanted,
        previous,
        shouldSetAll,
    }: { readonly wanted: readonly string[]; readonly previous: readonly string[]; readonly shouldSetAll: boolean },
): TaintsChange {
    const recordedIds = parseManagedTaintIds(annotations);
    const isManaged = (taint: NodeTaint): boolean =>
        shouldSetAll || recordedIds.includes(taintId(taint)) || includesTaint(currentTaints, taint);
    const managed = wanted.map(parseTaint).filter(isManaged);
    const managedIds = managed.map(taintId);
    const previouslyManagedIds = [...recordedIds, ...previous.map(parseTaint).map(taintId)];
    const isKept = (taint: NodeTaint): boolean => {
        // A managed taint with an outdated value is dropped here, and added with the wanted value below.
        if (managedIds.includes(taintId(taint))) return includesTaint(managed, taint);
        return !previouslyManagedIds.includes(taintId(taint));
    };
    const kept = currentTaints.filter(isKept);
    const added = managed.filter((taint) => !includesTaint(kept, taint));
    const annotation = managed.length === 0 ? null : managedIds.join(",");
    const areTaintsUnchanged = kept.length === currentTaints.length && added.length === 0;
    const isAnnotationUnchanged = (annotations[TAINTS_ANNOTATION] ?? null) === annotation;
    return {
        taints: areTaintsUnchanged ? undefined : [...kept, ...added],
        annotation: isAnnotationUnchanged ? undefined : annotation,
    };
}

/** Describes each managed taint that was removed from the Node, was given another value, or is not wanted. */
export function taintDrift(
    node: NodeObject | undefined,
    wanted: readonly string[],
    { hasPartialInputs = false } = {},
): Drift[] {
    if (node === undefined) return [];
    const presentIds = wanted
        .map(parseTaint)
        .flatMap((taint) => (includesTaint(node.taints, taint) ? taintId(taint) : []));
    return parseManagedTaintIds(node.annotations)
        .filter((id) => !presentIds.includes(id))
        .filter((id) => !hasPartialInputs || wanted.map(parseTaint).map(taintId).includes(id))
        .map((id) => ({ kind: "taint", subject: id, node: node.name }));
}

/** The IDs of the wanted taints that an adopted Node has never had. */
export function listUnappliedTaints(node: NodeObject | undefined, wanted: readonly string[]): string[] {
    if (node === undefined) return [];
    const missing = wanted.map(parseTaint).filter((taint) => !includesTaint(node.taints, taint));
    return missing.map(taintId).filter((id) => !parseManagedTaintIds(node.annotations).includes(id));
}

/** True if an interrupted update has set a taint that the program does not declare. The next update removes it. */
export function hasObsoleteTaint({ annotations }: NodeObject, wanted: readonly string[]): boolean {
    const wantedIds = wanted.map(parseTaint).map(taintId);
    return parseManagedTaintIds(annotations).some((id) => id !== "" && !wantedIds.includes(id));
}

function parseManagedTaintIds(annotations: NodeObject["annotations"]): string[] {
    return annotations[TAINTS_ANNOTATION]?.split(",") ?? [];
}

/** `key=value:Effect` or `key:Effect`. */
export function parseTaint(text: string): NodeTaint {
    const [, key = "", value, effect = ""] = /^([^=:]+)(?:=([^:]*))?:(.+)$/.exec(text) ?? [];
    return { key, effect, ...(value === undefined || value === "" ? {} : { value }) };
}

export function taintId({ key, effect }: NodeTaint): string {
    return `${key}:${effect}`;
}

/** Ignores `node.kubernetes.io/` taints, which Kubernetes removes, and the steering taint, which any run lifts first. */
export function keepsPodsOff(taint: NodeTaint): boolean {
    const { key, effect } = taint;
    return effect !== "PreferNoSchedule" && !key.startsWith("node.kubernetes.io/") && !isSteeringTaint(taint);
}

export function hasNoTaints({ installFlags }: Pick<NodeSettings, "installFlags">): boolean {
    return isFlagEnabled(installFlags, "--no-taints");
}

export const CONTROL_PLANE_TAINT: NodeTaint = { key: "node-role.kubernetes.io/control-plane", effect: "NoSchedule" };

export function isControlPlaneTaint(taint: NodeTaint): boolean {
    return /^node-role\.kubernetes\.io\/(control-plane|master):NoSchedule$/.test(taintId(taint));
}

/** Adds or removes k0s's own taint, as a registration with these flags would. Before 1.33, k0s uses the `master` key. */
export function planControlPlaneTaint(
    node: Pick<NodeObject, "taints" | "kubeletVersion">,
    settings: Pick<NodeSettings, "installFlags" | "taints">,
): TaintsChange {
    const declared = settings.taints.map(parseTaint);
    const role = minorsBehind(node.kubeletVersion ?? "", "v1.33.0") > 0 ? "master" : "control-plane";
    const added = node.taints.some(isControlPlaneTaint)
        ? []
        : [parseTaint(`node-role.kubernetes.io/${role}:NoSchedule`)];
    const taints = hasNoTaints(settings)
        ? node.taints.filter((taint) => !isControlPlaneTaint(taint) || includesTaint(declared, taint))
        : [...node.taints, ...added];
    return { taints: taints.length === node.taints.length ? undefined : taints, annotation: undefined };
}

function includesTaint(taints: readonly NodeTaint[], taint: NodeTaint): boolean {
    return taints.some((other) => isSameTaint(other, taint));
}

const DEPARTING_TAINT_KEY = "pulumi-mke/departing";
/** Keeps evicted pods off the other Nodes that the same run drains, if the remaining Nodes have room. */
export const DEPARTING_TAINT: NodeTaint = { key: DEPARTING_TAINT_KEY, effect: "PreferNoSchedule" };

export function hasDepartingTaint({ taints }: Pick<NodeObject, "taints">): boolean {
    return taints.some(({ key }) => key === DEPARTING_TAINT.key);
}

const STEERING_TAINT_KEY = "pulumi-mke/putting-back";
/** Keeps a pod that did not start on a successor off the successors, until it is bound to another Node. */
export const STEERING_TAINT: NodeTaint = { key: STEERING_TAINT_KEY, effect: "NoSchedule" };

export function isSteeringTaint({ key }: NodeTaint): boolean {
    return key === STEERING_TAINT.key;
}
