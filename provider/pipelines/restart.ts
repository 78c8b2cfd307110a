/**
 * The checks before and after a restart of k0s on an existing node. Each `pipeline` callback returns the steps to run
 * in order. `step(fn, argument)` binds an argument to a step.
 */
import { isWorker } from "../decide/health/other-nodes";
import { requireStableCluster, verifyMembership } from "../stages/checks/check-cluster";
import { waitForProcesses } from "../stages/health/processes";
import { requireLockHeld, shortenLockLease } from "../stages/hold-lock";
import { runBeforeStop, runLeaveBalancer } from "../stages/hooks";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode, waitForResumedNode } from "../stages/node/wait-for-node";
import { findNodeMember } from "../stages/service/reconfigure-service";
import { verifyEtcdCluster, waitForApi } from "../stages/membership/verify-controller";
import { waitForRestartedService, waitForService } from "../stages/service/wait-for-service";
import type { HostOperation } from "../stages/operation";
import { pipeline, step, concurrently } from "./pipeline";

/** A controller restarts only while the other controllers are healthy. */
export const checkOtherControllers = pipeline((operation: HostOperation) => {
    if (operation.kind === "worker") return [];
    const member = findNodeMember(operation);
    // The argument lists the Nodes and etcd members that are allowed to be unhealthy.
    return step(requireStableCluster, {
        purpose: "update",
        nodeNames: ignoredNodes(operation),
        memberIds: member === undefined ? [] : [member.id],
    });
});

/**
 * The Nodes that the health check ignores: this node and all workers. A broken worker must not block a controller's
 * restart.
 */
function ignoredNodes({ nodeName, clusterFacts }: HostOperation): string[] {
    const workers = clusterFacts.nodes.filter((node) => isWorker(node, clusterFacts));
    return [nodeName, ...workers.map(({ name }) => name)];
}

/** A restart that is meant to end an outage does not wait for the load balancer to drain the controller. */
export const runStopHooks = pipeline((_: HostOperation, cluster: { readonly isOutage: boolean } | undefined) => [
    cluster?.isOutage !== true && runLeaveBalancer,
    runBeforeStop,
]);

/**
 * Waits for k0s after a restart.
 *
 * For a controller, the wait continues even if Pulumi has exited, so that this run can still roll back a failed start.
 * A later run might be unable to: with one or two controllers, a failed start takes the Kubernetes API down.
 *
 * For a worker, the wait includes the kubelet, because k0s responds even if the kubelet cannot start.
 */
export const waitForK0sAfterRestart = pipeline(({ kind }: HostOperation) =>
    kind === "controller" ? waitForRestartedService : [waitForService, waitForKubelet],
);

/** For a worker, verifies that the operation still holds its lock. For a controller, verifies etcd and the API. */
export const verifyAfterRestart = pipeline((operation: HostOperation) => {
    if (operation.kind === "worker") return requireLockHeld;
    const member = findNodeMember(operation);
    // The lock is a Kubernetes Lease, which was extended to outlast an API outage during the restart.
    // `shortenLockLease` restores the normal duration. `{}` means that no etcd member should have joined or left.
    return [shortenLockLease, member && step(verifyEtcdCluster, member.id), waitForApi, step(verifyMembership, {})];
});

/** The last check after any start of k0s. A failing process is reported first, because it may be what the Node waits for. */
export const waitForNodeAndProcesses = concurrently<HostOperation>(waitForProcesses, waitForNode);

/** Like `waitForNodeAndProcesses`, if `requirePodTraffic` follows. */
export const waitForJoiningController = concurrently<HostOperation>(waitForProcesses, waitForResumedNode);
