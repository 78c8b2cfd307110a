import { isDeepStrictEqual } from "node:util";
import { type RawObject, isObject, asArray, objectOrEmpty } from "../model/raw-object";
import type { StoredInputs, NodeInputs } from "../model/inputs";

/**
 * Normalises `cluster.controllers` to a list of `{ host, connection }`, the only form that the rest of the provider
 * uses. In the program and the state, an entry may also be a bare address, or omit `connection` to use
 * `cluster.connection`.
 */
export function expandControllers(inputs: StoredInputs): NodeInputs;
export function expandControllers(inputs: RawObject): RawObject;
export function expandControllers(inputs: StoredInputs | RawObject): NodeInputs | RawObject {
    const { cluster } = inputs;
    if (!isObject(cluster)) return inputs;
    const { connection: sharedConnection, controllers, ...rest } = cluster;
    if (!Array.isArray(controllers)) return inputs;
    const expandedControllers = controllers.map((controller: unknown) => {
        if (isObject(controller)) return { ...controller, connection: controller["connection"] ?? sharedConnection };
        return { host: controller, connection: sharedConnection };
    });
    return { ...inputs, cluster: { ...rest, controllers: expandedControllers } };
}

/**
 * Drops each controller's `connection` that equals `cluster.connection`, and drops the latter if no controller uses it.
 * This keeps the state small: every copy of a private key is stored twice, as an input and as an output.
 */
export function dedupeConnections(cluster: unknown): unknown {
    if (!isObject(cluster) || !Array.isArray(cluster["controllers"])) return cluster;
    const { connection: sharedConnection, ...rest } = cluster;
    const controllers = cluster["controllers"].map((controller: unknown) => {
        if (!isObject(controller) || !isDeepStrictEqual(controller["connection"], sharedConnection)) return controller;
        const { connection: _, ...otherFields } = controller;
        return otherFields;
    });
    const isSharedConnectionUsed = controllers.some(
        (controller) => !isObject(controller) || controller["connection"] === undefined,
    );
    return { ...rest, controllers, ...(isSharedConnectionUsed && { connection: sharedConnection }) };
}

/** The address of each entry of `cluster.controllers`, which may be unknown or invalid. */
export function listedHostsOf(cluster: unknown): unknown[] {
    return asArray(objectOrEmpty(cluster)["controllers"]).map((entry) => (isObject(entry) ? entry["host"] : entry));
}
