import { readStackResources, type StoredResource } from "../../adapters/local/stack-state";
import { stackOfOwner } from "../../model/owner";
import type { RawObject } from "../../model/raw-object";
import type { Run } from "../../run/run";

/** One export serves all operations of a run. */
const statesByRun = new WeakMap<Run, Promise<StoredResource[] | undefined>>();

/** The outputs of the resources that `owner`'s stack has in this cluster. Undefined if the state cannot be read. */
export async function readStoredOutputs(
    run: Run,
    owner: string,
    clusterId: string | undefined,
): Promise<RawObject[] | undefined> {
    const state = statesByRun.get(run) ?? readStackResources(stackOfOwner(owner));
    statesByRun.set(run, state);
    return (await state)?.map(({ outputs }) => outputs).filter((outputs) => outputs["clusterId"] === clusterId);
}
