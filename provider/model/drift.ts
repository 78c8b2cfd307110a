/**
 * Drift as data. Decisions read an entry's `kind`, its `subject` and the other values of that kind, never its sentence.
 * drift-sentences.ts renders entries for users and for the state, and parses the stored ones.
 */
import { isDeepStrictEqual } from "node:util";
import { type Impact, permits, worstImpact } from "./rollout/impact";

/** The kinds without a subject. Each is about an operation on the whole node. */
export const FIXED_DRIFT_KINDS = [
    "update-failed",
    "update-deferred",
    "settings-interrupted",
    "settings-rolled-back",
    "change-unverified",
    "upgrade-interrupted",
    "maintenance-interrupted",
    "maintenance-pending",
    "unchecked",
] as const;

export type FixedDriftKind = (typeof FIXED_DRIFT_KINDS)[number];

/** `subject` names what has drifted, such as a field, a path or an etcd member. All values are strings, as in the state. */
type Finding<Kind extends string, Value extends string = never> = { readonly kind: Kind } & Readonly<
    Record<"subject" | Value, string>
>;

/** A declared value that differs. `field` is in k0s.yaml, and `cluster-field` in the ClusterConfig object. */
export type ValueFinding = Finding<"field" | "cluster-field" | "flag" | "variable" | "file"> & {
    /** Why no update restores the value. */
    readonly obstacle?: string;
};

type InputFinding =
    | ValueFinding
    | { readonly kind: "environment" }
    | Finding<"unapplied-input" | "settings-to-load" | "settings-unloaded">
    | Finding<"taint" | "annotation" | "label-missing" | "label-undeclared", "node">
    | Finding<"label", "node" | "actual" | "desired">
    | Finding<"never-had" | "version-unapplied", "advice">
    | Finding<"stale-api-server", "reason">;

/** The faults that the probe itself finds. Their subject is a path. */
export const START_FAULTS = [
    "unit-missing",
    "unit-masked",
    "unit-invalid",
    "binary-missing",
    "binary-mode",
    "config-missing",
    "config-invalid",
    "file-missing",
] as const;

export type StartFaultKind = (typeof START_FAULTS)[number];

/** Something that would make the next start of k0s fail, or change the node. */
type StartFinding =
    | Finding<StartFaultKind | "disabled" | "binary-broken" | "edited-field" | "drop-in-invalid">
    | Finding<"other-version", "actual" | "desired">
    | Finding<"other-flags", "flags">
    | Finding<"token-missing", "version">
    | Finding<"reference-missing", "setting">
    | Finding<"renamed", "node">;

/** `hosts` lists the member's peer hosts, separated by ", ". */
type MemberValue = "hosts" | "id";
type GhostValue = MemberValue | "healthy" | "voters" | "tolerated";

type ClusterFinding =
    | Finding<"ghost", GhostValue | "command">
    | Finding<"foreign-ghost", GhostValue | "stack">
    | Finding<"ghost-removal", MemberValue>
    | Finding<"upgrade-abandoned", "newest">
    | Finding<"api-unreachable" | "unchecked-join" | "undeleted">
    | Finding<"api-unready", "checks">
    | Finding<"certificate", "date">
    | { readonly kind: "etcd-full" | "etcd-nearly-full" }
    | Finding<"unstored-join", "role" | "host" | "resource">;

/**
 * One way in which a node differs from its desired state.
 *
 * The kind `other` is opaque text, such as an SSH error or a sentence from a later release. Use it only for drift that
 * no later run needs to recognise, and that depends neither on the inputs nor on what a run has announced.
 */
export type Drift = (
    | { readonly kind: FixedDriftKind }
    | (Finding<"upgrade-pending"> & { readonly from?: string })
    | InputFinding
    | StartFinding
    | ClusterFinding
    | { readonly kind: "other"; readonly text: string }
) & {
    /** The sentence that the state has for this entry. It is written back as it is. */
    readonly stored?: string;
    /** What an update was predicted to do to the node when this drift was found. Undefined if that is not known. */
    readonly impact?: Impact;
};

export type DriftKind = Drift["kind"];

export function driftOf(kind: FixedDriftKind): Drift {
    return { kind };
}

export function otherDrift(text: string): Drift {
    return { kind: "other", text };
}

/** Makes Pulumi update a node for the sake of another one, such as a ghost. The node itself needs no repair. */
export function carriedDrift(drift: Drift): Drift {
    return { ...drift, impact: "none" };
}

/** The subject and the other values of the entry's kind. */
export function valuesOf(drift: Drift): Readonly<Record<string, string>> {
    const { kind: _kind, stored: _stored, impact: _impact, ...values } = drift;
    return values;
}

/** True if `drift` has the same finding, however an earlier run worded it, and whatever impact that run predicted. */
export function includesDrift(drift: readonly Drift[], entry: Drift): boolean {
    return drift.some((other) => other.kind === entry.kind && isDeepStrictEqual(valuesOf(other), valuesOf(entry)));
}

export function uniqueDrift(drift: readonly Drift[]): Drift[] {
    return drift.filter((entry, index) => !includesDrift(drift.slice(0, index), entry));
}

/** True for an operation that is pending, unfinished or unchecked, as opposed to a difference that a probe has found. */
export function isOperationDrift({ kind }: Drift): boolean {
    return kind === "upgrade-pending" || FIXED_DRIFT_KINDS.some((fixed) => fixed === kind);
}

const CLUSTER_DRIFT_KINDS: readonly DriftKind[] = [
    "ghost",
    "foreign-ghost",
    "cluster-field",
    "upgrade-abandoned",
    "version-unapplied",
    "etcd-full",
    "etcd-nearly-full",
];

/** True for drift that every controller has. */
export function isClusterDrift({ kind }: Drift): boolean {
    return CLUSTER_DRIFT_KINDS.includes(kind);
}

export function hasDrift(drift: readonly Drift[], ...kinds: readonly DriftKind[]): boolean {
    return drift.some(({ kind }) => kinds.includes(kind));
}

export function needsRebuild(drift: readonly Drift[]): boolean {
    return drift.some((entry) => entry.impact === "erase");
}

/** The drift that an update repairs. The inputs show the effect of the rest. */
export function selectRepairs(drift: readonly Drift[]): Drift[] {
    return drift.filter(({ kind }) => kind !== "upgrade-pending" && kind !== "maintenance-pending");
}

/** The stored output `repairImpact`. Undefined if there is no repair, or if its impact is not known. */
export function repairImpactOf(drift: readonly Drift[]): Impact | undefined {
    const repairs = selectRepairs(drift);
    const worst = worstImpact(repairs.flatMap(({ impact }) => impact ?? []));
    const isKnown = repairs.length > 0 && repairs.every(({ impact }) => impact !== undefined);
    return isKnown || permits(worst, "restart") ? worst : undefined;
}
