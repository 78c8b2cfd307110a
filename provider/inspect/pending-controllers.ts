import { ConnectionError, type MkeError } from "../basics/errors";
import { ClusterNotFoundError, NoClusterError } from "../cluster/no-helper";
import { haveCommonAddress } from "../model/addresses";
import { type Bag, bagOf, stringify } from "../model/bag";

/**
 * The controllers that are still to be created or replaced when a preview calls a function that queries the cluster.
 */
export interface PendingControllers {
    /** Hosts of controller resources. */
    readonly controllers: readonly string[];
    /** True if the run may also have to create their machines, so that connection failures are expected. */
    readonly mayCreateMachines: boolean;
}

/**
 * Whether a query failed only because this run has not yet created one of the controllers in `args.cluster`. `args`
 * holds the arguments of the query, such as `getKubeconfig`.
 */
export function isPendingControllerError(
    error: MkeError,
    args: Bag,
    { controllers, mayCreateMachines }: PendingControllers,
): boolean {
    const entries = [bagOf(args["cluster"])["controllers"]].flat();
    const listedHosts = entries.map((entry) => stringify(typeof entry === "string" ? entry : bagOf(entry)["host"]));
    if (!haveCommonAddress(listedHosts, controllers)) return false;
    const isClusterMissing = error instanceof NoClusterError || error instanceof ClusterNotFoundError;
    return isClusterMissing || (mayCreateMachines && error instanceof ConnectionError);
}
