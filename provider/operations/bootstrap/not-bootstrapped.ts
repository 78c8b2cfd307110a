import { RefusedError } from "../../basics/errors";
import { shellWord } from "../../basics/shell";
import { ClusterNotFoundError, NoClusterError } from "../../cluster/no-helper";
import { declaredCluster, inputsRequiringCluster } from "../../decide/plans/bootstrap";
import type { Ticket } from "../../model/bootstrap";
import type { NodeInputs } from "../../model/inputs";

/** If a node of a component with `bootstrap: true` found no cluster, says why none was created. Other errors are returned unchanged. */
export function explainNotBootstrapped({ urn }: Ticket, inputs: NodeInputs, error: unknown): unknown {
    const declared = declaredCluster(inputs);
    const isMissing =
        error instanceof NoClusterError || (error instanceof ClusterNotFoundError && declared !== undefined);
    if (!isMissing) return error;
    const why = declared ?? "this host holds no bootstrap ticket: a stack creates its cluster only once";
    const removal = declared === undefined ? "" : `remove ${inputsRequiringCluster(inputs).join(" and ")} and `;
    return new RefusedError({
        ...error.details,
        what: `no listed host runs a controller, and ${why}`,
        advice:
            "If the cluster runs on other hosts, add one of them to `cluster.controllers`. If it is lost, restore a backup. " +
            `To create a new, empty cluster in a stack that has no nodes, ${removal}run \`pulumi up --replace ${shellWord(urn)}\`.`,
        topic: "bootstrap-spent",
    });
}
