import { listDisabledComponents } from "../../model/machine/flags";
import type { ControlPlaneAccess } from "../../model/checks/network";
import { type RawObject, objectOrEmpty, objectAt } from "../../model/raw-object";
import { apiServerOf, splitHostPort } from "./api-address";

const KONNECTIVITY_AGENT_PORT = 8132;

interface ControllerConfig {
    /** A controller's k0s.yaml, the only source of `spec.api`. */
    readonly node: unknown;
    /** The ClusterConfig object if dynamic configuration is enabled, otherwise the same k0s.yaml as `node`. */
    readonly clusterWide: unknown;
    readonly args: readonly string[];
}

/**
 * The addresses at which konnectivity-agent and kube-proxy reach the control plane. Follows k0s's konnectivityagent.go
 * and kubeproxy.go. `controllerAddress` is the default of `spec.api.address`.
 */
export function controlPlaneAccessOf(
    { node, clusterWide, args }: ControllerConfig,
    controllerAddress: string,
): ControlPlaneAccess {
    const disabledComponents = listDisabledComponents(args);
    const { kubeProxy } = objectAt(clusterWide, "spec", "network");
    const { agentPort, externalAddress } = objectAt(clusterWide, "spec", "konnectivity");
    const port = typeof agentPort === "number" ? agentPort : KONNECTIVITY_AGENT_PORT;
    const api = {
        host: apiServerOf(node, controllerAddress).host,
        nodeLocal: readNodeLocalBalancer(clusterWide)["enabled"] === true,
    };
    const konnectivity =
        typeof externalAddress === "string" && externalAddress !== ""
            ? { ...splitHostPort(externalAddress, port), nodeLocal: false }
            : { ...api, port };
    return {
        konnectivity: disabledComponents.includes("konnectivity-server") ? undefined : konnectivity,
        kubeProxy:
            disabledComponents.includes("kube-proxy") || objectOrEmpty(kubeProxy)["disabled"] === true
                ? undefined
                : api,
    };
}

export function readNodeLocalBalancer(config: unknown): RawObject {
    return objectOrEmpty(objectAt(config, "spec", "network")["nodeLocalLoadBalancing"]);
}

/** True if node-local load balancing is enabled and uses k0s's own Envoy image. */
export function usesStockEnvoy(config: unknown): boolean {
    const { enabled, type, envoyProxy } = readNodeLocalBalancer(config);
    const { image } = objectAt(envoyProxy, "image");
    const isStock = typeof image !== "string" || image.includes("k0sproject/envoy");
    return enabled === true && type !== "Traefik" && isStock;
}

/** Virtual IPs of control plane load balancing, without their prefix lengths. */
export function virtualAddressesOf(config: unknown): string[] {
    const { enabled, keepalived } = objectOrEmpty(objectAt(config, "spec", "network")["controlPlaneLoadBalancing"]);
    if (enabled !== true) return [];
    return [objectOrEmpty(keepalived)["vrrpInstances"]]
        .flat()
        .flatMap((instance) => objectOrEmpty(instance)["virtualIPs"])
        .filter((address) => typeof address === "string")
        .map((address) => address.replace(/\/\d+$/, ""));
}
