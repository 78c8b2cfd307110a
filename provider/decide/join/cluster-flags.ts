import type { HelperFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { MkeConfigObject } from "../../model/mke";
import { cloudProviderFlags } from "../host/cloud-provider";
import { etcdArchitectureFlags } from "../host/etcd-architecture";
import { inheritedSharedFlags } from "../host/shared-flags";

interface JoinSurroundings {
    readonly helper: Pick<HelperFacts, "args">;
    readonly mke: MkeConfigObject | undefined;
    /** The architecture of the joining host. */
    readonly arch: string;
}

/** The flags that a join adds to the program's: those that all controllers share, the cloud provider's, and etcd's. */
export function clusterFlagsOf(
    { role, installFlags }: Pick<NodeInputs, "role" | "installFlags">,
    { helper, mke, arch }: JoinSurroundings,
): string[] {
    const facts = { helperArgs: helper.args ?? [], role, installFlags };
    return [
        ...inheritedSharedFlags(facts),
        ...cloudProviderFlags({ ...facts, isEnabledInMke: mke?.cloudProvider === true }),
        ...etcdArchitectureFlags(role, arch, installFlags),
    ];
}
