import { readStackResources, type StoredResource } from "../../adapters/local/stack-state";
import type { NodeInputs, NodeKind } from "../../model/inputs";
import { stackOfOwner, buildNodeUrn } from "../../model/owner";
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
    return (await readState(run, owner))
        ?.map(({ outputs }) => outputs)
        .filter((outputs) => outputs["clusterId"] === clusterId);
}

/** A node's stored `onUnreachable`. Undefined if it is secret, or if the state does not show the node. */
export async function readStoredPermission(
    run: Run,
    kind: NodeKind,
    owner: string,
): Promise<NodeInputs["onUnreachable"] | undefined> {
    const resources = await readState(run, owner);
    const value = resources?.find(({ urn }) => urn === buildNodeUrn(owner, kind))?.outputs["onUnreachable"];
    return value === "fail" || value === "remove-from-cluster" ? value : undefined;
}

function readState(run: Run, owner: string): Promise<StoredResource[] | undefined> {
    const state = statesByRun.get(run) ?? readStackResources(stackOfOwner(owner));
    statesByRun.set(run, state);
    return state;
}
