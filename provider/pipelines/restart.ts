import { haveCommonAddress } from "../model/addresses";
import { requireStableCluster, verifyMembership } from "../stages/checks/check-cluster";
import { requireLockHeld, shortenLockLease } from "../stages/hold-lock";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { findNodeMember } from "../stages/service/reinstall-service";
import { verifyEtcdCluster, waitForApi } from "../stages/membership/verify-controller";
import { waitForRestartedService, waitForService } from "../stages/service/wait-for-service";
import type { HostOperation } from "../stages/operation";
import { pipeline, step } from "./pipeline";

/** A controller restarts only while the other controllers are healthy. */
export const checkOtherControllers = pipeline((operation: HostOperation) => {
    if (operation.kind === "worker") return [];
    const member = findNodeMember(operation);
    return step(requireStableCluster, {
        nodeNames: ignoredNodes(operation),
        memberIds: member === undefined ? [] : [member.id],
    });
});

/**
 * The Nodes that the health check ignores: this node and all workers. A broken worker must not block a controller's
 * restart.
 */
function ignoredNodes({ nodeName, clusterFacts: { nodes, members } }: HostOperation): string[] {
    const memberAddresses = members.flatMap(({ peerHosts }) => peerHosts);
    const workers = nodes.filter(({ addresses }) => !haveCommonAddress(addresses, memberAddresses));
    return [nodeName, ...workers.map(({ name }) => name)];
}

/**
 * Waits for k0s after a restart. For a controller, the wait continues even if Pulumi has exited: with one or two
 * controllers, a failed start leaves no API through which a later run could roll back. For a worker, it also waits for
 * the kubelet, because k0s responds even if the kubelet cannot start.
 */
export const waitForK0sAfterRestart = pipeline(({ kind }: HostOperation) =>
    kind === "controller" ? waitForRestartedService : [waitForService, waitForKubelet],
);

export const verifyAfterRestart = pipeline((operation: HostOperation) => {
    if (operation.kind === "worker") return requireLockHeld;
    const member = findNodeMember(operation);
    return [shortenLockLease, member && step(verifyEtcdCluster, member.id), waitForApi, step(verifyMembership, {})];
});
