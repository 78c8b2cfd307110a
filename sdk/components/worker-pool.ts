import type * as pulumi from "@pulumi/pulumi";
import type { MkeWorkerNodeArgs } from "../args";
import { declareIntent } from "../intent";
import { ownerIn } from "../owner";
import { sdk } from "../program-sdk";
import { MkeWorkerNode } from "../worker-node";
import { driftOf } from "./drift";
import { type Hosts, type MakeMachine, placesIn, withMachine } from "./hosts";

/** What the nodes of a pool have in common, and each host may have otherwise. */
type WorkerInputs = Omit<MkeWorkerNodeArgs, "host" | "cluster" | "pool">;

/** Inputs of a worker, for all of them, and the hosts. */
export interface MkeWorkerPoolArgs extends WorkerInputs {
    /** The cluster to join, or to leave; the output `cluster` of an `MkeControlPlane` is one. */
    cluster: MkeWorkerNodeArgs["cluster"];
    /** Addresses, or a record by keys of your own. */
    hosts: Hosts<WorkerInputs>;
    /** Makes the machine of each host. Default: the machines are there. */
    machine?: MakeMachine;
    /**
     * How many of its nodes may be drained, restarted or away at a time, also where other processes are at work: a number, or a part of
     * the pool, `"25%"`, rounded down to 1 at least. Default: no limit. Error: less than one, or more than all.
     */
    maxUnavailable?: pulumi.Input<number | string>;
}

/** Workers that are alike; they join side by side, and leave so as far as `maxUnavailable` lets them. */
export class MkeWorkerPool extends sdk.ComponentResource {
    /** By the keys of their hosts. */
    readonly nodes: Readonly<Record<string, MkeWorkerNode>>;
    /** What differs from what it should be, a sentence each, after the name of its Node. */
    readonly drift: pulumi.Output<readonly string[]>;

    constructor(name: string, args: MkeWorkerPoolArgs, opts?: pulumi.ComponentResourceOptions) {
        super("mke:index:WorkerPool", name, {}, opts);
        const { hosts, machine, maxUnavailable, ...shared } = args;
        const pool = maxUnavailable !== undefined && { pool: { name: ownerIn(name, opts?.parent), maxUnavailable } };
        const places = placesIn(name, hosts).map((place) =>
            withMachine(place, machine, { parent: this, dependsOn: [] }),
        );
        declareIntent(this, { name, places, opts, settings: shared });
        const nodes = places.map(({ key, name: child, opts: own, ...inputs }): [string, MkeWorkerNode] => {
            const nodeArgs = { ...shared, ...pool, ...inputs };
            return [key, new MkeWorkerNode(child, nodeArgs, sdk.mergeOptions(own, { parent: this }))];
        });
        this.nodes = Object.fromEntries(nodes);
        this.drift = driftOf(this.nodes);
    }
}
