/** Gathers what Pulumi does not tell a provider about a run that shows no program. */
import { findPartialDestroy } from "../../decide/state/partial-destroy";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeDeleteContext, PartialDestroy } from "../../model/handover";
import type { Run } from "../../run/run";
import { readPulumiCommand } from "../reconcile/pulumi-command";
import { readStoredOutputs } from "../reconcile/stored-outputs";

export async function readPartialDestroy(
    run: Run,
    context: NodeDeleteContext,
    cluster: ClusterFacts,
): Promise<PartialDestroy | undefined> {
    const { owner, clusterId } = context.node;
    const stored = await readStoredOutputs(run, owner, clusterId);
    return findPartialDestroy(context, cluster, {
        selection: readPulumiCommand(),
        // Without any node of this cluster, it is the state of a stack with the same name on another backend.
        stored: stored?.length === 0 ? undefined : stored,
    });
}
