import type { Deadline } from "../../basics/deadline";
import { inRetryScope } from "../../basics/retry-scope";
import type { ClusterConnection } from "../../cluster/helper";
import { type ClusterRequest, withCluster } from "../../cluster/with-cluster";
import { loadHostKeys } from "./host-keys";
import { retryScopeOf } from "./retry-scope";
import { type ManagedNode, readOnlyRequestOf } from "./session";

/** Connects to a node's cluster outside the reconcile loop, and repeats calls after transient errors as the loop does. */
export async function withClusterOf<T>(
    node: ManagedNode,
    deadline: Deadline,
    action: (cluster: ClusterConnection) => Promise<T>,
    overrides: Partial<ClusterRequest> = {},
): Promise<T> {
    await loadHostKeys(node.run, node.inputs.owner);
    const request = { ...readOnlyRequestOf(node), ...overrides };
    return inRetryScope(retryScopeOf(node), () => withCluster(request, deadline, action));
}
