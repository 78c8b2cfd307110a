/**
 * Records a failed update in the Pulumi state. After an ordinary error, Pulumi keeps the old state. If the user then
 * reverted the program, Pulumi would see no diff, although the node is half changed. So the provider attaches "partial
 * state" to the error: outputs that Pulumi stores despite the failure.
 */
import { isDeepStrictEqual } from "node:util";
import { isFailure } from "../basics/errors";
import { NODE_FIELDS } from "../inputs/schema";
import { driftOf, type FixedDriftKind, hasDrift } from "../model/drift";
import { type RawObject, objectOrEmpty, isObject, isMissing } from "../model/raw-object";
import type { StoredInputs } from "../model/inputs";
import { InitFailure, type NodeOutputs, withAddedDrift } from "./outputs";

const DRIFT_NOTE = { effect: "The failure stays in `drift` until an update succeeds." };

/** In Pulumi's wire format, a secret is an object with this signature property and a `value` property. */
export const SECRET_SIGNATURE = { "4dabf18193072939515e22adb298388d": "1b47061264138c4ac30d75fd1eb44270" } as const;

export interface FailedUpdate {
    readonly id: string;
    readonly newInputs: StoredInputs;
    /**
     * The outputs of the last successful operation. A node's outputs include a copy of its inputs, which `diff`
     * compares with the program. Storing the old copy again makes the next update retry the same change.
     */
    readonly outs: NodeOutputs;
    /** The entry to add to the `drift` output. Any entry there makes the next `pulumi up` update the node. */
    readonly drift: FixedDriftKind;
}

/**
 * Returns the error with partial state: the old outputs, plus the new `drift` entry. Returns the error unchanged if it
 * is not one of this provider's own errors (`MkeError`), or if the state already has the entry.
 */
export function withDriftInPartialState(error: unknown, { id, newInputs, outs, drift }: FailedUpdate): unknown {
    if (!isFailure(error) || hasDrift(outs.drift, drift)) return error;
    // Pulumi reads partial state from an error's `id`, `properties` and `reasons`. `InitFailure` builds those fields.
    const failure = new InitFailure({
        id,
        inputs: newInputs,
        outs: markOldInputsSecret({ ...withAddedDrift(outs, driftOf(drift)) }, { ...newInputs }),
        error,
    });
    return Object.assign(error.withAddedAdvice(DRIFT_NOTE), {
        id,
        properties: failure.properties,
        reasons: failure.reasons,
    });
}

/**
 * Marks as secret every old input value in `outs` that differs from the new input.
 *
 * Pulumi encrypts an output only if the new input at the same path is secret. So if the program has dropped a secret
 * password, the old password would be stored in plain text. The provider cannot tell which old values were secret, and
 * therefore marks all that have changed.
 */
export function markOldInputsSecret(outs: RawObject, newInputs: RawObject): RawObject {
    // Two outputs have an input's name but do not copy a user's value: `nodeName` is the Node's actual name, and
    // `owner` is a generated ID of the resource.
    const isCopiedInput = (name: string): boolean =>
        name in NODE_FIELDS.controller && !["nodeName", "owner"].includes(name);
    return Object.fromEntries(
        Object.entries(outs).map(([name, value]) => [
            name,
            isCopiedInput(name) ? markSecretIfChanged(value, newInputs[name]) : value,
        ]),
    );
}

/** Marks scalars only: the engine (observed in 3.274) drops the mark of a secret map in a provider's outputs. */
function markSecretIfChanged(old: unknown, current: unknown): unknown {
    if (isMissing(old) || isDeepStrictEqual(old, current)) return old;
    // Comparing with undefined marks every item of a changed array.
    if (Array.isArray(old)) return old.map((item: unknown) => markSecretIfChanged(item, undefined));
    if (!isObject(old)) return { ...SECRET_SIGNATURE, value: old };
    return Object.fromEntries(
        Object.entries(old).map(([key, item]) => [key, markSecretIfChanged(item, objectOrEmpty(current)[key])]),
    );
}
