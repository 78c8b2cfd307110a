/**
 * Predicts the host and the cluster that a new node (the successor) will find once the old node on that host (the
 * predecessor) has been removed and reset.
 */
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { withoutNodes } from "./predecessors";
import { afterReset } from "./rebuild";

/**
 * The cluster without the predecessor. Unhealthy members are omitted too, because the removal either waits for them to
 * leave or is refused.
 */
export function clusterAfterRemoval(cluster: ClusterFacts, predecessor: DepartingNode): ClusterFacts {
    const rest = withoutNodes(cluster, [predecessor]);
    return { ...rest, members: rest.members.filter(({ health, learner }) => health === "healthy" && !learner) };
}

export interface Successor {
    /** The host's facts, probed with the successor's `dataDir` and `kubeletRootDir`. */
    readonly host: HostFacts;
    readonly inputs: NodeInputs;
}

/** The node whose host is reset. */
export interface Predecessor extends Pick<NodeInputs, "dataDir" | "preflight"> {
    readonly kubeletRootDir?: string | undefined;
    readonly installedBinary: boolean;
}

/**
 * True for the files that pulumi-mke put on the host, and for everything in the directories that a reset empties
 * (safety.md 15).
 */
export function isErasedByReset(path: string, host: HostFacts, { dataDir, kubeletRootDir }: Predecessor): boolean {
    const emptied = [dataDir, kubeletRootDir ?? dataDir, "/run/k0s"];
    return host.marker?.put?.files.includes(path) === true || emptied.some((one) => path.startsWith(`${one}/`));
}

/** Predicts the host after the reset, and disables the disk check if the reset will free enough space. */
export function successorOnResetHost({ host, inputs }: Successor, old: Predecessor): Successor {
    const reset = afterReset(host);
    const keepsDataDir = host.data.dir === old.dataDir;
    const data = {
        ...reset.data,
        ...(!keepsDataDir && { foreign: host.data.foreign }),
        ...(host.data.kubeletRoot !== old.kubeletRootDir && { foreignKubelet: host.data.foreignKubelet }),
    };
    // The host met at least this threshold before the predecessor joined, and the reset frees the space used since.
    const isFreed = keepsDataDir && Number(inputs.preflight.minDiskMiB) <= Number(old.preflight.minDiskMiB);
    return {
        host: { ...reset, data, binary: old.installedBinary ? undefined : host.binary },
        inputs: { ...inputs, preflight: { ...inputs.preflight, ...(isFreed && { minDiskMiB: false }) } },
    };
}
