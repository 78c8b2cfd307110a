import { describeUnsupportedStorage } from "../adapters/k0s/storage";
import { nothingChangedNote, RefusedError } from "../basics/errors";
import type { HostFacts } from "../model/host";

/**
 * Refuses a cluster that does not use the etcd that k0s manages, because it has no members to add or remove. The search
 * for a usable controller reports this error instead of skipping the controller.
 * `nodeConfig`: the effective configuration.
 */
export function requireK0sManagedEtcd(address: string, status: HostFacts["status"], nodeConfig: unknown): void {
    const problem = findStorageProblem(status, nodeConfig);
    if (problem === undefined) return;
    throw new RefusedError({
        source: "storage",
        stage: "looking for the cluster",
        host: address,
        what: `${problem}, which is not supported`,
        advice: [
            "Controllers join and leave as members of the etcd that k0s runs itself (`spec.storage.type: etcd`, without " +
                "`externalCluster`), and k0s cannot change the storage of a cluster.",
            nothingChangedNote(false),
        ],
        topic: "storage",
    });
}

function findStorageProblem(status: HostFacts["status"], nodeConfig: unknown): string | undefined {
    if (status.state === "responding" && status.singleNode)
        return "it runs with `--single`, a cluster that nothing can join";
    return describeUnsupportedStorage(nodeConfig);
}
