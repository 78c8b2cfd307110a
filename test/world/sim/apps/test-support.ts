/** The cluster and the API calls that the tests in this folder share. */
import assert from "node:assert/strict";
import { RESOURCES, type Simulation, startSimulation } from "..";
import type { KubeObject } from "../model/store";
import { serveObjects } from "../servers/api-objects";
import { parseTarget } from "../servers/api-request";

/** Starts the named workers and a controller that runs no pods. Only `sim.advance` moves the clock. */
export async function startCluster(workers: readonly string[]): Promise<Simulation> {
    const sim = await startSimulation({ speed: 0 });
    ["c1", ...workers].forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
    sim.bootstrapController("c1", {}, { role: "controller" });
    for (const name of workers) sim.addJoinedNode(name, "worker");
    return sim;
}

/** Calls the simulated API without HTTP, and returns the response's content. Throws `StatusError`. */
export function callApi({ cluster }: Simulation, method: string, path: string, body = {}): KubeObject {
    const target = parseTarget(cluster, path) ?? assert.fail(`the API does not serve ${path}`);
    const request = { method, path, query: new URLSearchParams(), contentType: "", body };
    return serveObjects(cluster, target, request).content as KubeObject;
}

export function patchNodeSpec({ cluster }: Simulation, name: string, spec: object): void {
    cluster.store.update(RESOURCES.nodes, name, (node) => (node.spec = { ...node.spec, ...spec }));
}
