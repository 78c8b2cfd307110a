/** Removals of the worker w1 beside other people's Nodes and workloads, and a meter for their API traffic. */
import assert from "node:assert/strict";
import type { DrainRule } from "pulumi-mke";
import type { Scene, SceneStart } from "../engine/scene";
import { RESOURCES } from "../sim";
import { CLOUDNATIVE_PG, defineResource, VIRTUAL_MACHINE } from "../sim/apps/custom-resources";
import { type AppOptions, ownedBy } from "../sim/apps/manifests";
import type { KubeObject, Resource } from "../sim/model/store";

export const REMOVAL_START: SceneStart = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1 w2 w3 w4" } };

const NAMESPACE = "prod";
const DB = { name: "db", namespace: NAMESPACE, on: ["w1", "w2", "w3"], readiness: "probe" } as const;
const OPERATOR_DB: AppOptions = { ...CLOUDNATIVE_PG, ...DB, volume: "network" };
const CUSTOM_KIND = { apiVersion: "example.com/v1", kind: "Cache", hasScale: true };
const WORKLOADS_PER_NODE = 2;
const PODS_PER_WORKLOAD = 3;
/** Stands for the fields that make a real pod or workload several KiB large. */
const PADDING = { padding: "x".repeat(3000) };

export interface RemovalCase {
    /** Adds what runs on w1. */
    readonly prepare: (scene: Scene) => unknown;
    /** Default: the pool loses w1. */
    readonly pool?: string;
    readonly rule?: DrainRule;
    /** Default: all other workloads share the namespace of w1's. */
    readonly hasManyNamespaces?: true;
    /** The other Nodes accept any pod, but have no free CPU. Default: they are tainted. */
    readonly isFull?: true;
}

export const REMOVAL_CASES = {
    "an operator's pod": { prepare: ({ apps }) => apps.add(OPERATOR_DB) },
    "an operator's pod among many namespaces": {
        prepare: ({ apps }) => apps.add(OPERATOR_DB),
        hasManyNamespaces: true,
    },
    "the pods of five operators": {
        prepare: ({ apps }) => [1, 2, 3, 4, 5].map((index) => apps.add({ ...OPERATOR_DB, name: `db${index}` })),
    },
    "a virtual machine": { prepare: ({ apps }) => apps.add({ ...VIRTUAL_MACHINE, ...DB, on: ["w1"] }) },
    "an operator's StatefulSets, whose volume is recreated": {
        prepare: ({ apps }) =>
            DB.on.map((node, index) => {
                const parent = { apiVersion: "example.com/v1", kind: "Database", name: "db" };
                return apps.add({
                    ...DB,
                    name: `db-a${index}`,
                    kind: "StatefulSet",
                    parent,
                    on: [node],
                    volume: "local",
                });
            }),
        rule: { volumes: "recreate", synced: "ready" },
    },
    "a volume that moves": {
        prepare: ({ apps }) => apps.add({ ...DB, kind: "StatefulSet", on: ["w1"], volume: "local" }),
        rule: { volumes: "move" },
    },
    "a budget with an empty selector": { prepare: (scene) => addBudgetedApp(scene, {}) },
    "a budget with a wide expression": {
        prepare: (scene) => addBudgetedApp(scene, { matchExpressions: [{ key: "app", operator: "Exists" }] }),
    },
    "a single replica with anti-affinity, in a replacement": {
        prepare: ({ apps }) => apps.add({ ...DB, on: ["w1"], antiAffinity: true }),
        pool: "w2 w3 w4 w5",
    },
    "a pod that only the last Nodes suit": {
        prepare({ apps }) {
            for (const name of ["w1", "w4"]) apps.label(name, { disk: "ssd" });
            apps.add({ ...DB, on: ["w1"], nodeSelector: { disk: "ssd" } });
        },
    },
    "a pod in a full cluster": {
        prepare: ({ apps }) => apps.add({ ...DB, kind: "StatefulSet", on: ["w1"], volume: "network", cpu: 1 }),
        isFull: true,
    },
    "a volume that moves in a full cluster": {
        prepare: ({ apps }) => apps.add({ ...DB, kind: "StatefulSet", on: ["w1"], volume: "local", cpu: 1 }),
        rule: { volumes: "move" },
        isFull: true,
        hasManyNamespaces: true,
    },
    "an operator's pod on a cordoned Node": {
        prepare({ apps, sim }) {
            apps.add(OPERATOR_DB);
            sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => {
                node.spec = { ...node.spec, unschedulable: true };
            });
        },
        hasManyNamespaces: true,
    },
} satisfies Record<string, RemovalCase>;

export type RemovalName = keyof typeof REMOVAL_CASES;

/** The size counts uncompressed bodies. */
export type Traffic = Record<"requests" | "kibibytes", number>;

