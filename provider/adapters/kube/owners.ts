/** Reads the owner of a pod, whatever its kind. API discovery supplies the path of a custom resource. */
import { recover } from "../../basics/errors";
import {
    isBuiltIn,
    type OwnerObject,
    type ReplicaFailure,
    type WorkloadOwner,
    workloadName,
} from "../../model/drains/workloads";
import { parseSelectorRequirements } from "./budgets";
import { type Collection, collectionsOf } from "./collection";
import { KubeError } from "./errors";
import { JsonReader } from "./json-reader";
import { findCondition } from "./parse";
import { parseQuantity } from "./placement";
import type { KubeRequester, Parse } from "./requester";

/** After this many single reads of one kind in one namespace, `controllerOf` lists the rest. */
const MAX_SINGLE_READS = 10;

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

interface Owned {
    readonly name: string;
    readonly owner: WorkloadOwner | undefined;
}

export class OwnerClient {
    private readonly resourcesByApiVersion = new Map<string, readonly ApiResource[]>();
    /** By `keyOf` the owned object. */
    private readonly controllers = new Map<string, WorkloadOwner | undefined>();
    /** By `keyOf` an object without a name. */
    private readonly kinds = new Map<string, { reads: number; listing?: Promise<void> }>();
    private readonly statefulSetsAt: (path: string) => Collection<Owned>;

    constructor(protected readonly requester: KubeRequester) {
        this.statefulSetsAt = collectionsOf(requester, parseOwned);
    }

    /** Undefined if the API server does not serve the owner's kind, or fails to return a custom resource. */
    async findOwner(owner: WorkloadOwner): Promise<OwnerObject | undefined> {
        const object = await (isBuiltIn(owner) ? this.findBuiltIn(owner) : unlessRejected(this.findCustom(owner)));
        if (object?.isDeleted === false) this.controllers.set(keyOf(owner), object.owner);
        return object;
    }

    async controllerOf(owner: WorkloadOwner): Promise<WorkloadOwner | undefined> {
        const [key, kindKey] = [keyOf(owner), keyOf({ ...owner, name: "" })];
        if (this.controllers.has(key)) return this.controllers.get(key);
        const kind = this.kinds.getOrInsert(kindKey, { reads: 0 });
        kind.reads += 1;
        // Whatever a failed list omits is read singly.
        if (kind.reads > MAX_SINGLE_READS)
            await (kind.listing ??= recover(this.listControllers(owner), "any", () => undefined));
        if (!this.controllers.has(key)) await this.findOwner(owner);
        return this.controllers.get(key);
    }

    async statefulSetsOf(controller: WorkloadOwner): Promise<WorkloadOwner[]> {
        const { namespace } = controller;
        const path = `/apis/apps/v1/namespaces/${encodeURIComponent(namespace)}/statefulsets`;
        return (await this.statefulSetsAt(path).read())
            .filter(({ owner }) => owner !== undefined && workloadName(owner) === workloadName(controller))
            .map(({ name }) => ({ apiVersion: "apps/v1", kind: "StatefulSet", namespace, name }));
    }

    private async listControllers(example: WorkloadOwner): Promise<void> {
        const resource = await this.resourceOf(example);
        if (resource === undefined) return;
        const parse: Parse<Owned> = (json) => parseOwned(json, example.namespace);
        for (const { name, owner } of await this.requester.listRaw(pathOf({ ...example, name: "" }, resource), parse))
            this.controllers.set(keyOf({ ...example, name }), owner);
    }

    private async findBuiltIn(owner: WorkloadOwner): Promise<OwnerObject> {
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
            ...(owner.kind === "ReplicaSet" && { replicaFailure: parseReplicaFailure(spec, object.object("status")) }),
        };
    }

    private async findCustom(owner: WorkloadOwner): Promise<OwnerObject | undefined> {
        const resource = await this.resourceOf(owner);
        if (resource === undefined) return undefined;
        const path = pathOf(owner, resource);
        const metadata = (await this.read(path))?.object("metadata");
        if (metadata === undefined || metadata.has("deletionTimestamp")) return DELETED;
        const hasScale = (await this.discover(owner.apiVersion)).some(({ name }) => name === `${resource.name}/scale`);
        const scale = hasScale ? await unlessRejected(this.read(`${path}/scale`)) : undefined;
        return {
            ...DELETED,
            isDeleted: false,
            // A Scale omits a count of 0.
            replicas: scale && (scale.object("spec").integer("replicas") ?? 0),
            owner: parseControllingOwner(metadata, owner.namespace),
        };
    }

    private async resourceOf(owner: WorkloadOwner): Promise<ApiResource | undefined> {
        return (await this.discover(owner.apiVersion)).find(
            ({ name, kind }) => kind === owner.kind && !name.includes("/"),
        );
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

function parseReplicaFailure(spec: JsonReader, status: JsonReader): ReplicaFailure | undefined {
    const condition = findCondition(status, "ReplicaFailure");
    const lacksPods = (status.integer("replicas") ?? 0) < (spec.integer("replicas") ?? 1);
    if (condition?.string("status") !== "True" || !lacksPods) return undefined;
    const message = condition.string("message") ?? "";
    // As in `used: cpu=3,pods=4, limited: cpu=2,pods=4`. A quota that was lowered below its use admits no replacement.
    const [used = [], limits = []] = ["used", "limited"].map((field) =>
        new RegExp(`, ${field}: (\\S+)`)
            .exec(message)?.[1]
            ?.match(/(?<==)[^,]+/g)
            ?.map(parseQuantity),
    );
    const isOverdrawn = used.some((amount, index) => amount > (limits[index] ?? Infinity));
    return { message, isFreedByEviction: message.includes("exceeded quota") && !isOverdrawn };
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
    const segments = [...(resource.isNamespaced ? ["namespaces", namespace] : []), resource.name, name].filter(Boolean);
    return `${groupPathOf(apiVersion)}/${segments.map(encodeURIComponent).join("/")}`;
}

function keyOf(owner: WorkloadOwner): string {
    return `${owner.apiVersion} ${workloadName(owner)}`;
}

function parseOwned(json: unknown, namespace?: string): Owned {
    const metadata = JsonReader.of(json).object("metadata");
    return { name: metadata.requiredString("name"), owner: parseControllingOwner(metadata, namespace) };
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
