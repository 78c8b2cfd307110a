/** Gathers what Pulumi does not tell a provider about a run that shows no program. */
import { readEngineArguments } from "../../adapters/local/engine-arguments";
import { readStackResources, type StoredResource } from "../../adapters/local/stack-state";
import { findPartialDestroy } from "../../decide/state/partial-destroy";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeDeleteContext, PartialDestroy } from "../../model/handover";
import { stackOfOwner } from "../../model/owner";
import { parseSelection } from "../../model/selection";
import type { Run } from "../../run/run";

/** One export serves all deletes of a run. */
const statesByRun = new WeakMap<Run, Promise<StoredResource[] | undefined>>();

export async function readPartialDestroy(
    run: Run,
    context: NodeDeleteContext,
    cluster: ClusterFacts,
): Promise<PartialDestroy | undefined> {
    const { owner, clusterId } = context.node;
    const state = statesByRun.get(run) ?? readStackResources(stackOfOwner(owner));
    statesByRun.set(run, state);
    const stored = (await state)?.map(({ outputs }) => outputs).filter((outputs) => outputs["clusterId"] === clusterId);
    const args = readEngineArguments();
    return findPartialDestroy(context, cluster, {
        selection: args && parseSelection(args, process.env),
        // Without any node of this cluster, it is the state of a stack with the same name on another backend.
        stored: stored?.length === 0 ? undefined : stored,
    });
}
