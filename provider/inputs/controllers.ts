import { isDeepStrictEqual } from "node:util";
import { type Bag, isBag } from "../model/bag";
import type { GivenInputs, NodeInputs } from "../model/inputs";

/**
 * Normalises `cluster.controllers` to a list of `{ host, connection }`, the only form that the rest of the provider
 * uses. In the program and the state, an entry may also be a bare address, or omit `connection` to use
 * `cluster.connection`.
 */
export function withLogins(given: GivenInputs): NodeInputs;
export function withLogins(given: Bag): Bag;
export function withLogins(given: GivenInputs | Bag): NodeInputs | Bag {
    const { cluster } = given;
    if (!isBag(cluster)) return given;
    const { connection: shared, controllers, ...rest } = cluster;
    if (!Array.isArray(controllers)) return given;
    const complete = controllers.map((one: unknown) => {
        if (isBag(one)) return { ...one, connection: one["connection"] ?? shared };
        return { host: one, connection: shared };
    });
    return { ...given, cluster: { ...rest, controllers: complete } };
}

/**
 * Drops each controller's `connection` that equals `cluster.connection`, and drops the latter if no controller uses it.
 * This keeps the state small: every copy of a private key is stored twice, as an input and as an output.
 */
export function withoutRepeatedLogins(cluster: unknown): unknown {
    if (!isBag(cluster) || !Array.isArray(cluster["controllers"])) return cluster;
    const { connection: shared, ...rest } = cluster;
    const controllers = cluster["controllers"].map((one: unknown) => {
        if (!isBag(one) || !isDeepStrictEqual(one["connection"], shared)) return one;
        const { connection: _, ...others } = one;
        return others;
    });
    const isUsed = controllers.some((one) => !isBag(one) || one["connection"] === undefined);
    return { ...rest, controllers, ...(isUsed && { connection: shared }) };
}
