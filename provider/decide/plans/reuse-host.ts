/** What a successor will find once its predecessor has been removed and reset. */
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { withoutNodes } from "./predecessors";
import { afterReset } from "./rebuild";

/** Unhealthy members are left out too: the predecessor's removal waits for them to leave, or is refused because of them. */
export function clusterAfterRemoval(cluster: ClusterFacts, predecessor: DepartingNode): ClusterFacts {
    const rest = withoutNodes(cluster, [predecessor]);
    return { ...rest, members: rest.members.filter(({ health, learner }) => health === "healthy" && !learner) };
}

export interface Successor {
    /** Probed at the successor's directories. */
    readonly host: HostFacts;
    readonly inputs: NodeInputs;
}

/** The node whose host is reset. */
export interface Predecessor extends Pick<NodeInputs, "dataDir" | "preflight"> {
    readonly kubeletRootDir?: string | undefined;
    readonly installedBinary: boolean;
}

/** True for the files that pulumi-mke put on the host, and for everything in the directories that a reset empties (safety.md 15). */
export function isErasedByReset(path: string, host: HostFacts, { dataDir, kubeletRootDir }: Predecessor): boolean {
    const emptied = [dataDir, kubeletRootDir ?? dataDir, "/run/k0s"];
    return host.marker?.put?.files.includes(path) === true || emptied.some((one) => path.startsWith(`${one}/`));
}

/** The host as the reset leaves it, and the inputs without the checks that only the reset can settle. */
export function successorOnResetHost({ host, inputs }: Successor, old: Predecessor): Successor {
    const reset = afterReset(host);
    const keepsDataDir = host.data.dir === old.dataDir;
    const data = {
        ...reset.data,
        ...(!keepsDataDir && { foreign: host.data.foreign }),
        ...(host.data.kubeletRoot !== old.kubeletRootDir && { foreignKubelet: host.data.foreignKubelet }),
    };
    // The reset frees the space that the predecessor took after it had met the same threshold.
    const isFreed = keepsDataDir && Number(inputs.preflight.minDiskMiB) <= Number(old.preflight.minDiskMiB);
    return {
        host: { ...reset, data, binary: old.installedBinary ? undefined : host.binary },
        inputs: { ...inputs, preflight: { ...inputs.preflight, ...(isFreed && { minDiskMiB: false }) } },
    };
}
