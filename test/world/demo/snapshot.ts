/** Compares the simulated cluster before and after a refused `pulumi up`, to show that nothing has changed. */
import { RESOURCES, type Simulation } from "../sim";

const KINDS = [RESOURCES.nodes, RESOURCES.etcdMembers, RESOURCES.controlNodes, RESOURCES.pods, RESOURCES.claims];

/** Returns one line for each file, running service, etcd member and Kubernetes object that an operation could change. */
export function takeSnapshot(sim: Simulation): readonly string[] {
    const hosts = sim.hosts.flatMap(({ name, files, units }) => [
        ...files.inventory().map((line) => `${name}: ${line}`),
        `${name}: runs ${units.running?.name ?? "nothing"}`,
    ]);
    const members = sim.members().map(({ id, name, learner }) => `etcd: ${id.toString(16)} ${name} learner=${learner}`);
    const objects = KINDS.flatMap((resource) =>
        sim.cluster.store.list(resource).map(({ metadata: { name, uid, labels, annotations }, spec }) => {
            const cordoned = spec?.["unschedulable"];
            return `${resource.kind}: ${JSON.stringify({ name, uid, labels, annotations, cordoned })}`;
        }),
    );
    return [...hosts, ...members, ...objects];
}

/** Returns the lines that were removed or added between two snapshots. */
export function differences(before: readonly string[], after: readonly string[]): readonly string[] {
    return [
        ...before.filter((line) => !after.includes(line)).map((line) => `removed: ${line}`),
        ...after.filter((line) => !before.includes(line)).map((line) => `added: ${line}`),
    ];
}
