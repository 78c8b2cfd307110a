/** Lists the objects that k0s prunes, as k0s does: by their label, in every resource that the API server can delete. */
import { apiGroupOf, type StackObject } from "../../model/machine/manifest-files";
import { JsonReader } from "./json-reader";
import { STACK_LABEL } from "./k0s-components";
import { groupPathOf, unlessRejected } from "./owners";
import type { KubeRequester } from "./requester";

/** These inherit the label from their Service. */
const UNPRUNED_KINDS = ["v1 Endpoints", "discovery.k8s.io/v1 EndpointSlice"];

export async function listStackObjects(requester: KubeRequester): Promise<StackObject[]> {
    const objects = await listInGroup(requester, ["v1"]);
    const groups = await requester.findRaw("/apis", (json) =>
        JsonReader.of(json)
            .list("groups")
            .map((group) => group.list("versions").map((version) => version.requiredString("groupVersion"))),
    );
    for (const apiVersions of groups ?? []) objects.push(...(await listInGroup(requester, apiVersions)));
    return objects;
}

/** Skips what an aggregated API server or a conversion webhook fails to serve, so that neither blocks a join. */
async function listInGroup(requester: KubeRequester, apiVersions: readonly string[]): Promise<StackObject[]> {
    const objectsByKind = new Map<string, readonly StackObject[]>();
    for (const apiVersion of apiVersions) {
        const [path, group] = [groupPathOf(apiVersion), apiGroupOf(apiVersion)];
        const read = <T>(call: Promise<T>): Promise<T | undefined> =>
            group.includes(".") ? unlessRejected(call) : call;
        const resources = await read(requester.findRaw(path, (json) => JsonReader.of(json).list("resources")));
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
