/**
 * The component for Pulumi programs in languages other than JavaScript and TypeScript. `build/plugin-schema.mjs`
 * derives the package's schema from these types and their comments.
 */
import type * as pulumi from "@pulumi/pulumi";
import { warn } from "../warn";
import { formatMessage } from "../../provider/basics/message";
import { omitUndefined } from "../../provider/basics/omit-undefined";
import type { MkeControllerNodeArgs, MkeWorkerNodeArgs, NodeArgs } from "../args";
import { inheritedAliases } from "../components/aliases";
import { CONTROL_PLANE_TYPE, MkeControlPlane, type MkeControlPlaneArgs } from "../components/control-plane";
import { validateCluster } from "../components/validate";
import { MkeWorkerPool, type MkeWorkerPoolArgs, POOL_TYPE } from "../components/worker-pool";
import { getClusterOutput, getPinnedKubeconfig } from "../functions";
import { buildOwnerId } from "../owner";
import { inheritDependencies } from "../pending-dependencies";
import { sdk } from "../program-sdk";
import { stableClusterId } from "../stored-cluster";
import { HostOptionsTranslator, type WithOptions } from "./hosts";

export const CLUSTER_TYPE = "mke:index:Cluster";

/** A controller. Each input replaces the control plane's input of the same name. */
interface ControllerArgs extends Omit<MkeControllerNodeArgs, "cluster" | "onLastController">, WithOptions {}

/** A worker. Each input replaces the pool's input of the same name. */
interface WorkerArgs extends Omit<MkeWorkerNodeArgs, "cluster" | "pool">, WithOptions {}

/** The controllers, and the inputs that they share. */
interface ControlPlaneArgs extends Omit<MkeControlPlaneArgs, "hosts" | "machine"> {
    /** Controllers, by keys of your choice. Deleting an entry removes the node from etcd and resets its host. */
    hosts: Readonly<Record<string, ControllerArgs>>;
}

/** Workers, and the inputs that they share. */
interface WorkerPoolArgs extends Omit<MkeWorkerPoolArgs, "hosts" | "machine" | "cluster"> {
    /** Workers, by keys of your choice. Deleting an entry drains the node and resets its host. */
    hosts: Readonly<Record<string, WorkerArgs>>;
}

/** A control plane and its worker pools. `connection`, `k0s` and `upgrade` apply to each of them unless it sets its own. */
export interface ClusterComponentArgs extends Pick<NodeArgs, "connection" | "k0s" | "upgrade"> {
    /** The controllers. */
    controlPlane: ControlPlaneArgs;
    /** Worker pools, by name. Default: none. */
    pools?: Readonly<Record<string, WorkerPoolArgs>>;
    /** Fetches the admin kubeconfig for the output `kubeconfig`. Default false. */
    exportKubeconfig?: boolean;
}

export interface ClusterOutputs extends Pick<MkeControlPlane, "members" | "drift"> {
    /** ID of the cluster. Pass it to a Kubernetes provider as `clusterIdentifier`, so that a changed kubeconfig replaces nothing. */
    readonly clusterId: pulumi.Output<string>;
    /** Admin kubeconfig, as a secret. Requires `exportKubeconfig`. */
    readonly kubeconfig?: pulumi.Output<string>;
}

/** Declares all nodes in one component, so that the provider's safety checks know about every node of the cluster. */
export class Cluster extends sdk.ComponentResource {
    readonly outputs: ClusterOutputs;
    readonly nodes: pulumi.Resource[];

    constructor(name: string, args: ClusterComponentArgs, opts: pulumi.ComponentResourceOptions) {
        validateCluster(name, args);
        super(CLUSTER_TYPE, name, {}, opts);
        inheritDependencies(this, opts);
        const { controlPlane, pools = {}, exportKubeconfig = false, ...sharedInputs } = args;
        const childOptions = (childType: string, key: string): pulumi.ComponentResourceOptions => ({
            parent: this,
            ...inheritedAliases({ name, type: CLUSTER_TYPE, opts }, childType, key),
            // Children inherit these options anyway. Pass them explicitly so that the components can reject them where
            // they would skip a controller's removal from etcd.
            ...omitUndefined({ deletedWith: opts.deletedWith }),
            ...(opts.retainOnDelete === true && { retainOnDelete: true }),
        });
        const hostOptions = new HostOptionsTranslator(opts.ignoreChanges);
        const controlPlaneComponent = new MkeControlPlane(
            `${name}-controller`,
            { ...sharedInputs, ...controlPlane, hosts: hostOptions.translate(controlPlane.hosts, ["controlPlane"]) },
            childOptions(CONTROL_PLANE_TYPE, "controller"),
        );
        const workerPools = Object.entries(pools).map(
            ([key, pool]) =>
                new MkeWorkerPool(
                    `${name}-${key}`,
                    {
                        ...sharedInputs,
                        ...pool,
                        hosts: hostOptions.translate(pool.hosts, ["pools", key]),
                        cluster: controlPlaneComponent.cluster,
                    },
                    childOptions(POOL_TYPE, key),
                ),
        );
        for (const path of hostOptions.unmatchedPaths) {
            const advice = 'Name an input of the nodes in camel case, such as "pools.*.triggers".';
            void warn(
                formatMessage({
                    what: `${name}: ${JSON.stringify(path)} in the option ignoreChanges has no effect`,
                    advice,
                }),
            );
        }
        this.nodes = [controlPlaneComponent, ...workerPools].flatMap(({ nodes }) =>
            Object.values<pulumi.Resource>(nodes),
        );
        this.outputs = {
            clusterId: clusterIdOf(controlPlaneComponent),
            members: controlPlaneComponent.members,
            drift: sdk
                .all([controlPlaneComponent, ...workerPools].map(({ drift }) => drift))
                .apply((driftLists) => driftLists.flat()),
            ...(exportKubeconfig && {
                kubeconfig: getStableKubeconfig(controlPlaneComponent, controlPlane, buildOwnerId(name, opts.parent)),
            }),
        };
    }
}

/** Contacts the cluster only if the control plane has no hosts. */
function clusterIdOf({ nodes, cluster }: MkeControlPlane): pulumi.Output<string> {
    const [first] = Object.values(nodes);
    return first === undefined ? getClusterOutput({ cluster }).id : stableClusterId(cluster, first.clusterId);
}

/**
 * The kubeconfig points at the first controller. The plugin receives maps sorted by key, so adding a host could change
 * which one is first; the server is therefore pinned. That is unnecessary with `cluster.controllers`, which is a list
 * and keeps its order.
 */
function getStableKubeconfig(
    controlPlaneComponent: MkeControlPlane,
    args: ControlPlaneArgs,
    owner: string,
): pulumi.Output<string> {
    if (args.cluster?.controllers !== undefined) return controlPlaneComponent.kubeconfig;
    const { kubeconfigFailover: failover, kubeconfigTlsServerName: tlsServerName } = args;
    return getPinnedKubeconfig(
        { cluster: controlPlaneComponent.cluster, ...omitUndefined({ failover, tlsServerName }) },
        owner,
    );
}
