import type { Row } from "../basics/diagnostics";
import type { FoundOutputs } from "../model/outputs";
import { messageOf } from "../basics/errors";
import { type GivenInputs, kindOf, type NodeInputs } from "../model/inputs";
import { completeInputs } from "../inputs/check";
import { SCHEMA_VERSION } from "./migrations";
import { type Bag, holds } from "../model/bag";
import { partsOf, urnOf } from "../model/owner";
import type { Lifecycle } from "../model/intent";

export type { FoundOutputs, NodeStatus } from "../model/outputs";

/** A node's outputs: a copy of its inputs, plus its observed state. */
export interface NodeOutputs extends Omit<GivenInputs, "nodeName">, FoundOutputs {
    /** The `nodeName` input. It is renamed because the `nodeName` output is the Node's actual name. */
    readonly requestedNodeName?: string | undefined;
    readonly lifecycle?: Lifecycle | undefined;
    readonly schemaVersion: number;
}

/**
 * The inputs keep their structure, because Pulumi marks an output as secret only if the input at the same path is
 * secret.
 */
export function outputsOf(inputs: GivenInputs, found: FoundOutputs): NodeOutputs {
    const { nodeName: requestedNodeName, ...echoed } = inputs;
    return { ...echoed, ...found, requestedNodeName, schemaVersion: SCHEMA_VERSION };
}

export function withAddedDrift<T extends FoundOutputs>(outs: T, line: string): T {
    const degraded = outs.status === "ready" && ({ status: "degraded", state: line } as const);
    return { ...outs, ...degraded, drift: [...outs.drift, line] };
}

/** Recovers the inputs from stored outputs, with defaults for inputs that an older release lacked. Never throws. */
export function inputsOf(outs: Bag | NodeOutputs): NodeInputs {
    const { requestedNodeName: nodeName, ...rest } = outs as Bag;
    return completeInputs(kindOf(rest["role"]), { ...rest, nodeName });
}

/**
 * Returns a plain JSON copy. Pulumi cannot serialise `undefined`, big integers or class instances, and would fail only
 * after the operation has already done its work.
 */
export function encodeOutputs(outs: object): Record<string, unknown> {
    const isBig = (value: unknown): boolean => typeof value === "bigint";
    const asText = (_key: string, value: unknown): unknown => (isBig(value) ? String(value) : value);
    return JSON.parse(JSON.stringify(outs, holds(outs, isBig) ? asText : undefined)) as Record<string, unknown>;
}

/** The resource's name in the program, from `owner`. */
export function resourceName({ owner, host }: { readonly owner?: unknown; readonly host?: unknown }): string {
    const name = typeof owner === "string" ? partsOf(owner).name : "";
    return name === "" && typeof host === "string" ? host : name;
}

/** Identifies the resource's row in Pulumi's progress display, where the node's messages appear. */
export function diagnosticRowOf(node: {
    readonly owner?: unknown;
    readonly host?: unknown;
    readonly role?: unknown;
}): Row {
    const { owner, role } = node;
    const kind = role === "worker" ? role : "controller";
    return {
        name: resourceName(node),
        urn: typeof owner === "string" && owner !== "" ? urnOf(owner, kind) : undefined,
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
     * can run. `outs` are the outputs that are known so far (`outputsOf`).
     */
    constructor(failed: {
        readonly id: string;
        readonly inputs: object;
        readonly outs: object;
        readonly error: unknown;
    }) {
        super(messageOf(failed.error), { cause: failed.error });
        this.name = "InitFailure";
        this.id = failed.id;
        this.reasons = [this.message === "" ? "the node is not ready" : this.message];
        this.properties = encodeOutputs({ ...failed.outs, __provider: (failed.inputs as Bag)["__provider"] });
    }
}
