import { RESOURCES, type Simulation } from "../sim";

const KINDS = [RESOURCES.nodes, RESOURCES.etcdMembers, RESOURCES.controlNodes, RESOURCES.pods, RESOURCES.claims];

/** One line for each file, running service, etcd member and Kubernetes object that an operation could change. */
export function takeSnapshot(sim: Simulation): readonly string[] {
    return [
        ...sim.hosts.flatMap(({ name, files, units }) => [
            ...files.inventory().map((line) => `${name}: ${line}`),
            `${name}: runs ${units.running?.name ?? "nothing"}`,
        ]),
        ...sim.members().map(({ id, name, learner }) => `etcd: ${id.toString(16)} ${name} learner=${learner}`),
        ...KINDS.flatMap((kind) =>
            sim.cluster.store.list(kind).map(({ metadata, spec }) => {
                const { name, uid, labels, annotations } = metadata;
                return `${kind.kind}: ${JSON.stringify({ name, uid, labels, annotations, cordoned: spec?.["unschedulable"] })}`;
            }),
        ),
    ];
}

/** The lines that were removed or added between two snapshots. */
export function differences(before: readonly string[], after: readonly string[]): readonly string[] {
    return [
        ...before.filter((line) => !after.includes(line)).map((line) => `removed: ${line}`),
        ...after.filter((line) => !before.includes(line)).map((line) => `added: ${line}`),
    ];
}
