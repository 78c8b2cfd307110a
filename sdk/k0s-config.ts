/**
 * Types for the common fields of k0s's `ClusterConfig` (`k0s.k0sproject.io/v1beta1`, k0s 1.37). The `k0sConfig` input
 * also passes other fields on unchanged. Omitted fields have k0s's defaults.
 */
import type { Input, OutputInstance } from "@pulumi/pulumi";

/** A k0s `ClusterConfig`, as printed by `k0s config create`. */
export interface K0sConfig {
    /** Must be `k0s.k0sproject.io/v1beta1` if set. */
    apiVersion?: Input<string>;
    /** Must be `ClusterConfig` if set. */
    kind?: Input<string>;
    metadata?: Input<{ name?: Input<string>; namespace?: Input<string> }>;
    spec?: Input<K0sConfigSpec>;
}

/** A `K0sConfig` in which `null` removes a field from k0s.yaml, and `{ name, $patch: "delete" }` a worker profile. */
export interface K0sConfigPatch extends Omit<K0sConfig, "spec"> {
    spec?: Input<NullableFields<Omit<K0sConfigSpec, "workerProfiles">> & WorkerProfilesPatch>;
}

type NullableFields<T> = { [Field in keyof T]: T[Field] | Input<NullableValue<T[Field]> | null> };

/** Drops the asynchronous forms of an `Input`, which `NullableFields` adds again. A list has no `null` entries. */
type NullableValue<T> = T extends Promise<unknown> | OutputInstance<unknown> | undefined
    ? never
    : T extends readonly unknown[]
      ? T
      : NullableFields<T>;

interface WorkerProfilesPatch {
    workerProfiles?: Input<
        readonly Input<{ name: Input<string> } & ({ values: Input<object> } | { $patch: "delete" })>[] | null
    >;
}

export interface K0sConfigSpec {
    api?: Input<K0sApiSpec>;
    controllerManager?: Input<K0sProgramSpec>;
    scheduler?: Input<K0sProgramSpec>;
    storage?: Input<K0sStorageSpec>;
    network?: Input<K0sNetworkSpec>;
    workerProfiles?: Input<readonly Input<{ name: Input<string>; values: Input<object> }>[]>;
    featureGates?: Input<readonly Input<K0sFeatureGate>[]>;
    extensions?: Input<object>;
    images?: Input<object>;
    installConfig?: Input<{ users?: Input<object> }>;
    konnectivity?: Input<{ adminPort?: Input<number>; agentPort?: Input<number> }>;
    telemetry?: Input<{ enabled?: Input<boolean> }>;
}

/** Command-line arguments of a component that k0s runs. */
export interface K0sProgramSpec {
    /** Extra flags, keyed by name without leading dashes. */
    extraArgs?: Input<Readonly<Record<string, Input<string>>>>;
    /** Arguments appended verbatim after all others. */
    rawArgs?: Input<readonly Input<string>[]>;
}

export interface K0sApiSpec extends K0sProgramSpec {
    /**
     * API address of a controller. Set automatically for each host; use the node's `privateAddress` input to choose
     * it.
     */
    address?: Input<string>;
    onlyBindToAddress?: Input<boolean>;
    /** Address or DNS name of a load balancer in front of all controllers. */
    externalAddress?: Input<string>;
    /** Port of the Kubernetes API. */
    port?: Input<number>;
    /** Port of the k0s API, which controllers use to join. */
    k0sApiPort?: Input<number>;
    /** Additional DNS names and IP addresses in the API server's certificate. */
    sans?: Input<readonly Input<string>[]>;
}

export interface K0sStorageSpec {
    type?: Input<"etcd">;
    etcd?: Input<{ peerAddress?: Input<string>; extraArgs?: K0sProgramSpec["extraArgs"] }>;
}

export interface K0sNetworkSpec {
    provider?: Input<"kuberouter" | "calico" | "custom">;
    podCIDR?: Input<string>;
    serviceCIDR?: Input<string>;
    clusterDomain?: Input<string>;
    primaryAddressFamily?: Input<"IPv4" | "IPv6">;
    dualStack?: Input<object>;
    kubeProxy?: Input<object>;
    kuberouter?: Input<object>;
    calico?: Input<object>;
    coreDNS?: Input<object>;
    nodeLocalLoadBalancing?: Input<object>;
    controlPlaneLoadBalancing?: Input<object>;
}

export interface K0sFeatureGate {
    name: Input<string>;
    enabled?: Input<boolean>;
    /** Components that the feature gate applies to, e.g. `kubelet`. */
    components?: Input<readonly Input<string>[]>;
}
