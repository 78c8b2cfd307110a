/** Applies JSON patches, merge patches and strategic merge patches for the simulated API server. */

type Json = null | boolean | number | string | Json[] | { [key: string]: Json };
type JsonObject = { [key: string]: Json };

/** The field that identifies the items of each list in a strategic merge patch. */
const MERGE_KEYS: Readonly<Record<string, string>> = { conditions: "type", addresses: "type", containers: "name" };

/** Applies a patch to a copy of the object. Throws if a JSON patch does not match the object. */
export function applyPatch(contentType: string, object: unknown, patch: unknown): unknown {
    const copy = structuredClone(object) as Json;
    if (contentType.startsWith("application/json-patch+json")) return jsonPatch(copy, patch as Operation[]);
    return mergePatch(copy, patch as Json, contentType.startsWith("application/strategic-merge-patch+json"));
}

function mergePatch(target: Json, patch: Json, strategic: boolean): Json {
    if (!isObject(patch)) return patch;
    const result: JsonObject = isObject(target) ? target : {};
    for (const [key, value] of Object.entries(patch)) {
        const mergeKey = MERGE_KEYS[key];
        const before = result[key] ?? null;
        if (value === null) Reflect.deleteProperty(result, key);
        else if (strategic && mergeKey !== undefined && Array.isArray(value) && Array.isArray(before)) {
            result[key] = mergeLists(before, value, mergeKey);
        } else result[key] = mergePatch(before, value, strategic);
    }
    return result;
}

function mergeLists(before: Json[], patch: Json[], key: string): Json[] {
    const result = [...before];
    for (const item of patch) {
        const index = result.findIndex((other) => isObject(other) && isObject(item) && other[key] === item[key]);
        if (index < 0) result.push(item);
        else result[index] = mergePatch(result[index] ?? null, item, true);
    }
    return result;
}

interface Operation {
    readonly op: string;
    readonly path: string;
    readonly value?: Json;
}

function jsonPatch(target: Json, operations: readonly Operation[]): Json {
    for (const { op, path, value = null } of operations) {
        const segments = path
            .split("/")
            .slice(1)
            .map((segment) => segment.replaceAll("~1", "/").replaceAll("~0", "~"));
        const last = segments.pop();
        const parent = segments.reduce<Json>((node, segment) => childOf(node, segment), target);
        if (last !== undefined && Array.isArray(parent)) {
            patchList(parent, { op, path, value }, last);
            continue;
        }
        if (last === undefined || !isObject(parent)) throw new Error(`the path ${path} does not exist`);
        if (op === "test") {
            if (JSON.stringify(parent[last] ?? null) !== JSON.stringify(value)) throw new Error(`test ${path} failed`);
        } else if (op === "remove") {
            if (!(last in parent)) throw new Error(`the path ${path} does not exist`);
            Reflect.deleteProperty(parent, last);
        } else if (op === "add" || op === "replace") parent[last] = value;
        else throw new Error(`the operation ${op} is not simulated`);
    }
    return target;
}

function patchList(list: Json[], { op, path, value = null }: Operation, segment: string): void {
    const index = segment === "-" ? list.length : Number(segment);
    if (!(index >= 0 && index <= list.length - (op === "add" ? 0 : 1)))
        throw new Error(`the path ${path} does not exist`);
    if (op === "test") {
        if (JSON.stringify(list[index]) !== JSON.stringify(value)) throw new Error(`test ${path} failed`);
    } else if (op === "add") list.splice(index, 0, value);
    else if (op === "remove") list.splice(index, 1);
    else throw new Error(`the operation ${op} is not simulated in a list`);
}

function childOf(node: Json, segment: string): Json {
    if (Array.isArray(node)) return node[Number(segment)] ?? null;
    return isObject(node) ? (node[segment] ?? null) : null;
}

function isObject(value: Json): value is JsonObject {
    return typeof value === "object" && value !== null && !Array.isArray(value);
}
