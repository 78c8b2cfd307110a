/** The in-memory store of a simulated cluster's Kubernetes objects. */
import { omitUndefined } from "../../../../provider/basics/omit-undefined";
import { clone } from "./clone";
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

/** An object to create. The store adds the API version and the kind. */
export type NewObject = Partial<KubeObject> & { metadata: ObjectMeta };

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
    namespaces: builtIn("v1", "namespaces", "Namespace", "Cluster"),
    nodes: builtIn("v1", "nodes", "Node", "Cluster"),
    pods: builtIn("v1", "pods", "Pod", "Namespaced"),
    events: builtIn("v1", "events", "Event", "Namespaced"),
    configMaps: builtIn("v1", "configmaps", "ConfigMap", "Namespaced"),
    services: builtIn("v1", "services", "Service", "Namespaced"),
    secrets: builtIn("v1", "secrets", "Secret", "Namespaced"),
    claims: builtIn("v1", "persistentvolumeclaims", "PersistentVolumeClaim", "Namespaced"),
    volumes: builtIn("v1", "persistentvolumes", "PersistentVolume", "Cluster"),
    storageClasses: builtIn("storage.k8s.io/v1", "storageclasses", "StorageClass", "Cluster"),
    volumeAttachments: builtIn("storage.k8s.io/v1", "volumeattachments", "VolumeAttachment", "Cluster"),
    csiNodes: builtIn("storage.k8s.io/v1", "csinodes", "CSINode", "Cluster"),
    runtimeClasses: builtIn("node.k8s.io/v1", "runtimeclasses", "RuntimeClass", "Cluster"),
    budgets: builtIn("policy/v1", "poddisruptionbudgets", "PodDisruptionBudget", "Namespaced"),
    deployments: builtIn("apps/v1", "deployments", "Deployment", "Namespaced"),
    replicaSets: builtIn("apps/v1", "replicasets", "ReplicaSet", "Namespaced"),
    daemonSets: builtIn("apps/v1", "daemonsets", "DaemonSet", "Namespaced"),
    statefulSets: builtIn("apps/v1", "statefulsets", "StatefulSet", "Namespaced"),
    jobs: builtIn("batch/v1", "jobs", "Job", "Namespaced"),
    leases: builtIn("coordination.k8s.io/v1", "leases", "Lease", "Namespaced"),
    certificateRequests: builtIn(
        "certificates.k8s.io/v1",
        "certificatesigningrequests",
        "CertificateSigningRequest",
        "Cluster",
    ),
    crds: builtIn("apiextensions.k8s.io/v1", "customresourcedefinitions", "CustomResourceDefinition", "Cluster"),
    etcdMembers: customResource("etcd.k0sproject.io/v1beta1", "etcdmembers", "EtcdMember", "Cluster"),
    controlNodes: customResource("autopilot.k0sproject.io/v1beta2", "controlnodes", "ControlNode", "Cluster"),
} as const;

function builtIn(apiVersion: string, plural: string, kind: string, scope: "Cluster" | "Namespaced"): Resource {
    const [version = "", group = ""] = apiVersion.split("/").reverse();
    return { group, version, plural, kind, namespaced: scope === "Namespaced" };
}

export function customResource(...definition: Parameters<typeof builtIn>): Resource {
    return { ...builtIn(...definition), custom: true };
}

export function apiVersionOf({ group, version }: Resource): string {
    return group === "" ? version : `${group}/${version}`;
}

export type StoreChange = "created" | "changed" | "deleted";

/** The objects of one cluster. As in etcd, all objects share one revision counter. */
export class ObjectStore {
    /** All objects by key: `<plural>/<name>`, or `<plural>/<namespace>/<name>`. */
    private readonly objects = new Map<string, KubeObject>();
    /** The same objects by key prefix: `<plural>/`, and `<plural>/<namespace>/`. */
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
    load(source: ObjectStore): void {
        for (const [key, object] of source.objects) this.put(key, clone(object));
        this.revision = source.revision;
    }

    /** Returns all objects of all kinds. */
    all(): readonly KubeObject[] {
        return [...this.objects.values()];
    }

    /** The object must not exist yet. */
    create(resource: Resource, object: NewObject): KubeObject {
        const created: KubeObject = {
            ...clone(object),
            apiVersion: apiVersionOf(resource),
            kind: resource.kind,
            metadata: {
                ...clone(object.metadata),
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
            ...clone(content),
            apiVersion: before.apiVersion,
            kind: before.kind,
            metadata: {
                ...clone(content.metadata),
                ...omitUndefined({ name, namespace, uid, creationTimestamp, deletionTimestamp }),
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
        const copy = clone(before);
        change(copy);
        const { deletionTimestamp } = copy.metadata;
        // `replace` keeps the stored deletionTimestamp, so a new timestamp must be stored first.
        if (deletionTimestamp !== undefined) before.metadata = { ...before.metadata, deletionTimestamp };
        this.replace(resource, before, copy);
    }

    /** Merges the fields into the status of the object, if the object exists. */
    patchStatus(resource: Resource, name: string, fields: Record<string, unknown>, namespace?: string): void {
        this.update(resource, name, (object) => (object.status = { ...object.status, ...fields }), namespace);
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

    /** Returns every map in which the object belongs. */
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
