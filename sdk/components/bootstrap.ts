import type * as pulumi from "@pulumi/pulumi";
import type { MkeControllerNodeArgs } from "../args";
import { sdk } from "../program-sdk";
import { inputsWithSecrets } from "../properties";
import { bootstrapStub } from "../stub";

/**
 * The two ways in which a host can depend on other resources, such as its VM: outputs in `triggers`, and
 * `opts.dependsOn`. The Bootstrap resource probes every host, so it must wait for the dependencies of all hosts.
 */
interface MachineDependencies {
    readonly triggers?: MkeControllerNodeArgs["triggers"] | undefined;
    readonly opts?: pulumi.CustomResourceOptions | undefined;
}

/**
 * Ensures that a control plane with `bootstrap: true` creates a cluster only once (safety.md 27). The nodes receive
 * this resource's random ID as their one-time permission to create the cluster. The resource then stays in the Pulumi
 * state, so that a later run never creates a second cluster.
 */
export class Bootstrap extends sdk.dynamic.Resource {
    constructor(
        name: string,
        firstNode: { readonly name: string; readonly args: MkeControllerNodeArgs; readonly hasMachine: boolean },
        machines: readonly MachineDependencies[],
        parent: pulumi.Resource,
    ) {
        // `allowSkippedRemoval` is read only by the SDK. `files` is left out because hashing the files can be slow.
        const { allowSkippedRemoval: _, files: _files, ...args } = firstNode.args;
        const triggers = machines.map((machine) => machine.triggers ?? []);
        const opts = machines.reduce<pulumi.CustomResourceOptions>(
            (mergedOptions, machine) => sdk.mergeOptions(mergedOptions, { dependsOn: machine.opts?.dependsOn ?? [] }),
            { parent },
        );
        super(
            bootstrapStub,
            name,
            {
                ...inputsWithSecrets(firstNode.name, { ...args, triggers }, parent),
                ...(firstNode.hasMachine && { intent: { machine: {} } }),
            },
            opts,
            "mke",
            "Bootstrap",
        );
    }
}
