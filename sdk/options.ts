import type * as pulumi from "@pulumi/pulumi";
import { documentPath } from "../provider/basics/docs-path";
import { ProgramError } from "./program-error";

type Options = pulumi.CustomResourceOptions | undefined;

/**
 * On import, Pulumi would call `read` without the serialised provider, and fail with "code must be a string, not
 * undefined".
 */
export function refuseImport(name: string, opts: Options): void {
    if (opts?.import === undefined) return;
    throw new ProgramError({
        what: `the node ${JSON.stringify(name)} has the option import, and dynamic resources cannot be imported`,
        advice:
            "Remove the option and run `pulumi up`: an existing node is adopted automatically " +
            `(${documentPath("getting-started.md")}#adopting-a-cluster).`,
    });
}

/** These options skip the provider's `delete`, which would leave an etcd member without a running controller. */
export function refuseSkippedRemoval(name: string, opts: Options): void {
    const option = (["deletedWith", "retainOnDelete"] as const).find((key) => Boolean(opts?.[key]));
    if (option === undefined) return;
    throw new ProgramError({
        what: `the controller ${JSON.stringify(name)} has the option ${option}, which skips its removal from etcd`,
        advice: "Remove the option, or set allowSkippedRemoval: true if the whole cluster is destroyed with the controller.",
    });
}
