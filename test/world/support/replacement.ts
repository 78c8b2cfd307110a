/** Replaces a node by calling the provider directly. */
import { createNodeProvider } from "../../../provider/node-provider";
import type { RawObject } from "../../../provider/model/raw-object";
import { Run } from "../../../provider/run/run";

export interface StoredResource {
    readonly id: string;
    outs: RawObject;
}

/** Makes the calls of a create-before-delete replacement in a new run, in the same order as the engine. */
export async function replaceNode(old: StoredResource, newInputs: RawObject): Promise<StoredResource> {
    const provider = createNodeProvider(old.outs["role"] === "worker" ? "worker" : "controller", new Run());
    await provider.diff(old.id, old.outs, (await provider.check(old.outs, newInputs)).inputs);
    const successor = await provider.create((await provider.check({}, newInputs)).inputs);
    await provider.delete(old.id, old.outs);
    return successor;
}
