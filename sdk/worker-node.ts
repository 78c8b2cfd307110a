import type * as pulumi from "@pulumi/pulumi";
import type { PoolInputs } from "../provider/model/inputs";
import type { MkeWorkerNodeArgs } from "./args";
import { Dependents } from "./dependents";
import { MkeNode } from "./node";
import { workerStub } from "./stub";

/**
 * A worker of an MKE 4 or k0s cluster. Creating the resource joins or adopts the host. Deleting it drains and removes
 * the node and resets the host, which erases its k0s data.
 */
export class MkeWorkerNode extends MkeNode {
    /** URL of the API server that the worker joined through, e.g. `https://10.0.0.1:6443`. */
    declare readonly apiServer: pulumi.Output<string>;

    /** The `pool` input, if set. */
    declare readonly pool: pulumi.Output<PoolInputs | undefined>;

    constructor(name: string, args: MkeWorkerNodeArgs, opts?: pulumi.CustomResourceOptions) {
        // `workerStub` is the dynamic provider. It forwards every call to `pulumi-mke/provider`.
        super(workerStub, "WorkerNode", name, { args, outputs: { apiServer: undefined, pool: undefined } }, opts);
        // If this worker depends on a control plane component, offer the worker's inputs to that component's first
        // controller. The provider can then check the worker's host and copy k0s to it before changing the controllers.
        Dependents.findFor(args.cluster, opts)?.add("worker", name, args, opts);
    }
}
