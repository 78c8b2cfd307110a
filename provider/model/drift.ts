/**
 * A node's `drift` output is stored as English sentences, some of which determine what later runs do. This is the only
 * file that knows those sentences. All other code reads the `kind` of a `Drift`.
 */
import { type Impact, IMPACTS, permits, worstImpact } from "./rollout/impact";

/**
 * The sentences by which the state records each kind of drift. The first is written, and all are recognised. To reword
 * a message, add the new sentence in front. Never edit or remove a sentence: the state may be years old.
 */
const SENTENCES = {
    "update-failed": ["an update of this node did not complete"],
    "update-deferred": ["an update of this node was deferred"],
    "settings-interrupted": ["an earlier change of its k0s settings was interrupted"],
    "settings-rolled-back": ["an earlier change of its k0s settings was rolled back"],
    "change-unverified": ["the node has not passed its health checks since its last change"],
    "upgrade-interrupted": ["an upgrade of k0s did not complete"],
    "maintenance-interrupted": ["the maintenance of this node did not complete"],
    "maintenance-pending": ["maintenance pending"],
    unchecked: ["the host or its cluster could not be checked"],
} as const satisfies Record<string, Wordings>;

/** Starts the sentence of a pending upgrade, which goes on to name the versions. Reword it like `SENTENCES`. */
const PENDING_UPGRADE_PREFIXES: Wordings = ["upgrade pending: "];

/** Starts the output `state` if an update would rebuild the node. Reword it like `SENTENCES`. */
const REBUILD_PREFIXES: Wordings = ["rebuild: "];

/** Starts the stored sentence of drift that `pulumi up` leaves alone. Reword it like `SENTENCES`. */
const REPORTED_PREFIXES: Wordings = ["not repaired by up: "];

type Wordings = readonly [current: string, ...former: string[]];

/** The kinds of drift whose message is always the same. */
export type FixedDriftKind = keyof typeof SENTENCES;

/** `other` is any drift that no later run needs to recognise, such as a stopped service, or a sentence from a later release. */
export type DriftKind = FixedDriftKind | "upgrade-pending" | "other";

/** One way in which a node differs from its desired state. Any drift makes the next `pulumi up` update the node. */
export interface Drift {
    readonly kind: DriftKind;
    /** For display and storage. A stored sentence is kept as it was written. */
    readonly message: string;
    /** What an update was predicted to do to the node when this drift was found. Undefined if that is not known. */
    readonly impact?: Impact;
}

export const FIXED_DRIFT_KINDS = Object.keys(SENTENCES) as readonly FixedDriftKind[];

export function driftOf(kind: FixedDriftKind): Drift {
    return { kind, message: SENTENCES[kind][0] };
}

export function pendingUpgradeDrift(from: string, to: string): Drift {
    return { kind: "upgrade-pending", message: `${PENDING_UPGRADE_PREFIXES[0]}k0s ${from} to ${to}` };
}

export function otherDrift(message: string): Drift {
    return { kind: "other", message };
}

/** Makes Pulumi update a node for the sake of another one, such as a ghost. The node itself needs no repair. */
export function carriedDrift(message: string): Drift {
    return { ...otherDrift(message), impact: "none" };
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

/** All messages in one line, as in the output `state`. */
export function summarizeDrift(drift: readonly Drift[]): string {
    return (needsRebuild(drift) ? REBUILD_PREFIXES[0] : "") + drift.map(({ message }) => message).join("; ");
}

/** Never throws, because stored outputs are not validated. */
export function parseStoredDrift({ drift, state, repairImpact }: Readonly<Record<string, unknown>>): Drift[] {
    const isRebuild = typeof state === "string" && startsWithAny(state, REBUILD_PREFIXES);
    const impact = isRebuild ? "erase" : IMPACTS.find((name) => name === repairImpact && name !== "erase");
    return sentencesIn(drift)
        .filter((message) => !startsWithAny(message, REPORTED_PREFIXES))
        .map((message) => ({ kind: kindOf(message), message, ...(impact && { impact }) }));
}

/** The sentence that shows and stores an entry of `ObservedOutputs.reported`. */
export function reportedSentence(message: string): string {
    return REPORTED_PREFIXES[0] + message;
}

/** The entries of the stored output `drift` that `reportedSentence` wrote, and that `parseStoredDrift` omits. */
export function parseReportedDrift({ drift }: { readonly drift?: unknown }): string[] {
    return sentencesIn(drift).flatMap((sentence) =>
        REPORTED_PREFIXES.filter((prefix) => sentence.startsWith(prefix)).map(({ length }) => sentence.slice(length)),
    );
}

function sentencesIn(drift: unknown): string[] {
    return Array.isArray(drift) ? drift.map(String) : [];
}

function kindOf(message: string): DriftKind {
    if (startsWithAny(message, PENDING_UPGRADE_PREFIXES)) return "upgrade-pending";
    return FIXED_DRIFT_KINDS.find((kind) => SENTENCES[kind].some((sentence) => sentence === message)) ?? "other";
}

function startsWithAny(text: string, prefixes: Wordings): boolean {
    return prefixes.some((prefix) => text.startsWith(prefix));
}
