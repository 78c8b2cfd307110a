import type { ResourceRow } from "../basics/diagnostics";
import { type Drift, hasDrift, repairImpactOf } from "../model/drift";
import { describeDrift, parseReportedDrift, parseStoredDrift, reportedSentence } from "../model/drift-sentences";
import type { ObservedOutputs } from "../model/outputs";
import { messageOf } from "../basics/errors";
import { withNextStep } from "../basics/next-step";
import { printable } from "../basics/text";
import { type StoredInputs, nodeKindOf, type NodeInputs } from "../model/inputs";
import { completeInputs } from "../inputs/check";
import { migrateOutputs, SCHEMA_VERSION } from "./migrations";
import { type RawObject, containsMatch } from "../model/raw-object";
import { parseOwner, buildNodeUrn } from "../model/program/owner";
import type { Lifecycle } from "../model/program/intent";

export type { ObservedOutputs, NodeStatus } from "../model/outputs";

/** A node's outputs: a copy of its inputs, plus its observed state. */
export interface NodeOutputs extends Omit<StoredInputs, "nodeName">, ObservedOutputs {
    /** The `nodeName` input. It is renamed because the `nodeName` output is the Node's actual name. */
    readonly requestedNodeName?: string | undefined;
    readonly lifecycle?: Lifecycle | undefined;
    readonly workerSettings?: WorkerSettingsRevision | undefined;
    /** The new `host`, if `diff` has found the node's machine there. Never stored. */
    readonly movedTo?: string;
    readonly schemaVersion: number;
}

/** When the controllers last changed a setting that workers load, in milliseconds since 1970. See worker-settings.ts. */
export interface WorkerSettingsRevision {
    readonly any: number;
    /** Counts only the settings that cut a worker off until it has restarted. */
    readonly urgent: number;
}

/**
 * Merges the inputs and the observed state. The inputs keep their property paths, because Pulumi marks an output as
 * secret only if the input at the same path is secret.
 */
export function buildNodeOutputs(inputs: StoredInputs, observedState: ObservedOutputs): NodeOutputs {
    const { nodeName: requestedNodeName, ...copiedInputs } = inputs;
    return { ...copiedInputs, ...observedState, requestedNodeName, schemaVersion: SCHEMA_VERSION };
}

/** Adds an entry to `drift`. A ready node becomes degraded, with that entry as its one-line summary (`state`). */
export function withAddedDrift<T extends ObservedOutputs>(outs: T, drift: Drift): T {
    const degraded = outs.status === "ready" && ({ status: "degraded", state: describeDrift(drift) } as const);
    return { ...outs, ...degraded, drift: [...outs.drift, drift] };
}

/** Like `withAddedDrift`, but skips an entry whose kind the node already has. */
export function withDriftOnce<T extends ObservedOutputs>(outs: T, drift: Drift): T {
    return hasDrift(outs.drift, drift.kind) ? outs : withAddedDrift(outs, drift);
}

/** Recovers the inputs from stored outputs, with defaults for inputs that an older release lacked. Never throws. */
export function inputsFromOutputs(outs: RawObject | NodeOutputs): NodeInputs {
    const { requestedNodeName: nodeName, ...rest } = outs as RawObject;
    return completeInputs(nodeKindOf(rest["role"]), { ...rest, nodeName });
}

/**
 * Converts stored outputs to the form that all other code uses: the current schema, with typed `drift`. The other
 * fields are not validated. `encodeOutputs` is the inverse.
 */
export function readNodeOutputs(stored: RawObject): NodeOutputs {
    const outs = migrateOutputs(stored);
    const [drift, reported] = [parseStoredDrift(outs), parseReportedDrift(outs)];
    if (reported.length === 0) return { ...outs, drift } as unknown as NodeOutputs;
    const ready = drift.length === 0 && outs["status"] === "degraded" && { status: "ready", state: "ready" };
    return { ...outs, ...ready, drift, reported } as unknown as NodeOutputs;
}

/**
 * Returns the outputs as they are stored: a plain JSON copy, with `drift` as sentences. Pulumi cannot serialise
 * `undefined`, big integers or class instances, and would fail only after the operation has already done its work.
 */
export function encodeOutputs(outputs: object): Record<string, unknown> {
    const { reported = [], ...others }: Partial<ObservedOutputs> = outputs;
    const sentences = reported.map((entry) => reportedSentence(printable(describeDrift(entry))));
    const degraded = sentences.length > 0 &&
        others.status === "ready" && { status: "degraded", state: sentences.join("; ") };
    const outs = {
        ...others,
        ...degraded,
        drift: others.drift?.map(describeDrift).concat(sentences),
        repairImpact: repairImpactOf(others.drift ?? []),
    };
    const isBigInt = (value: unknown): boolean => typeof value === "bigint";
    const bigIntReplacer = (_key: string, value: unknown): unknown => (isBigInt(value) ? String(value) : value);
    return JSON.parse(JSON.stringify(outs, containsMatch(outs, isBigInt) ? bigIntReplacer : undefined)) as Record<
        string,
        unknown
    >;
}

/** The resource's name in the program, parsed from its URN-like `owner` ID. Falls back to the host. */
export function resourceName({ owner, host }: { readonly owner?: unknown; readonly host?: unknown }): string {
    const name = typeof owner === "string" ? parseOwner(owner).name : "";
    return name === "" && typeof host === "string" ? host : name;
}

/** Identifies the resource's row in Pulumi's progress display, where the node's messages appear. */
export function diagnosticRowOf(node: {
    readonly owner?: unknown;
    readonly host?: unknown;
    readonly role?: unknown;
}): ResourceRow {
    const { owner, role } = node;
    return {
        name: resourceName(node),
        urn: typeof owner === "string" && owner !== "" ? buildNodeUrn(owner, nodeKindOf(role)) : undefined,
    };
}

/** Thrown by a `create` or `update` that has partly succeeded, so that Pulumi keeps the resource in the state. */
export class InitFailure extends Error {
    readonly id: string;
    readonly properties: Record<string, unknown>;
    /** The messages that the user sees. The engine ignores `message` if the error has an `id`. */
    readonly reasons: readonly string[];

    /**
     * `inputs` are the raw inputs from Pulumi. Their `__provider` must be kept, or no later operation on the resource
     * can run. `outs` are the outputs that are known so far (`buildNodeOutputs`).
     */
    constructor(failure: {
        readonly id: string;
        readonly inputs: object;
        readonly outs: object;
        readonly error: unknown;
    }) {
        super(messageOf(withNextStep(failure.error)), { cause: failure.error });
        this.name = "InitFailure";
        this.id = failure.id;
        this.reasons = [this.message === "" ? "the node is not ready" : this.message];
        this.properties = encodeOutputs({ ...failure.outs, __provider: (failure.inputs as RawObject)["__provider"] });
    }
}
