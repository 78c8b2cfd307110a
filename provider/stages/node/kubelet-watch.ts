import { hasHeartbeat, isRecent } from "../../decide/state/alive";
import type { NodeObject } from "../../model/cluster";
import { NODE_LEASES } from "../../cluster/cluster-view";
import type { Operation } from "../operation";

/** Detects that the kubelet has stopped while its Node is being drained. Used if the host is unreachable over SSH. */
export class KubeletWatch {
    private ended = false;

    private constructor(private readonly operation: Operation) {}

    /**
     * Returns undefined if the kubelet already had no heartbeat when the removal was planned, because there is then no
     * stop to detect.
     */
    static of(operation: Operation, node: NodeObject): KubeletWatch | undefined {
        return hasHeartbeat(node, operation.clusterFacts) ? new KubeletWatch(operation) : undefined;
    }

    get hasEnded(): boolean {
        return this.ended;
    }

    /** Returns true if the kubelet has stopped renewing its Lease. */
    async pollKubelet(): Promise<boolean> {
        const { cluster, nodeName } = this.operation;
        const lease = await cluster.kube.lease(NODE_LEASES, nodeName);
        const renewed = Date.parse(lease?.renewTime ?? "");
        // A Lease without a renewal time is inconclusive.
        this.ended = lease === undefined || (!Number.isNaN(renewed) && !isRecent(renewed, cluster.kube.now()));
        return this.ended;
    }
}
