import type * as pulumi from "@pulumi/pulumi";
import type { MkeWorkerNodeArgs } from "../args";
import { Dependents } from "../dependents";
import { declareIntent } from "../intent";
import { ownerIn } from "../owner";
import { sdk } from "../program-sdk";
import { MkeWorkerNode } from "../worker-node";
import { driftOf } from "./drift";
import { type Hosts, type MakeMachine, placesIn, withMachine } from "./hosts";

/** Worker inputs that apply to all hosts unless a host overrides them. */
type WorkerInputs = Omit<MkeWorkerNodeArgs, "host" | "cluster" | "pool">;

/** Inputs of a worker pool: its hosts and the inputs that its workers share. */
export interface MkeWorkerPoolArgs extends WorkerInputs {
    /** The cluster that the workers belong to, such as the `cluster` output of an `MkeControlPlane`. */
    cluster: MkeWorkerNodeArgs["cluster"];
    /**
     * Worker hosts: a list of addresses, or a record with keys of your choice. Deleting an entry drains the node and
     * resets its host.
     */
    hosts: Hosts<WorkerInputs>;
    /** Callback that creates the machine for each host. Default: the machines must already exist. */
    machine?: MakeMachine;
    /**
     * Maximum number of the pool's nodes that may be draining, restarting or unavailable at once, across stacks. Must
     * be a count of at least 1, or a percentage from `"1%"` to `"100%"` (rounded down, minimum 1). Default: no limit.
     */
    maxUnavailable?: pulumi.Input<number | string>;
}

/** Workers with shared inputs. They join in parallel; `maxUnavailable` limits parallel restarts and removals. */
export class MkeWorkerPool extends sdk.ComponentResource {
    /** The node resources, by host key. */
    readonly nodes: Readonly<Record<string, MkeWorkerNode>>;
    /** Drift of all nodes: one sentence per difference, prefixed with the Node name. */
    readonly drift: pulumi.Output<readonly string[]>;

    constructor(name: string, args: MkeWorkerPoolArgs, opts?: pulumi.ComponentResourceOptions) {
        super("mke:index:WorkerPool", name, {}, opts);
        const { hosts, machine, maxUnavailable, ...shared } = args;
        const pool = maxUnavailable !== undefined && { pool: { name: ownerIn(name, opts?.parent), maxUnavailable } };
        const places = placesIn(name, hosts).map((place) =>
            withMachine(place, machine, { parent: this, dependsOn: [] }),
        );
        Dependents.of(args.cluster, opts)?.includeWorkersOf(this);
        declareIntent(this, { name, places, opts, settings: shared });
        const nodes = places.map(({ key, name: child, opts: own, ...inputs }): [string, MkeWorkerNode] => {
            const nodeArgs = { ...shared, ...pool, ...inputs };
            return [key, new MkeWorkerNode(child, nodeArgs, sdk.mergeOptions(own, { parent: this }))];
        });
        this.nodes = Object.fromEntries(nodes);
        this.drift = driftOf(this.nodes);
    }
}
