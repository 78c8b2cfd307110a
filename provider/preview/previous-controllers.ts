/** Ties the new controllers of a control plane to the cluster of its previous hosts (safety.md 1). */
import { selectControllersOf } from "../decide/inventory/previous-controllers";
import { expandControllers } from "../inputs/controllers";
import type { Connection } from "../model/inputs";
import { parseLifecycle } from "../model/program/intent";
import { isMissing, isObject, objectOrEmpty, type RawObject } from "../model/raw-object";
import { readStoredNodes } from "../operations/inventory/lists";
import { addressOf } from "../operations/inventory/previous-controllers";
import { parseControllers } from "../run/known-controllers";
import type { Run } from "../run/run";

/**
 * Call with the checked inputs of a controller that is new or needs a repair, in a preview and in an update. Pins the
 * control plane's cluster, and makes its stored controllers available as helpers.
 */
export async function recallPreviousControllers(run: Run, inputs: RawObject): Promise<void> {
    const { component } = parseLifecycle(inputs["lifecycle"]);
    if (component === undefined || run.storedClusterIds.has(component)) return;

    const stored = await readStoredNodes(run, component);
    const previous = selectControllersOf(component, "nodes" in stored ? stored.nodes : []);
    const clusterId = previous[0]?.clusterId;
    run.storedClusterIds.set(component, clusterId);
    const { id, connection = inputs["connection"] } = objectOrEmpty(inputs["cluster"]);
    if (clusterId === undefined || !isObject(connection) || !(isMissing(id) || id === clusterId)) return;
    // A controller that the run already knows may have credentials of its own.
    const knownHosts = run.controllers.findLinked(clusterId, []).map(({ host }) => host);
    const unknown = previous
        .flatMap((controller) => addressOf(controller, connection as unknown as Connection) ?? [])
        .filter(({ host }) => !knownHosts.includes(host));
    const listed = parseControllers(expandControllers(inputs)["cluster"], []);
    run.controllers.remember({ clusterId, cluster: { controllers: [...unknown, ...listed] } });
}
