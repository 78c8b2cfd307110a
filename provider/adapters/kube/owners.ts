/** Reads the owner of a pod, whatever its kind. API discovery supplies the path of a custom resource. */
import { isBuiltIn, type OwnerObject, type WorkloadOwner, workloadName } from "../../model/drains/workloads";
import { parseSelectorRequirements } from "./budgets";
import { KubeError } from "./errors";
import { JsonReader } from "./json-reader";
import type { KubeRequester } from "./requester";

const DELETED: OwnerObject = {
    isDeleted: true,
    replicas: 0,
    minReadySeconds: 0,
    selector: [],
    owner: undefined,
    isOrdered: false,
};

/** An entry of an APIResourceList. */
interface ApiResource {
    /** The plural, such as `clusters`, or a subresource, such as `clusters/scale`. */
    readonly name: string;
    readonly kind: string;
    readonly isNamespaced: boolean;
}

export class OwnerClient {
    private readonly resourcesByApiVersion = new Map<string, readonly ApiResource[]>();

    constructor(protected readonly requester: KubeRequester) {}

    /** Undefined if the API server does not serve the owner's kind, or fails to return a custom resource. */
    async findOwner(owner: WorkloadOwner): Promise<OwnerObject | undefined> {
        if (!isBuiltIn(owner)) return unlessRejected(this.findCustom(owner));
        const object = await this.read(builtInPathOf(owner));
        if (object === undefined || object.object("metadata").has("deletionTimestamp")) return DELETED;
        const spec = object.object("spec");
        return {
            isDeleted: false,
            replicas: spec.integer("replicas") ?? 1,
            minReadySeconds: spec.integer("minReadySeconds") ?? 0,
            selector: parseSelectorRequirements(spec.object("selector")),
            podLabels: spec.object("template").object("metadata").stringMap("labels"),
            owner: parseControllingOwner(object.object("metadata")),
            isOrdered: owner.kind === "StatefulSet" && spec.string("podManagementPolicy") !== "Parallel",
        };
    }

    async statefulSetsOf(controller: WorkloadOwner): Promise<WorkloadOwner[]> {
        const { namespace } = controller;
        const path = `/apis/apps/v1/namespaces/${encodeURIComponent(namespace)}/statefulsets`;
        const sets = await this.requester.listRaw(path, (json) => {
            const metadata = JsonReader.of(json).object("metadata");
            return { name: metadata.requiredString("name"), owner: parseControllingOwner(metadata) };
        });
        return sets
            .filter(({ owner }) => owner !== undefined && workloadName(owner) === workloadName(controller))
            .map(({ name }) => ({ apiVersion: "apps/v1", kind: "StatefulSet", namespace, name }));
    }

    private async findCustom(owner: WorkloadOwner): Promise<OwnerObject | undefined> {
        const resources = await this.discover(owner.apiVersion);
        const resource = resources.find(({ name, kind }) => kind === owner.kind && !name.includes("/"));
        if (resource === undefined) return undefined;
        const path = pathOf(owner, resource);
        const metadata = (await this.read(path))?.object("metadata");
        if (metadata === undefined || metadata.has("deletionTimestamp")) return DELETED;
        const hasScale = resources.some(({ name }) => name === `${resource.name}/scale`);
        const scale = hasScale ? await unlessRejected(this.read(`${path}/scale`)) : undefined;
        return {
            ...DELETED,
            isDeleted: false,
            // A Scale omits a count of 0.
            replicas: scale && (scale.object("spec").integer("replicas") ?? 0),
            owner: parseControllingOwner(metadata, owner.namespace),
        };
    }

    private async discover(apiVersion: string): Promise<readonly ApiResource[]> {
        const known = this.resourcesByApiVersion.get(apiVersion);
        if (known !== undefined) return known;
        const list = await this.read(groupPathOf(apiVersion));
        if (list === undefined) return [];
        const resources = list.list("resources").map((resource) => ({
            name: resource.requiredString("name"),
            kind: resource.string("kind") ?? "",
            isNamespaced: resource.boolean("namespaced") === true,
        }));
        this.resourcesByApiVersion.set(apiVersion, resources);
        return resources;
    }

    private read(path: string): Promise<JsonReader | undefined> {
        return this.requester.findRaw(path, (json) => JsonReader.of(json));
    }
}

/** A conversion webhook or an aggregated API server may be down, for example because the drain has evicted it. */
export async function unlessRejected<T>(request: Promise<T>): Promise<T | undefined> {
    try {
        return await request;
    } catch (error) {
        if (error instanceof KubeError) return undefined;
        throw error;
    }
}

export function groupPathOf(apiVersion: string): string {
    return `/${apiVersion.includes("/") ? "apis" : "api"}/${apiVersion.split("/").map(encodeURIComponent).join("/")}`;
}

export function builtInPathOf(owner: WorkloadOwner): string {
    return pathOf(owner, { name: `${owner.kind.toLowerCase()}s`, isNamespaced: true });
}

function pathOf({ apiVersion, namespace, name }: WorkloadOwner, resource: Omit<ApiResource, "kind">): string {
    const segments = [...(resource.isNamespaced ? ["namespaces", namespace] : []), resource.name, name];
    return `${groupPathOf(apiVersion)}/${segments.map(encodeURIComponent).join("/")}`;
}

/** `namespace` must be given for a cluster-scoped object. */
export function parseControllingOwner(metadata: JsonReader, namespace?: string): WorkloadOwner | undefined {
    const owner = metadata.list("ownerReferences").find((reference) => reference.boolean("controller") === true);
    if (owner === undefined) return undefined;
    return {
        apiVersion: owner.requiredString("apiVersion"),
        kind: owner.requiredString("kind"),
        namespace: namespace ?? metadata.requiredString("namespace"),
        name: owner.requiredString("name"),
    };
}
