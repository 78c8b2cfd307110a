import type * as pulumi from "@pulumi/pulumi";
import { defined } from "../../provider/basics/defined";
import { nodeType } from "../../provider/model/owner";
import type { MkeControllerNodeArgs } from "../args";
import type { ClusterArgs } from "../connection-args";
import { MkeControllerNode } from "../controller-node";
import { Dependents } from "../dependents";
import { type GetKubeconfigArgs, getKubeconfigOutput } from "../functions";
import { declareIntent, declareBootstrapTicket } from "../intent";
import { linkOutput, linksOfControlPlane } from "../links";
import { refuseSkippedRemoval } from "../options";
import { ownerIn } from "../owner";
import { sdk } from "../program-sdk";
import { driftOf } from "./drift";
import {
    type Hosts,
    requireListedAddress,
    type MakeMachine,
    type NormalizedHost,
    normalizeHosts,
    withMachine,
} from "./hosts";
import { lift } from "../lift";
import { ProgramError } from "../program-error";
import { inheritedAliases } from "./aliases";
import { Bootstrap } from "./bootstrap";
import { confirmOtherControllers, requireNamedControllers } from "./empty-control-plane";
import { validateComponent, validMinimum } from "./validate";

export const CONTROL_PLANE_TYPE = "mke:index:ControlPlane";

/** Controller inputs that apply to all hosts unless a host overrides them. */
type ControllerInputs = Omit<MkeControllerNodeArgs, "host" | "cluster" | "onLastController">;

/** Inputs of a control plane: its hosts and the inputs that its controllers share. */
export interface MkeControlPlaneArgs extends ControllerInputs {
    /**
     * Controller hosts: a list of addresses, or a record with keys of your choice. At least one must already be a
     * controller, unless `cluster.controllers` lists one or `bootstrap` is set. Deleting an entry removes the node and
     * resets its host. May be empty only if `cluster.controllers` names other controllers.
     */
    hosts: Hosts<ControllerInputs>;
    /**
     * Creates a plain k0s cluster on the first host if every host is reachable and blank. This happens at most once, so the option can
     * stay in the program. Requires `k0s.version`; the official release is downloaded and verified unless `k0s` specifies a source.
     * Enables node-local load balancing unless `k0sConfig` has an external address or disables it. `cluster.controllers` then adds to
     * the hosts. MKE clusters are installed by mkectl instead. Default `false`.
     */
    bootstrap?: boolean;
    /** Callback that creates the machine for each host. Default: the machines must already exist. */
    machine?: MakeMachine;
    /**
     * How controllers and their machines are replaced. `replace-first` joins all new controllers before removing any
     * old one (3 → 6 → 3). `in-place` removes and rejoins one at a time (3 → 2 → 3), for fixed addresses. Default
     * `replace-first`.
     */
    strategy?: "replace-first" | "in-place";
    /**
     * What to do when the control plane is destroyed. `fail` refuses to go below `cluster.minControllers`. `reset`
     * destroys the cluster and its data, removing the first host last. It applies to `pulumi destroy` and to deleting
     * the whole component, never to a run that still declares it. Run `pulumi up` to store a change first. Default `fail`.
     *
     * **Warning:** a control plane that is declared inside `apply` counts as deleted if that callback does not run, for example after a
     * failure under `--continue-on-error`. Pass outputs as `hosts` instead, or set the resource option `protect`.
     */
    onDestroy?: "fail" | "reset";
    /**
     * Cluster settings for all controllers. `controllers` defaults to the hosts, `connection` to that of the nodes,
     * and `minControllers` to the number of hosts (one less with `in-place`). The current limits also apply to hosts
     * deleted from `hosts`. With `onDestroy: "reset"`, `minControllers` defaults to 1, and does not bind `pulumi destroy`.
     */
    cluster?: Partial<ClusterArgs>;
    /**
     * Points `kubeconfig` at the first usable controller if the first one is not usable. The kubeconfig then changes, so set
     * `clusterIdentifier` on the Kubernetes provider first, or it can replace everything it deployed. Has no effect if the
     * cluster has an external address. Default `false`, which only warns.
     */
    kubeconfigFailover?: pulumi.Input<boolean>;
    /**
     * Name that `kubeconfig` verifies the API server's certificate against. Set it to `kubernetes` if an existing controller's
     * certificate does not name its `host`; no controller restarts. Setting it changes the kubeconfig. Default: the server's name.
     */
    kubeconfigTlsServerName?: pulumi.Input<string>;
}

