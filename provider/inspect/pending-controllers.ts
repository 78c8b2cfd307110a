/**
 * A program can declare controller c1 and also query c1's cluster, for example with `getKubeconfig`. In the first
 * preview the query fails, because c1 is not a controller yet. This file recognises such expected failures.
 */
import { isFailure, type MkeError, NO_CLUSTER, NO_CONNECTION } from "../basics/errors";
import { listedHostsOf } from "../inputs/controllers";
import { haveCommonAddress } from "../model/addresses";
import { type RawObject, stringify } from "../model/raw-object";

/** The controller resources that the query depends on and that Pulumi has yet to create or replace. */
export interface PendingControllers {
    /** The `host` input of each resource. */
    readonly controllers: readonly string[];
    /** True if the controllers' VMs may not exist yet either. Connection failures are then expected too. */
    readonly mayCreateMachines: boolean;
}

/** True if a pending controller explains why the query failed. `args` holds the arguments of the query. */
export function isPendingControllerError(
    error: MkeError,
    args: RawObject,
    { controllers, mayCreateMachines }: PendingControllers,
): boolean {
    const listedHosts = listedHostsOf(args["cluster"]).map(stringify);
    if (!haveCommonAddress(listedHosts, controllers)) return false;
    // These kinds mean that none of the listed hosts is a controller.
    const isClusterMissing = isFailure(error, NO_CLUSTER, "cluster-gone");
    return isClusterMissing || (mayCreateMachines && isFailure(error, NO_CONNECTION));
}
