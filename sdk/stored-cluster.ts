/** Finds the cluster that a function's `cluster` argument refers to in the stack's state. */
import type * as pulumi from "@pulumi/pulumi";
import { findStoredCluster, type StoredCluster } from "../provider/decide/inventory/stored-cluster";
import { listStoredNodes } from "../provider/decide/inventory/stored-nodes";
import { asNonEmptyString, objectOrEmpty } from "../provider/model/raw-object";
import { type DeclaredNode, declaredControllers, findReferredControllers } from "./declared-nodes";
import { sdk } from "./program-sdk";
import { internalsOf, isMocked } from "./sdk-internals";
import { readStoredState } from "./stored-state";

/** Returning this value from `apply` makes the output unknown, whatever its type. */
export const UNKNOWN = sdk.unknown as never;

export async function locateCluster(cluster: unknown): Promise<StoredCluster<DeclaredNode>> {
    const idInput = sdk.Output.isInstance(cluster) || cluster instanceof Promise ? cluster : objectOrEmpty(cluster);
    const [id, resources] = await Promise.all([
        internalsOf((sdk.output(idInput) as pulumi.Output<{ id: unknown }>).id).promise(),
        readStoredState(),
    ]);
    const referred = await findReferredControllers(cluster);
    const stored = listStoredNodes({ resources, pendingCreates: [] }).nodes;
    return findStoredCluster(asNonEmptyString(id), { referred, declared: declaredControllers(), stored });
}

/** The IDs of the stored clusters of which the program declares a controller. */
export async function listDeclaredClusterIds(): Promise<(string | undefined)[]> {
    const { nodes: stored } = listStoredNodes({ resources: await readStoredState(), pendingCreates: [] });
    const declared = declaredControllers();
    return declared.map((one) => findStoredCluster(undefined, { referred: [one], declared, stored }).id);
}

/**
 * The cluster's ID, for a Kubernetes provider's `clusterIdentifier`. It has no dependencies, because Pulumi deletes the
 * provider's objects ahead of any dependency that it deletes first. `observed` is used if the state has no answer.
 */
export function stableClusterId<T extends string | undefined>(
    cluster: unknown,
    observed: pulumi.Output<T>,
): pulumi.Output<T> {
    if (isMocked()) return observed;
    const find = async (): Promise<unknown> => {
        const { id, formerId } = await locateCluster(cluster);
        if (id !== undefined) return id;
        if (await internalsOf(observed).isKnown) return internalsOf(observed).promise();
        // In an update, a dependency has failed. Pulumi must see that, so that it skips the provider.
        return sdk.runtime.isDryRun() ? (formerId ?? UNKNOWN) : observed;
    };
    return sdk.output(find()) as pulumi.Output<T>;
}
