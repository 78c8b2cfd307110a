import { adviceToPaste, formatMessage } from "../../basics/message";
import { haveCommonAddress, peerAddressesOf } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import { parseVersion } from "../../model/versions/k0s-version";
import type { ControlPlaneAccess, ControlPlaneRoute } from "../../model/checks/network";

/** By minor version, the first k0s patch release that restarts kube-proxy when its configuration changes. */
const KUBE_PROXY_RESTART_SINCE: Readonly<Record<number, number>> = { 33: 11, 34: 7, 35: 4 };

/**
 * Warns if a controller joins a cluster that has konnectivity but no load balancer. Each API server needs its own agent
 * connection, but agents dial a single address.
 */
export function konnectivityWarning({ konnectivity }: ControlPlaneAccess, cluster: ClusterFacts): string | undefined {
    if (konnectivity === undefined || isLoadBalanced(konnectivity, cluster)) return undefined;
    return formatMessage({
        what: "this cluster will have several controllers, konnectivity and no load balancer",
        evidence: "`kubectl logs`, `kubectl exec` and admission webhooks will fail on all controllers but one.",
        advice: [
            "Enable `spec.network.nodeLocalLoadBalancing`.",
            `Or set \`spec.api.externalAddress\` to a load balancer that also forwards port ${konnectivity.port}.`,
        ],
    });
}

/**
 * Warns that kube-proxy may still use a removed controller. It reads the k0s leader's address once, and no API shows
 * which address it read.
 */
export function kubeProxyWarning({ kubeProxy }: ControlPlaneAccess, cluster: ClusterFacts): string | undefined {
    const { k0sVersion } = cluster.helperController;
    if (kubeProxy === undefined || isLoadBalanced(kubeProxy, cluster) || restartsKubeProxy(k0sVersion))
        return undefined;
    return formatMessage({
        what: `kube-proxy may still use the removed controller and miss Service changes, because k0s ${k0sVersion} does not restart it`,
        advice: adviceToPaste(
            "Once `kubectl -n kube-system get configmap kube-proxy -o yaml` shows a remaining controller as its server, run:",
            "kubectl -n kube-system rollout restart daemonset kube-proxy",
        ),
    });
}

/** Any address that is not a controller's own counts as a load balancer. */
function isLoadBalanced(
    { host, nodeLocal }: ControlPlaneRoute,
    { helperController, members, controlNodes }: ClusterFacts,
): boolean {
    const controllerAddresses = [
        helperController.address,
        ...peerAddressesOf(members),
        ...controlNodes.flatMap(({ addresses }) => addresses),
    ];
    return nodeLocal || !haveCommonAddress([host], controllerAddresses);
}

function restartsKubeProxy(k0sVersion: string): boolean {
    const { minor = 0, patch = 0 } = parseVersion(k0sVersion) ?? {};
    return minor >= 36 || patch >= (KUBE_PROXY_RESTART_SINCE[minor] ?? Infinity);
}
