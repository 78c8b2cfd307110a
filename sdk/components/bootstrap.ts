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
 * Records in the state that a control plane has used its one permission to create a cluster, so that a later run never
 * creates a second one. The nodes receive this resource's ID as proof of the permission (safety.md 27).
 */
export class Bootstrap extends sdk.dynamic.Resource {
    constructor(
        name: string,
        first: { readonly name: string; readonly args: MkeControllerNodeArgs },
        machines: readonly MachineDependencies[],
        parent: pulumi.Resource,
    ) {
        // Files are left out because hashing them can take long.
        const { allowSkippedRemoval: _, files: _files, ...args } = first.args;
        const triggers = machines.map((machine) => machine.triggers ?? []);
        const opts = machines.reduce<pulumi.CustomResourceOptions>(
            (all, machine) => sdk.mergeOptions(all, { dependsOn: machine.opts?.dependsOn ?? [] }),
            { parent },
        );
        super(
            bootstrapStub,
            name,
            inputsWithSecrets(first.name, { ...args, triggers }, parent),
            opts,
            "mke",
            "Bootstrap",
        );
    }
}
