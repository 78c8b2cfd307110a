/** The in-memory store of a simulated cluster's Kubernetes objects. */
import type { Random } from "./random";

/** A Kubernetes object as JSON. */
export interface KubeObject {
    readonly apiVersion: string;
    readonly kind: string;
    metadata: ObjectMeta;
    spec?: Record<string, unknown>;
    status?: Record<string, unknown>;
    [field: string]: unknown;
}

export interface ObjectMeta {
    name: string;
    namespace?: string;
    uid?: string;
    resourceVersion?: string;
    generation?: number;
    creationTimestamp?: string;
    deletionTimestamp?: string;
    deletionGracePeriodSeconds?: number;
    labels?: Record<string, string>;
    annotations?: Record<string, string>;
    finalizers?: string[];
    ownerReferences?: Record<string, unknown>[];
}

/** A resource type that the API serves. */
export interface Resource {
    /** "" for the core group. */
    readonly group: string;
    readonly version: string;
    readonly plural: string;
    readonly kind: string;
    readonly namespaced: boolean;
    /**
     * Set if a CustomResourceDefinition defines the resource. The API then rejects a changed UID as Invalid, not as
     * Conflict.
     */
    readonly custom?: true;
}

export const RESOURCES = {
    namespaces: { group: "", version: "v1", plural: "namespaces", kind: "Namespace", namespaced: false },
    nodes: { group: "", version: "v1", plural: "nodes", kind: "Node", namespaced: false },
    pods: { group: "", version: "v1", plural: "pods", kind: "Pod", namespaced: true },
    configMaps: { group: "", version: "v1", plural: "configmaps", kind: "ConfigMap", namespaced: true },
    secrets: { group: "", version: "v1", plural: "secrets", kind: "Secret", namespaced: true },
    claims: {
        group: "",
        version: "v1",
        plural: "persistentvolumeclaims",
        kind: "PersistentVolumeClaim",
        namespaced: true,
    },
    volumes: { group: "", version: "v1", plural: "persistentvolumes", kind: "PersistentVolume", namespaced: false },
    budgets: {
        group: "policy",
        version: "v1",
        plural: "poddisruptionbudgets",
        kind: "PodDisruptionBudget",
        namespaced: true,
    },
    deployments: { group: "apps", version: "v1", plural: "deployments", kind: "Deployment", namespaced: true },
    replicaSets: { group: "apps", version: "v1", plural: "replicasets", kind: "ReplicaSet", namespaced: true },
    daemonSets: { group: "apps", version: "v1", plural: "daemonsets", kind: "DaemonSet", namespaced: true },
    statefulSets: { group: "apps", version: "v1", plural: "statefulsets", kind: "StatefulSet", namespaced: true },
    jobs: { group: "batch", version: "v1", plural: "jobs", kind: "Job", namespaced: true },
    leases: { group: "coordination.k8s.io", version: "v1", plural: "leases", kind: "Lease", namespaced: true },
    certificateRequests: {
        group: "certificates.k8s.io",
        version: "v1",
        plural: "certificatesigningrequests",
        kind: "CertificateSigningRequest",
        namespaced: false,
    },
    crds: {
        group: "apiextensions.k8s.io",
        version: "v1",
        plural: "customresourcedefinitions",
        kind: "CustomResourceDefinition",
        namespaced: false,
    },
    etcdMembers: {
        group: "etcd.k0sproject.io",
        version: "v1beta1",
        plural: "etcdmembers",
        kind: "EtcdMember",
        namespaced: false,
        custom: true,
    },
    controlNodes: {
        group: "autopilot.k0sproject.io",
        version: "v1beta2",
        plural: "controlnodes",
        kind: "ControlNode",
        namespaced: false,
        custom: true,
    },
} as const satisfies Readonly<Record<string, Resource>>;

export function apiVersionOf({ group, version }: Resource): string {
    return group === "" ? version : `${group}/${version}`;
}

export type StoreChange = "created" | "changed" | "deleted";

/** The objects of one cluster. As in etcd, all objects share one revision counter. */
export class ObjectStore {
    private readonly objects = new Map<string, KubeObject>();
    /** The same objects by kind, and by kind and namespace. */
    private readonly collections = new Map<string, Map<string, KubeObject>>();
    /** The pods by Node name, as kube-apiserver indexes them. */
    private readonly podsByNode = new Map<unknown, Map<string, KubeObject>>();
    private revision = 100;

    constructor(
        private readonly random: Random,
        /** Returns the current time in RFC 3339 format, in whole seconds. */
        private readonly now: () => string,
        private readonly onChange: (resource: Resource, object: KubeObject, change: StoreChange) => void,
    ) {}

    get currentRevision(): number {
        return this.revision;
    }

    get(resource: Resource, name: string, namespace?: string): KubeObject | undefined {
        return this.objects.get(keyOf(resource, name, namespace));
    }

