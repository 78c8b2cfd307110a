import { unsupportedStorage } from "../adapters/k0s/storage";
import { RefusedError, unchanged } from "../basics/errors";
import type { HostFacts } from "../model/host";

/**
 * The cluster does not use the etcd that k0s manages, so it has no members to add or remove. The search for a usable
 * controller reports this error instead of silently skipping the controller.
 */
export class UnsupportedStorageError extends RefusedError {}

/**
 * Throws an UnsupportedStorageError unless the cluster uses the etcd that k0s manages. `nodeConfig`: the effective
 * configuration.
 */
export function requireOwnEtcd(address: string, status: HostFacts["status"], nodeConfig: unknown): void {
    const kind = otherStorage(status, nodeConfig);
    if (kind === undefined) return;
    throw new UnsupportedStorageError({
        stage: "looking for the cluster",
        host: address,
        what: `${kind}, which is not supported`,
        advice: [
            "Controllers join and leave as members of the etcd that k0s runs itself (`spec.storage.type: etcd`, without " +
                "`externalCluster`), and k0s cannot change the storage of a cluster.",
            unchanged(false),
        ],
        topic: "storage",
    });
}

function otherStorage(status: HostFacts["status"], nodeConfig: unknown): string | undefined {
    if (status.state === "answers" && status.singleNode)
        return "it runs with `--single`, a cluster that nothing can join";
    return unsupportedStorage(nodeConfig);
}
