import { openHost } from "../adapters/ssh/pool";
import type { Deadline } from "../basics/deadline";
import { silentLog } from "../basics/log";
import { type ClusterConnection, connectCluster, type HelperRequest } from "./helper";

export type ClusterRequest = Pick<HelperRequest, "candidates"> & Partial<HelperRequest>;

/** Connects while `action` runs. By default, it logs nothing, excludes no host, and accepts any cluster ID and CA. */
export async function withCluster<T>(
    request: ClusterRequest,
    deadline: Deadline,
    action: (cluster: ClusterConnection) => Promise<T>,
): Promise<T> {
    const defaults = { target: undefined, expectedCluster: {}, openHost, log: silentLog };
    const cluster = await connectCluster({ ...defaults, ...request }, deadline);
    return action(cluster).finally(() => cluster.close());
}
