import type * as pulumi from "@pulumi/pulumi";
import type { MkeControllerNodeArgs } from "../args";
import { sdk } from "../program-sdk";
import { inputsWithSecrets } from "../properties";
import { bootstrapStub } from "../stub";

/** The dependencies of one host. The bootstrap probes every host, so it needs the dependencies of all hosts. */
interface MachineDependencies {
    readonly triggers?: MkeControllerNodeArgs["triggers"] | undefined;
    readonly opts?: pulumi.CustomResourceOptions | undefined;
}

/**
 * A control plane with `bootstrap: true` may create a cluster only once. This resource records that in the Pulumi
 * state, so that a later run never creates a second cluster. The nodes receive its ID as their permission to create the
 * first one (safety.md 27).
 */
export class Bootstrap extends sdk.dynamic.Resource {
    constructor(
        name: string,
        firstNode: { readonly name: string; readonly args: MkeControllerNodeArgs },
        machines: readonly MachineDependencies[],
        parent: pulumi.Resource,
    ) {
        // Files are left out because hashing them can take long.
        const { allowSkippedRemoval: _, files: _files, ...args } = firstNode.args;
        const triggers = machines.map((machine) => machine.triggers ?? []);
        const opts = machines.reduce<pulumi.CustomResourceOptions>(
            (mergedOptions, machine) => sdk.mergeOptions(mergedOptions, { dependsOn: machine.opts?.dependsOn ?? [] }),
            { parent },
        );
        super(
            bootstrapStub,
            name,
            inputsWithSecrets(firstNode.name, { ...args, triggers }, parent),
            opts,
            "mke",
            "Bootstrap",
        );
    }
}
