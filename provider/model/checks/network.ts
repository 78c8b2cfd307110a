/** How a component that runs on every node connects to the control plane. */
export interface ControlPlaneRoute {
    readonly host: string;
    /** It connects through node-local load balancing, and so to every controller, instead of to `host`. */
    readonly nodeLocal: boolean;
}

/** Values of `spec.network.nodeLocalLoadBalancing.type`. */
export type NodeLocalBalancerType = "EnvoyProxy" | "Traefik";

/** How konnectivity and kube-proxy reach the control plane. A field is undefined if its component is disabled. */
export interface ControlPlaneAccess {
    readonly konnectivity: (ControlPlaneRoute & { readonly port: number }) | undefined;
    readonly kubeProxy: ControlPlaneRoute | undefined;
}
