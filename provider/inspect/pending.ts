import { ConnectionError, type MkeError } from "../basics/errors";
import { ClusterNotFoundError, NoClusterError } from "../cluster/no-helper";
import { shareAddress } from "../model/addresses";
import { type Bag, bagOf, textOf } from "../model/bag";

/**
 * The controllers that are still to be created or replaced when a preview calls a function that queries the cluster.
 */
export interface Pending {
    /** Hosts of controller resources. */
    readonly controllers: readonly string[];
    /** True if the run may also have to create their machines, so that connection failures are expected. */
    readonly hasMachines: boolean;
}

/**
 * Whether a query failed only because this run has not yet created one of the controllers in `args.cluster`. `args`
 * holds the arguments of the query, such as `getKubeconfig`.
 */
export function awaitsController(error: MkeError, args: Bag, { controllers, hasMachines }: Pending): boolean {
    const entries = [bagOf(args["cluster"])["controllers"]].flat();
    const listed = entries.map((entry) => textOf(typeof entry === "string" ? entry : bagOf(entry)["host"]));
    if (!shareAddress(listed, controllers)) return false;
    const areBlank = error instanceof NoClusterError || error instanceof ClusterNotFoundError;
    return areBlank || (hasMachines && error instanceof ConnectionError);
}