    list(resource: Resource, namespace?: string, matches?: (object: KubeObject) => boolean): KubeObject[] {
        const prefix = namespace === undefined ? `${resource.plural}/` : `${resource.plural}/${namespace}/`;
        const keys: string[] = [];
        this.collections.get(prefix)?.forEach((object, key) => {
            if (matches?.(object) !== false) keys.push(key);
        });
        return keys.sort().map((key) => this.objects.get(key) as KubeObject);
    }

    podsOn(nodeName: string): KubeObject[] {
        const keys = [...(this.podsByNode.get(nodeName)?.keys() ?? [])];
        return keys.sort().map((key) => this.objects.get(key) as KubeObject);
    }

    /** Returns a snapshot that later changes to this store do not affect. */
    copy(): ObjectStore {
        const copy = new ObjectStore(this.random, this.now, () => undefined);
        copy.load(this);
        return copy;
    }

    /** Copies the objects of another store, without reporting changes. */
    load(other: ObjectStore): void {
        for (const [key, object] of other.objects) this.put(key, structuredClone(object));
        this.revision = other.revision;
    }

    /** Returns all objects of all kinds. */
    all(): readonly KubeObject[] {
        return [...this.objects.values()];
    }

    /** The object must not exist yet. */
    create(resource: Resource, object: Partial<KubeObject> & { metadata: ObjectMeta }): KubeObject {
        const created: KubeObject = {
            ...structuredClone(object),
            apiVersion: apiVersionOf(resource),
            kind: resource.kind,
            metadata: {
                ...structuredClone(object.metadata),
                uid: object.metadata.uid ?? this.random.uuid(),
                creationTimestamp: this.now(),
                resourceVersion: this.nextRevision(),
                generation: 1,
            },
        };
        this.put(keyOf(resource, created.metadata.name, created.metadata.namespace), created);
        this.onChange(resource, created, "created");
        return created;
    }

    /** Replaces the content of an existing object, and keeps the metadata that the server manages. */
    replace(resource: Resource, before: KubeObject, content: KubeObject): KubeObject {
        const { name, namespace, uid, creationTimestamp, deletionTimestamp, generation = 1 } = before.metadata;
        const specChanged = JSON.stringify(before.spec) !== JSON.stringify(content.spec);
        const changed: KubeObject = {
            ...structuredClone(content),
            apiVersion: before.apiVersion,
            kind: before.kind,
            metadata: {
                ...structuredClone(content.metadata),
                name,
                ...(namespace !== undefined && { namespace }),
                ...(uid !== undefined && { uid }),
                ...(creationTimestamp !== undefined && { creationTimestamp }),
                ...(deletionTimestamp !== undefined && { deletionTimestamp }),
                generation: specChanged ? generation + 1 : generation,
                resourceVersion: this.nextRevision(),
            },
        };
        this.put(keyOf(resource, name, namespace), changed);
        this.onChange(resource, changed, "changed");
        return changed;
    }

    /** Applies `change` to a copy of the object and stores the copy. Does nothing if the object does not exist. */
    update(resource: Resource, name: string, change: (object: KubeObject) => void, namespace?: string): void {
        const before = this.get(resource, name, namespace);
        if (before === undefined) return;
        const copy = structuredClone(before);
        change(copy);
        const { deletionTimestamp } = copy.metadata;
        if (deletionTimestamp !== undefined) before.metadata = { ...before.metadata, deletionTimestamp };
        this.replace(resource, before, copy);
    }

    delete(resource: Resource, name: string, namespace?: string): void {
        const key = keyOf(resource, name, namespace);
        const object = this.objects.get(key);
        if (object === undefined) return;
        for (const map of this.mapsOf(key, object)) map.delete(key);
        this.nextRevision();
        this.onChange(resource, object, "deleted");
    }

    private put(key: string, object: KubeObject): void {
        this.podsByNode.get(this.objects.get(key)?.spec?.["nodeName"])?.delete(key);
        for (const map of this.mapsOf(key, object)) map.set(key, object);
    }

    private mapsOf(key: string, { kind, spec }: KubeObject): Map<string, KubeObject>[] {
        const prefixes = [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index + 1));
        const collections = prefixes.map((prefix) => ensureIndex(this.collections, prefix));
        const byNode = kind === "Pod" ? [ensureIndex(this.podsByNode, spec?.["nodeName"])] : [];
        return [this.objects, ...collections, ...byNode];
    }

    /** Increments the revision. Public, so that a benchmark can report changes to watches without storing them. */
    nextRevision(): string {
        this.revision += 1;
        return String(this.revision);
    }
}

function ensureIndex<K>(indexes: Map<K, Map<string, KubeObject>>, key: K): Map<string, KubeObject> {
    const index = indexes.get(key) ?? new Map<string, KubeObject>();
    indexes.set(key, index);
    return index;
}

function keyOf({ plural, namespaced }: Resource, name: string, namespace = ""): string {
    return namespaced ? `${plural}/${namespace}/${name}` : `${plural}/${name}`;
}
