/** Gives simulated Nodes a realistic size and rate of status updates, for benchmarks of API traffic. */
import { RESOURCES, type Simulation } from "../sim";
import type { KubeObject } from "../sim/model/store";
import { watchHistoryOf } from "../sim/servers/api-watch";

/** The numbers of images and of entries in `managedFields` that bring a Node to about 10 KiB. */
const IMAGES = 30;
const OWNED_FIELDS = 120;
/** The default of the kubelet's `nodeStatusReportFrequency`. */
const REPORT_SECONDS = 300;
/** The Nodes report in this many batches, which are spread evenly over that interval. */
const REPORT_BATCHES = 60;

/** Pads a Node to a realistic size with the images that a long-running kubelet reports, and `managedFields`. */
export function padNode(sim: Simulation, name: string): void {
    sim.cluster.store.update(RESOURCES.nodes, name, pad);
}

/** Pads Nodes after every change, because a restarting simulated kubelet overwrites the Node's status. */
export function keepNodesPadded({ cluster }: Simulation): void {
    cluster.watchers.push((resource, object) => {
        if (resource === RESOURCES.nodes) pad(object);
    });
}

/**
 * Reports the status of one batch of Nodes to all watches, and schedules the next batch. A kubelet rewrites its Node's
 * status every five minutes even if nothing has changed, and each watch receives the whole Node. The events bypass the
 * simulated object store, because every write there would wake the simulated Kubernetes controllers.
 */
export function sendStatusReports(sim: Simulation, batch = 0): void {
    const { cluster } = sim;
    const nodes = cluster.store.list(RESOURCES.nodes).filter((_, index) => index % REPORT_BATCHES === batch);
    for (const node of nodes) {
        cluster.store.nextRevision();
        watchHistoryOf(cluster, RESOURCES.nodes).record(node, "changed");
    }
    const sendNextBatch = (): void => sendStatusReports(sim, (batch + 1) % REPORT_BATCHES);
    cluster.world.clock.after(REPORT_SECONDS / REPORT_BATCHES, sendNextBatch);
}

function pad(node: KubeObject): void {
    node.status = { ...node.status, images: Array.from({ length: IMAGES }, (_, i) => imageOf(i)) };
    Object.assign(node.metadata, { managedFields: [managedFields()] });
}

function imageOf(index: number): object {
    const name = `registry.example.com/team-${index}/service-${index}`;
    const digest = `sha256:${"0123456789abcdef".repeat(4)}`;
    return { names: [`${name}@${digest}`, `${name}:v1.${index}.0`], sizeBytes: 50_000_000 };
}

function managedFields(): object {
    const fields = Array.from({ length: OWNED_FIELDS }, (_, i) => [`f:example.com/field-${i}`, {}] as const);
    const fieldsV1 = { "f:metadata": { "f:labels": { ".": {}, ...Object.fromEntries(fields) } } };
    return { manager: "k0s", operation: "Update", apiVersion: "v1", fieldsType: "FieldsV1", fieldsV1 };
}
