import { bestEffort } from "../../basics/best-effort";
import { reasonOf } from "../../basics/errors";
import type { ClusterConnection } from "../../cluster/controller";
import {
    daemonSetsWithAddress,
    pinnedAddressWarning,
    settingsWithAddress,
} from "../../decide/api-access/pinned-address";
import type { Operation } from "../operation";

/**
 * Returns a warning if the k0s configuration or a system DaemonSet hard-codes the address of a controller that is about
 * to be removed.
 */
export async function findPinnedAddressWarning(
    { config, kube }: Pick<ClusterConnection, "config" | "kube">,
    host: string,
    peerAddress: string,
): Promise<string | undefined> {
    const addresses = [host, peerAddress];
    let unchecked: string | undefined;
    const onFailure = (error: unknown): void => {
        unchecked = `could not check whether the cluster's settings hard-code ${host}: ${reasonOf(error)}`;
    };
    const [dynamicConfig, daemonSets = []] = await Promise.all([
        bestEffort(kube.dynamicConfig(), onFailure),
        bestEffort(kube.system.daemonSets(), onFailure),
    ]);
    const warning = pinnedAddressWarning(host, [
        ...settingsWithAddress(addresses, dynamicConfig ?? config),
        ...daemonSetsWithAddress(addresses, daemonSets),
    ]);
    return warning ?? unchecked;
}

/** Only warns, because the controller may be dead, or its replacement may take over the address. */
export async function warnOfPinnedAddress({ cluster, inputs, peerAddress, log }: Operation): Promise<void> {
    const warning = await findPinnedAddressWarning(cluster, inputs.host, peerAddress);
    if (warning !== undefined) log.warn(warning);
}
