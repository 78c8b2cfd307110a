/** Lists the objects that k0s prunes, as k0s does: by their label, in every resource that the API server can delete. */
import { apiGroupOf, type ObjectId, type StackObject } from "../../model/machine/manifest-files";
import { JsonReader } from "./json-reader";
import { STACK_LABEL } from "./k0s-components";
import { groupPathOf, unlessRejected } from "./owners";
import type { KubeRequester } from "./requester";

/** These inherit the label from their Service. */
const UNPRUNED_KINDS = ["v1 Endpoints", "discovery.k8s.io/v1 EndpointSlice"];

export async function listStackObjects(requester: KubeRequester): Promise<StackObject[]> {
    const objects = await listInGroup(requester, ["v1"]);
    for (const apiVersions of await listGroups(requester)) objects.push(...(await listInGroup(requester, apiVersions)));
    return objects;
}

/** The API versions of each group but the core group. */
async function listGroups(requester: KubeRequester): Promise<string[][]> {
    const groups = await requester.findRaw("/apis", (json) =>
        JsonReader.of(json)
            .list("groups")
            .map((group) => group.list("versions").map((version) => version.requiredString("groupVersion"))),
    );
    return groups ?? [];
}

function listResources(requester: KubeRequester, apiVersion: string): Promise<readonly JsonReader[] | undefined> {
    return requester.findRaw(groupPathOf(apiVersion), (json) => JsonReader.of(json).list("resources"));
}

export async function findObjects(requester: KubeRequester, objects: readonly ObjectId[]): Promise<StackObject[]> {
    if (objects.length === 0) return [];
    const apiVersions = ["v1", ...(await listGroups(requester)).flat()];
    const resourcesByVersion = new Map<string, readonly JsonReader[]>();
    const find = async (object: ObjectId): Promise<StackObject[]> => {
        for (const apiVersion of apiVersions.filter((version) => apiGroupOf(version) === object.group)) {
            const resources = resourcesByVersion.get(apiVersion) ?? (await listResources(requester, apiVersion)) ?? [];
            resourcesByVersion.set(apiVersion, resources);
            const resource = resources.find(
                (each) => each.string("kind") === object.kind && !each.requiredString("name").includes("/"),
            );
            if (resource !== undefined) return findObject(requester, apiVersion, resource, object);
        }
        return [];
    };
    const found: StackObject[] = [];
    for (const object of objects) found.push(...((await unlessRejected(find(object))) ?? [{ ...object, stack: "" }]));
    return found;
}

async function findObject(
    requester: KubeRequester,
    apiVersion: string,
    resource: JsonReader,
    object: ObjectId,
): Promise<StackObject[]> {
    const scope = resource.boolean("namespaced") === true ? ["namespaces", object.namespace] : [];
    const segments = [...scope, resource.requiredString("name"), object.name];
    // k0s cannot apply an object without a name, or without the namespace that it needs.
    if (segments.includes("")) return [];
    const path = `${groupPathOf(apiVersion)}/${segments.map(encodeURIComponent).join("/")}`;
    const metadata = await requester.findMetadata(path, (json) => JsonReader.of(json).object("metadata"));
    if (metadata === undefined || metadata.has("deletionTimestamp")) return [];
    return [{ ...object, stack: metadata.stringMap("labels")[STACK_LABEL] ?? "" }];
}

/** Skips what an aggregated API server or a conversion webhook fails to serve, so that neither blocks a join. */
async function listInGroup(requester: KubeRequester, apiVersions: readonly string[]): Promise<StackObject[]> {
    const objectsByKind = new Map<string, readonly StackObject[]>();
    for (const apiVersion of apiVersions) {
        const [path, group] = [groupPathOf(apiVersion), apiGroupOf(apiVersion)];
        const read = <T>(call: Promise<T>): Promise<T | undefined> =>
            group.includes(".") ? unlessRejected(call) : call;
        const resources = await read(listResources(requester, apiVersion));
        for (const resource of resources ?? []) {
            const kind = resource.string("kind") ?? "";
            const isPrunable = ["list", "delete"].every((verb) => resource.strings("verbs").includes(verb));
            if (!isPrunable || objectsByKind.has(kind) || UNPRUNED_KINDS.includes(`${apiVersion} ${kind}`)) continue;
            const parse = (json: unknown): StackObject[] => parseStackObject(json, group, kind);
            const list = requester.listMetadata(`${path}/${resource.requiredString("name")}`, parse, STACK_LABEL);
            objectsByKind.set(kind, (await read(list))?.flat() ?? []);
        }
    }
    return [...objectsByKind.values()].flat();
}

function parseStackObject(json: unknown, group: string, kind: string): StackObject[] {
    const metadata = JsonReader.of(json).object("metadata");
    if (metadata.list("ownerReferences").length > 0 || metadata.has("deletionTimestamp")) return [];
    const stack = metadata.stringMap("labels")[STACK_LABEL] ?? "";
    return [
        { stack, group, kind, namespace: metadata.string("namespace") ?? "", name: metadata.requiredString("name") },
    ];
}
