import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "./program-sdk";

/**
 * Transforms an object input. The result is an Output only if the input was an Output or a Promise; see
 * `transformIfObject` for non-objects.
 */
export function mapObjectInput<T extends object>(value: pulumi.Input<T>, transform: (value: T) => T): pulumi.Input<T> {
    return mapInput(value, (resolvedValue) => transformIfObject(resolvedValue, transform)) as pulumi.Input<T>;
}

/**
 * Calls `transform` at once for a plain value, and through `apply` otherwise. Wrapping a plain object in an Output
 * would make all of it unknown in a preview if a single field is unknown.
 */
export function mapInput<T>(value: pulumi.Input<T>, transform: (resolvedValue: T) => unknown): unknown {
    if (sdk.Output.isInstance(value) || value instanceof Promise) {
        return sdk.output(value).apply((resolvedValue) => transform(resolvedValue as T));
    }
    return transform(value);
}

/**
 * Calls `transform` only for an object. Other types are passed on for the provider's `check` to report. A string is
 * marked secret first, because it may be a private key given in place of `{ privateKey }`.
 */
export function transformIfObject<T>(value: T, transform: (value: T) => T): T {
    if (typeof value === "object" && value !== null) return transform(value);
    return typeof value === "string" ? (sdk.secret(value) as T) : value;
}
