import { shareAddress } from "../model/addresses";
import { requireStableCluster, verifyMembership } from "../stages/checks/check-cluster";
import { requireLockHeld, shortenLock } from "../stages/prove-lock";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { ownMember } from "../stages/service/reinstall-service";
import { verifyEtcdCluster, waitForApi } from "../stages/membership/verify-controller";
import { waitForRestartedService, waitForService } from "../stages/service/wait-for-service";
import type { HostOperation } from "../stages/operation";
import { pipeline, step } from "./pipeline";

/** A controller restarts only while the other controllers are healthy. */
export const checkOtherControllers = pipeline((operation: HostOperation) => {
    if (operation.kind === "worker") return [];
    const own = ownMember(operation);
    return step(requireStableCluster, {
        nodeNames: ignoredNodes(operation),
        memberIds: own === undefined ? [] : [own.id],
    });
});

/**
 * The Nodes that the health check ignores: this node and all workers. A broken worker must not block a controller's
 * restart.
 */
function ignoredNodes({ nodeName, clusterFacts: { nodes, members } }: HostOperation): string[] {
    const peers = members.flatMap(({ peerHosts }) => peerHosts);
    const workers = nodes.filter(({ addresses }) => !shareAddress(addresses, peers));
    return [nodeName, ...workers.map(({ name }) => name)];
}

/**
 * Waits for k0s after a restart. For a controller, the wait continues even if Pulumi has exited: with one or two
 * controllers, a failed start leaves no API through which a later run could roll back. For a worker, it also waits for
 * the kubelet, because k0s responds even if the kubelet cannot start.
 */
export const waitForRestarted = pipeline(({ kind }: HostOperation) =>
    kind === "controller" ? waitForRestartedService : [waitForService, waitForKubelet],
);

export const verifyRestarted = pipeline((operation: HostOperation) => {
    if (operation.kind === "worker") return requireLockHeld;
    const own = ownMember(operation);
    return [shortenLock, own && step(verifyEtcdCluster, own.id), waitForApi, step(verifyMembership, {})];
});
