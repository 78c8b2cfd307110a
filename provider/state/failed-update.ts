import { isDeepStrictEqual } from "node:util";
import { MkeError } from "../basics/errors";
import { NODE_FIELDS } from "../inputs/schema";
import { type Bag, bagOf, isBag, isMissing } from "../model/bag";
import type { StoredInputs } from "../model/inputs";
import { InitFailure, type NodeOutputs, withAddedDrift } from "./outputs";

export const FAILED_UPDATE = "an update of this node did not complete";

const DRIFT_ADVICE = "The failure stays in `drift` until an update succeeds.";

/** In Pulumi's wire format, a secret is an object with this signature property and a `value` property. */
export const SECRET_SIGNATURE = { "4dabf18193072939515e22adb298388d": "1b47061264138c4ac30d75fd1eb44270" } as const;

export interface FailedUpdate {
    readonly id: string;
    readonly newInputs: StoredInputs;
    /**
     * The outputs of the last successful operation. They keep the old inputs, so the next update retries the same
     * change.
     */
    readonly outs: NodeOutputs;
    /** The entry to add to the `drift` output. Any entry there makes the next `pulumi up` update the node. */
    readonly drift: string;
}

/**
 * Adds partial state to the error, so that Pulumi stores the failure in the `drift` output. After a plain error Pulumi
 * keeps the old state, and reverting the program would then hide a half-changed node.
 */
export function withDriftInPartialState(error: unknown, { id, newInputs, outs, drift }: FailedUpdate): unknown {
    if (!(error instanceof MkeError) || outs.drift.includes(drift)) return error;
    const failure = new InitFailure({
        id,
        inputs: newInputs,
        outs: markOldInputsSecret({ ...withAddedDrift(outs, drift) }, { ...newInputs }),
        error,
    });
    return Object.assign(error.withAddedAdvice(DRIFT_ADVICE), {
        id,
        properties: failure.properties,
        reasons: failure.reasons,
    });
}

/**
 * Marks as secret every old input value in `outs` that differs from the new input. Pulumi encrypts an output only if
 * the new input at the same path is secret, and the provider cannot tell whether the old value was a secret.
 */
export function markOldInputsSecret(outs: Bag, newInputs: Bag): Bag {
    const isInput = (name: string): boolean => name in NODE_FIELDS.controller && !["nodeName", "owner"].includes(name);
    return Object.fromEntries(
        Object.entries(outs).map(([name, value]) => [
            name,
            isInput(name) ? markSecretIfChanged(value, newInputs[name]) : value,
        ]),
    );
}

/** Marks scalars only: the engine (observed in 3.274) drops the mark of a secret map in a provider's outputs. */
function markSecretIfChanged(old: unknown, current: unknown): unknown {
    if (isMissing(old) || isDeepStrictEqual(old, current)) return old;
    if (Array.isArray(old)) return old.map((item: unknown) => markSecretIfChanged(item, undefined));
    if (!isBag(old)) return { ...SECRET_SIGNATURE, value: old };
    return Object.fromEntries(
        Object.entries(old).map(([key, item]) => [key, markSecretIfChanged(item, bagOf(current)[key])]),
    );
}
