import { hasHeartbeat } from "../../decide/dead-nodes/liveness";
import type { NodeObject } from "../../model/cluster";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import type { Operation } from "../operation";

/** The duration of a kubelet's Lease. A restart of k0s or an outage of the API also costs a few renewals. */
const LEASE_DURATION_MS = 40_000;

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

    /** Returns true if the kubelet has let its Lease expire. */
    async hasKubeletStopped(): Promise<boolean> {
        const { cluster, nodeName } = this.operation;
        const lease = await cluster.kube.lease(NODE_LEASE_NAMESPACE, nodeName);
        const renewedAt = Date.parse(lease?.renewTime ?? "");
        // A Lease without a renewal time is inconclusive.
        this.isStopped = lease === undefined || cluster.kube.now() - renewedAt > LEASE_DURATION_MS;
        return this.isStopped;
    }
}