/** Removes w1 beside this many other workloads. Returns the traffic without the largest list of each kind. */
export async function measureRemoval(scene: Scene, name: RemovalName, workloadCount: number): Promise<Traffic> {
    const removal: RemovalCase = REMOVAL_CASES[name];
    const { prepare, pool = "w2 w3 w4", rule } = removal;
    const all = { drain: { rules: rule ? [rule] : [] } };
    if (rule) await scene.up({ all });
    addNeighbours(scene, workloadCount, removal);
    prepare(scene);
    await scene.wait(120);
    const traffic = await meter(scene, () => scene.up({ pools: { pool }, all }));
    assert.deepEqual(scene.erased, ["w1"]);
    return traffic;
}

async function meter({ sim }: Scene, action: () => Promise<void>): Promise<Traffic> {
    const total: Traffic = { requests: 0, kibibytes: 0 };
    const listsByToken = new Map<string | null, Traffic>();
    const largestLists = new Map<string, Traffic>();
    sim.api.onResponse = ({ url, body: sent }, body) => {
        const { pathname, searchParams } = new URL(url, "https://api");
        const list = listsByToken.get(searchParams.get("continue")) ?? { requests: 0, kibibytes: 0 };
        for (const sum of [total, list]) {
            sum.requests += 1;
            sum.kibibytes += (sent.length + body.length) / 1024;
        }
        if (!searchParams.has("limit")) return;
        const token = (JSON.parse(body) as { metadata: { continue?: string } }).metadata.continue;
        if (token !== undefined) listsByToken.set(token, list);
        const kind = pathname.replace(/.*\//, "");
        if (list.kibibytes > (largestLists.get(kind)?.kibibytes ?? 0)) largestLists.set(kind, list);
    };
    await action();
    sim.api.onResponse = undefined;
    const withoutLists = (field: keyof Traffic): number =>
        [...largestLists.values()].reduce((rest, list) => rest - list[field], total[field]);
    return { requests: withoutLists("requests"), kibibytes: withoutLists("kibibytes") };
}

function addBudgetedApp({ apps, sim }: Scene, selector: object): void {
    apps.add(DB);
    const status = { observedGeneration: 1, disruptionsAllowed: 1, currentHealthy: 3, desiredHealthy: 2 };
    const metadata = { name: "all", namespace: NAMESPACE };
    sim.cluster.store.create(RESOURCES.budgets, { metadata, spec: { selector, maxUnavailable: 1 }, status });
}

/** Adds Nodes with Deployments, StatefulSets, Jobs, custom resources and bare pods, which nothing simulates. */
export function addNeighbours(
    { sim }: Scene,
    workloadCount: number,
    { hasManyNamespaces, isFull }: Partial<RemovalCase> = {},
): void {
    const { store } = sim.cluster;
    const conditions = [{ type: "Ready", status: "True", lastTransitionTime: "2020-01-01T00:00:00Z" }];
    const ownerChains: readonly (readonly Resource[])[] = [
        [RESOURCES.deployments, RESOURCES.replicaSets],
        [RESOURCES.statefulSets],
        [RESOURCES.jobs],
        [defineResource(store, CUSTOM_KIND)],
        [],
    ];
    const daemonPods = [...store.podsOn("w2")];
    const addNode = (name: string): void => {
        const node = store.create(RESOURCES.nodes, {
            metadata: { name },
            spec: { taints: isFull ? [] : [{ key: "dedicated", effect: "NoSchedule" }] },
            status: { conditions, allocatable: { cpu: "0" } },
        });
        // A removal gives a Node that has just registered time to get its labels.
        Object.assign(node.metadata, {
            creationTimestamp: store.get(RESOURCES.nodes, "w1")?.metadata.creationTimestamp,
        });
        for (const { metadata, spec, status = {} } of daemonPods) {
            const { uid: _uid, ...shared } = metadata;
            const copy = { ...shared, name: `${metadata.name}-${name}` };
            store.create(RESOURCES.pods, { metadata: copy, spec: { ...spec, nodeName: name }, status });
        }
    };
    const addWorkload = (index: number): void => {
        const nodeName = `other-${Math.floor(index / WORKLOADS_PER_NODE)}`;
        if (index % WORKLOADS_PER_NODE === 0) addNode(nodeName);
        const name = `other-${index}`;
        const labels = { app: name };
        const metadata = { name, namespace: hasManyNamespaces ? name : NAMESPACE, labels, annotations: PADDING };
        let owner: KubeObject | undefined;
        const create = (resource: Resource, suffix: string, content: object): KubeObject =>
            store.create(resource, {
                ...content,
                metadata: { ...metadata, name: name + suffix, ...(owner && { ownerReferences: ownedBy(owner) }) },
            });
        create(RESOURCES.services, "", { spec: { selector: labels } });
        for (const resource of ownerChains[index % ownerChains.length] ?? [])
            owner = create(resource, "", { spec: { replicas: PODS_PER_WORKLOAD, selector: { matchLabels: labels } } });
        for (let replica = 0; replica < PODS_PER_WORKLOAD; replica += 1)
            create(RESOURCES.pods, `-${replica}`, {
                spec: { nodeName, containers: [{ name: "main", image: name }] },
                status: { phase: "Running", conditions },
            });
    };
    sim.world.runAtomically(() => {
        for (let index = 0; index < workloadCount; index += 1) addWorkload(index);
    });
}