/** The controllers of a cluster, added, replaced and removed in an order that preserves etcd quorum. */
export class MkeControlPlane extends sdk.ComponentResource {
    /** The node resources, by host key. */
    readonly nodes: Readonly<Record<string, MkeControllerNode>>;
    /** Value for the `cluster` input of workers and functions. Resolves after all controllers have joined. */
    readonly cluster: pulumi.Output<pulumi.Unwrap<ClusterArgs>>;
    /** Hexadecimal etcd member IDs, by host key. */
    readonly members: pulumi.Output<Readonly<Record<string, string>>>;
    /** Drift of all nodes: one sentence per difference, prefixed with the Node name. */
    readonly drift: pulumi.Output<readonly string[]>;
    private readonly kubeconfigArgs: Pick<GetKubeconfigArgs, "failover" | "tlsServerName">;
    private admin?: pulumi.Output<string>;

    constructor(name: string, args: MkeControlPlaneArgs, opts?: pulumi.ComponentResourceOptions) {
        validateComponent("controller", name, args);
        const isEmpty = Object.keys(args.hosts).length === 0;
        if (isEmpty) requireNamedControllers(name, args.cluster?.controllers);
        // Validate the component's resource options here, because its nodes inherit them.
        if (args.allowSkippedRemoval !== true) refuseSkippedRemoval(name, opts);
        super(CONTROL_PLANE_TYPE, name, {}, opts);
        const {
            hosts,
            machine,
            strategy,
            onDestroy,
            bootstrap = false,
            kubeconfigFailover: failover,
            kubeconfigTlsServerName: tlsServerName,
            cluster: _,
            ...shared
        } = args;
        requireBoolean(name, bootstrap);
        this.kubeconfigArgs = defined({ failover, tlsServerName });
        const inPlace = strategy === "in-place";
        const nodes = new Map<string, MkeControllerNode>();
        // With `in-place`, each node depends on the previous one, so they are replaced one at a time. Otherwise all
        // depend on the first node, which Pulumi therefore deletes last.
        const dependencies = (): MkeControllerNode[] => {
            const declared = [...nodes.values()];
            return inPlace ? declared.slice(-1) : declared.slice(0, 1);
        };
        const onMachine = (hostSpec: Controller): Controller =>
            withMachine(hostSpec, machine, {
                parent: this,
                dependsOn: dependencies(),
                ...(inPlace && { deleteBeforeReplace: true }),
            });

        // With `in-place`, each machine depends on the previous node, and that node needs the addresses of all hosts.
        // So the listed addresses are used here, and the machines are declared later, in the loop that declares the
        // nodes.
        const hostSpecs = normalizeHosts(name, hosts).map((hostSpec) => (inPlace ? hostSpec : onMachine(hostSpec)));
        const cluster = clusterOf(hostSpecs, args);
        const limit = args.cluster?.minControllers;
        const minControllers = onDestroy === "reset" ? validMinimum(name, limit) : limit;
        // Lists the nodes that Pulumi starts later, so that a controller can check and prepare their hosts early.
        const dependents = new Dependents(bootstrap || args.upgrade !== undefined);
        for (const hostSpec of hostSpecs.slice(1))
            dependents.add("controller", hostSpec.name, { ...shared, ...hostSpec }, { ...hostSpec.opts, parent: this });
        const isWholeCluster = listsOnlyOwnControllers(args.cluster?.controllers, hostSpecs);
        const addresses = hostSpecs.map(({ host }) => host);
        const links = linksOfControlPlane(
            ownerIn(`${name}-`, this),
            addresses,
            isWholeCluster ? undefined : args.cluster,
        );
        // The nodes carry the component's host list and removal settings to the provider, in the hidden input `intent`.
        declareIntent(this, {
            ...{ kind: "controller", name, hostSpecs, opts, dependents, minControllers, settings: shared },
            sharesAddresses: args.cluster?.controllers === undefined,
            isWholeCluster,
            links,
            resetsOnDestroy: onDestroy === "reset",
            ...(machine === undefined &&
                (inPlace || onDestroy === "reset") && {
                    cascadeLimit: { minimum: minControllers ?? hostSpecs.length - 1 },
                }),
            joinsFirst: !inPlace && !hostSpecs.some(mayLeaveFirst),
        });
        for (const hostSpec of hostSpecs) {
            const {
                key,
                name: child,
                opts: own,
                ...inputs
            } = inPlace ? requireListedAddress(hostSpec, onMachine(hostSpec)) : hostSpec;
            const onLastController = onDestroy === "reset" && nodes.size === 0 ? "reset" : "fail";
            const nodeArgs: MkeControllerNodeArgs = { ...shared, ...inputs, cluster, onLastController };
            if (bootstrap && nodes.size === 0) {
                const machines = [{ triggers: nodeArgs.triggers, opts: own }, ...hostSpecs.slice(1)];
                // The "ticket" is the Bootstrap resource's random ID, which permits this stack to create a cluster once.
                declareBootstrapTicket(
                    this,
                    new Bootstrap(`${name}-bootstrap`, { name: child, args: nodeArgs }, machines, this),
                );
            }
            const node = new MkeControllerNode(
                child,
                nodeArgs,
                sdk.mergeOptions(own, {
                    parent: this,
                    dependsOn: dependencies(),
                    ...inheritedAliases({ name, type: CONTROL_PLANE_TYPE, opts }, nodeType("controller"), key),
                }),
            );
            nodes.set(key, node);
        }
        this.nodes = Object.fromEntries(nodes);
        this.cluster = clusterAfterJoins(cluster, [...nodes.values()]);
        linkOutput(this.cluster, links);
        dependents.includeWorkersOf(this, this.cluster);
        this.members = sdk.output(Object.fromEntries([...nodes].map(([key, { memberId }]) => [key, memberId])));
        this.drift = driftOf(this.nodes);
        // Registering the check as an output makes it finish before any controller is deleted: the program waits for a
        // component's outputs, and the engine waits for the program before it deletes anything.
        if (isEmpty) this.registerOutputs({ confirmed: confirmOtherControllers(this, name, cluster, minControllers) });
    }

