import { RESOURCES, type Simulation } from "../sim";
import type { KubeObject } from "../sim/model/store";

const IMAGES = 30;
const OWNED_FIELDS = 120;

/** Gives a Node a realistic size: the images that a long-running kubelet reports, and `managedFields`. */
export function padNode(sim: Simulation, name: string): void {
    sim.cluster.store.update(RESOURCES.nodes, name, pad);
}

/** A simulated kubelet overwrites its Node's status when it restarts. */
export function keepNodesPadded({ cluster }: Simulation): void {
    cluster.watchers.push((resource, object) => {
        if (resource === RESOURCES.nodes) pad(object);
    });
}

function pad(node: KubeObject): void {
    node.status = { ...node.status, images: Array.from({ length: IMAGES }, (_, i) => imageOf(i)) };
    Object.assign(node.metadata, { managedFields: [managedFields()] });
}

function imageOf(index: number): object {
    const name = `registry.example.com/team-${index}/service-${index}`;
    return {
        names: [`${name}@sha256:${"0123456789abcdef".repeat(4)}`, `${name}:v1.${index}.0`],
        sizeBytes: 50_000_000,
    };
}

function managedFields(): object {
    const fields = Array.from({ length: OWNED_FIELDS }, (_, i) => [`f:example.com/field-${i}`, {}] as const);
    const fieldsV1 = { "f:metadata": { "f:labels": { ".": {}, ...Object.fromEntries(fields) } } };
    return { manager: "k0s", operation: "Update", apiVersion: "v1", fieldsType: "FieldsV1", fieldsV1 };
}
