/** Simulates the nodes of a cluster autoscaler, which no stack manages. */
import { readyCondition } from "../k0s/objects";
import { RESOURCES } from "../model/store";
import type { Simulation } from "../simulation";
import { nodeOf } from "./manifests";

/** Creates a machine whose Node registers immediately and becomes Ready after `readyAfterSeconds`. */
export function launchUnmanaged(sim: Simulation, name: string, readyAfterSeconds = 40): void {
    const { cluster, hosts, world } = sim;
    const unusedAddress = `10.200.${Math.floor(hosts.length / 250)}.${1 + (hosts.length % 250)}`;
    const host = sim.addHost(name, { address: unusedAddress });
    sim.addJoinedNode(name, "worker");
    const setReady = (ready: boolean): void => {
        const conditions = [readyCondition(ready, cluster.now())];
        if (host.powered)
            cluster.store.update(RESOURCES.nodes, name, (node) => (node.status = { ...node.status, conditions }));
    };
    setReady(false);
    world.clock.after(readyAfterSeconds, () => setReady(true));
}

/** Taints and empties the Node, and powers its machine off. The Node turns NotReady before the cloud controller deletes it. */
export function terminateUnmanaged(sim: Simulation, name: string, deleteAfterSeconds = 90): void {
    const { store, apps } = sim.cluster;
    const taints = [{ key: "ToBeDeletedByClusterAutoscaler", effect: "NoSchedule" }];
    store.update(RESOURCES.nodes, name, (node) => (node.spec = { ...node.spec, taints }));
    const evictablePods = apps.all.filter(({ options }) => options.kind !== "DaemonSet").flatMap(({ pods }) => pods);
    for (const { object } of evictablePods)
        if (nodeOf(object) === name) store.delete(RESOURCES.pods, object.metadata.name, object.metadata.namespace);
    sim.getHost(name).powerOff();
    sim.world.clock.after(deleteAfterSeconds, () => store.delete(RESOURCES.nodes, name));
}
