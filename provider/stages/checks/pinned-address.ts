import { optional } from "../../basics/optional";
import type { ClusterConnection } from "../../cluster/controller";
import { daemonSetsWithAddress, pinnedAddressWarning, settingsWithAddress } from "../../decide/state/pinned-address";
import type { Operation } from "../operation";

/**
 * Returns a warning if the k0s configuration or a system DaemonSet hard-codes the address of a controller that is about
 * to be removed.
 */
export async function findPinnedAddress(
    { config, kube }: Pick<ClusterConnection, "config" | "kube">,
    host: string,
    peerAddress: string,
): Promise<string | undefined> {
    const addresses = [host, peerAddress];
    const [dynamic, daemonSets = []] = await Promise.all([
        optional(kube.dynamicConfig()),
        optional(kube.system.daemonSets()),
    ]);
    return pinnedAddressWarning(host, [
        ...settingsWithAddress(addresses, dynamic ?? config),
        ...daemonSetsWithAddress(addresses, daemonSets),
    ]);
}

/** Only warns, because the controller may be dead, or its replacement may take over the address. */
export async function warnOfPinnedAddress({ cluster, inputs, peerAddress, log }: Operation): Promise<void> {
    const warning = await findPinnedAddress(cluster, inputs.host, peerAddress);
    if (warning !== undefined) log.warn(warning);
}
