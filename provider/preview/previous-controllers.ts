/**
 * Finds the cluster of a control plane whose resources are new. If `hosts` changes from [c1, c2, c3] to [c4, c5, c6],
 * Pulumi creates c4 before it shows the provider any stored resource, so only the stack's state leads to c1. The
 * same goes for c4 if that run is killed after erasing c1, and the edit is reverted.
 */
import { selectPreviousControllers } from "../model/previous-controllers";
import { expandControllers } from "../inputs/controllers";
import { parseLifecycle } from "../model/intent";
import { isMissing, isObject, objectOrEmpty, type RawObject } from "../model/raw-object";
import { parseControllers } from "../run/known-controllers";
import type { Run } from "../run/run";
import { readStoredResources } from "../operations/reconcile/stored-outputs";

/**
 * Call with the checked inputs of a controller that is new or needs a repair, in a preview and in an update. Pins the
 * control plane's cluster, and makes its stored controllers available as helpers.
 */
export async function recallPreviousControllers(run: Run, inputs: RawObject): Promise<void> {
    const { component } = parseLifecycle(inputs["lifecycle"]);
    if (component === undefined || run.storedClusterIds.has(component)) return;

    const previous = selectPreviousControllers(component, await readStoredOutputs(run, component));
    run.storedClusterIds.set(component, previous?.clusterId);
    const { id, connection = inputs["connection"] } = objectOrEmpty(inputs["cluster"]);
    if (previous === undefined || !isObject(connection) || !(isMissing(id) || id === previous.clusterId)) return;
    // A controller that the run already knows may have credentials of its own.
    const knownHosts = run.controllers.findLinked(previous.clusterId, []).map(({ host }) => host);
    const hosts = previous.hosts.filter(({ host }) => !knownHosts.includes(host));
    // The stored credentials are encrypted. The current ones are offered only to a host that has the stored host key.
    const stored = hosts.map(({ host, ...pin }) => ({ host, connection: { ...connection, ...pin } }));
    const listed = parseControllers(expandControllers(inputs)["cluster"], []);
    run.controllers.remember({ clusterId: previous.clusterId, cluster: { controllers: [...stored, ...listed] } });
}

/** Omits retained resources: a program may leave their cluster running and move on to another. */
async function readStoredOutputs(run: Run, owner: string): Promise<RawObject[]> {
    const resources = (await readStoredResources(run, owner)) ?? [];
    return resources.filter(({ retainOnDelete }) => !retainOnDelete).map(({ outputs }) => outputs);
}
