/**
 * Predicts the host and the cluster that a new node (the successor) will find once the old node on that host (the
 * predecessor) has been removed and reset.
 */
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/program/intent";
import { withoutNodes } from "../dead-nodes/predecessors";
import { predictHostAfterReset } from "../removal/rebuild";

/**
 * The cluster without the predecessor. Unhealthy members are omitted too, because the removal either waits for them to
 * leave or is refused.
 */
export function clusterAfterRemoval(cluster: ClusterFacts, predecessor: DepartingNode): ClusterFacts {
    const remainingCluster = withoutNodes(cluster, [predecessor]);
    return {
        ...remainingCluster,
        members: remainingCluster.members.filter(({ health, learner }) => health === "healthy" && !learner),
    };
}

export interface Successor {
    /** The host's facts, probed with the successor's `dataDir` and `kubeletRootDir`. */
    readonly host: HostFacts;
    readonly inputs: NodeInputs;
}

/** The node whose host is reset. */
export interface ResetNodeSettings extends Pick<NodeInputs, "dataDir" | "preflight"> {
    readonly kubeletRootDir?: string | undefined;
    /** pulumi-mke installed the k0s binary, so the removal deletes it. */
    readonly installedBinary: boolean;
}

/**
 * True for the files that pulumi-mke put on the host, and for everything in the directories that a reset empties
 * (safety.md 15).
 */
export function isErasedByReset(
    path: string,
    host: HostFacts,
    { dataDir, kubeletRootDir }: Pick<ResetNodeSettings, "dataDir" | "kubeletRootDir">,
): boolean {
    const emptiedDirectories = [dataDir, kubeletRootDir ?? dataDir, "/run/k0s"];
    return (
        host.marker?.put?.files.includes(path) === true ||
        emptiedDirectories.some((directory) => path.startsWith(`${directory}/`))
    );
}

/** Predicts the host after the reset, and disables the disk check if the reset will free enough space. */
export function successorOnResetHost({ host, inputs }: Successor, predecessor: ResetNodeSettings): Successor {
    const resetHost = predictHostAfterReset(host);
    const keepsDataDir = host.data.dir === predecessor.dataDir;
    const keepsKubeletRoot = host.data.kubeletRoot === predecessor.kubeletRootDir;
    // `foreignEntries` and `foreignKubeletEntries` list files that k0s did not create. They remain if the successor
    // uses a different directory from the one that the reset empties.
    const data = {
        ...resetHost.data,
        ...(!keepsDataDir && { foreignEntries: host.data.foreignEntries }),
        ...(!keepsKubeletRoot && { foreignKubeletEntries: host.data.foreignKubeletEntries }),
    };
    // The host had the predecessor's `minDiskMiB` free before that node joined, and the reset frees the space used
    // since. A disabled check (`false`) counts as 0.
    const willFreeEnoughSpace =
        keepsDataDir && Number(inputs.preflight.minDiskMiB) <= Number(predecessor.preflight.minDiskMiB);
    return {
        host: { ...resetHost, data, binary: predecessor.installedBinary ? undefined : host.binary },
        inputs: { ...inputs, preflight: { ...inputs.preflight, ...(willFreeEnoughSpace && { minDiskMiB: false }) } },
    };
}
