import type { Role } from "../../model/inputs";
import { type Refusal, refuse } from "./refusal";

/** For an update whose `cluster` input leads to the cluster `listed`. */
export function refuseOtherCluster(
    { role, clusterId = "" }: { readonly role: Role; readonly clusterId?: string | undefined },
    listed: string,
): Refusal {
    const move =
        role === "worker"
            ? "change `triggers` in the same edit, which drains and erases the host and then joins it there"
            : "delete it from the program, run `pulumi up`, then declare it in that cluster";
    const what = `\`cluster\` now names the cluster ${listed}, but the node belongs to ${clusterId}, and an update cannot move it`;
    return { ...refuse(what, [], "other-cluster"), advice: `Revert \`cluster\`. To move the node, ${move}.` };
}