    /**
     * Admin kubeconfig, as a secret from `getKubeconfigOutput`. Fetched only if the program reads this property.
     *
     * It changes when the first controller's address changes, when its certificate is renewed and on a failover. Set
     * `clusterIdentifier: getClusterOutput({ cluster }).id` on the Kubernetes provider, or a change can replace everything
     * that the provider deployed.
     */
    get kubeconfig(): pulumi.Output<string> {
        return (this.admin ??= getKubeconfigOutput({ cluster: this.cluster, ...this.kubeconfigArgs }));
    }
}

type Controller = NormalizedHost<ControllerInputs>;

/** Rejects other types, because an Output or the string "false" would be truthy and enable the bootstrap. */
function requireBoolean(name: string, bootstrap: unknown): void {
    if (typeof bootstrap === "boolean") return;
    throw new ProgramError({ what: `\`bootstrap\` of ${JSON.stringify(name)} must be a plain true or false` });
}

function listsOnlyOwnControllers(controllers: unknown, hostSpecs: readonly Controller[]): boolean {
    const isOwn = (controller: unknown): boolean => hostSpecs.some(({ host }) => host === controller);
    return controllers === undefined || (Array.isArray(controllers) && controllers.every(isOwn));
}

/**
 * True if a replacement may delete the old controller before it creates the new one. That is necessary if the new one
 * keeps the node name or the private address.
 */
function mayLeaveFirst({ nodeName, privateAddress, opts }: Controller): boolean {
    return nodeName !== undefined || privateAddress !== undefined || opts?.deleteBeforeReplace === true;
}

/** Builds the `cluster` input of the component's controllers. */
function clusterOf(
    hostSpecs: readonly Controller[],
    { cluster, connection = {}, strategy, onDestroy, bootstrap }: MkeControlPlaneArgs,
): ClusterArgs {
    const defaultMinimum = strategy === "in-place" ? hostSpecs.length - 1 : hostSpecs.length;
    const hosts = hostSpecs.map(({ host, connection: own }) => (own === undefined ? host : { host, connection: own }));
    const listed = cluster?.controllers;
    return {
        controllers: hosts,
        connection,
        minControllers: Math.max(defaultMinimum, 1),
        ...defined({ ...cluster }),
        // A bootstrap must probe the listed controllers as well as the hosts, to rule out an existing cluster.
        ...(bootstrap === true &&
            listed !== undefined && { controllers: lift(listed, (list) => [...new Set([...list, ...hosts])]) }),
        ...(onDestroy === "reset" && { minControllers: 1 }),
    };
}

/**
 * The `cluster` output, which resolves after all controllers have joined. It omits `minControllers`, which only
 * concerns controllers.
 */
function clusterAfterJoins(
    { minControllers: _, ...cluster }: ClusterArgs,
    nodes: readonly MkeControllerNode[],
): MkeControlPlane["cluster"] {
    return sdk.all([cluster, sdk.all(nodes.map((node) => node.cluster))]).apply(([known]) => known);
}
