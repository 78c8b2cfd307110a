import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "./program-sdk";

/**
 * Transforms an object input. The result is an Output only if the input was an Output or a Promise; see `changeObject`
 * for non-objects.
 */
export function lift<T extends object>(value: pulumi.Input<T>, change: (value: T) => T): pulumi.Input<T> {
    return whenKnown(value, (known) => changeObject(known, change)) as pulumi.Input<T>;
}

/**
 * Calls `change` at once for a plain value, and through `apply` otherwise. Wrapping a plain object in an Output would
 * make all of it unknown in a preview if a single field is unknown.
 */
export function whenKnown<T>(value: pulumi.Input<T>, change: (known: T) => unknown): unknown {
    if (sdk.Output.isInstance(value) || value instanceof Promise) {
        return sdk.output(value).apply((known) => change(known as T));
    }
    return change(value);
}

/**
 * Calls `change` only for an object. Other types are passed on for the provider's `check` to report. A string is marked
 * secret first, because it may be a private key given in place of `{ privateKey }`.
 */
export function changeObject<T>(value: T, change: (value: T) => T): T {
    if (typeof value === "object" && value !== null) return change(value);
    return typeof value === "string" ? (sdk.secret(value) as T) : value;
}
