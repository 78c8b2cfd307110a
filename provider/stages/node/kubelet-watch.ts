import { hasHeartbeat, isRecentHeartbeat } from "../../decide/dead-nodes/liveness";
import type { NodeObject } from "../../model/cluster";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import type { Operation } from "../operation";

/** Detects that the kubelet has stopped while its Node is being drained. Used if the host is unreachable over SSH. */
export class KubeletWatch {
    private isStopped = false;

    private constructor(private readonly operation: Operation) {}

    /**
     * Returns undefined if the kubelet already had no heartbeat when the removal was planned, because there is then no
     * stop to detect.
     */
    static createIfAlive(operation: Operation, node: NodeObject): KubeletWatch | undefined {
        return hasHeartbeat(node, operation.clusterFacts) ? new KubeletWatch(operation) : undefined;
    }

    get hasStopped(): boolean {
        return this.isStopped;
    }

    /** Returns true if the kubelet has stopped renewing its Lease. */
    async hasKubeletStopped(): Promise<boolean> {
        const { cluster, nodeName } = this.operation;
        const lease = await cluster.kube.lease(NODE_LEASE_NAMESPACE, nodeName);
        const renewedAt = Date.parse(lease?.renewTime ?? "");
        // A Lease without a renewal time is inconclusive.
        this.isStopped =
            lease === undefined || (!Number.isNaN(renewedAt) && !isRecentHeartbeat(renewedAt, cluster.kube.now()));
        return this.isStopped;
    }
}
