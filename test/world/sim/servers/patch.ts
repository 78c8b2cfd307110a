/** Applies JSON patches (RFC 6902) and merge patches (RFC 7386) for the simulated API server. */
import { valueAt } from "./api-request";

interface PatchOperation {
    readonly op: string;
    readonly path: string;
    readonly value?: unknown;
}

/** Applies a patch to a copy of the object. Throws if a JSON patch does not match the object. */
export function applyPatch(contentType: string, object: unknown, patch: unknown): unknown {
    if (contentType.includes("strategic-merge-patch")) throw new Error("strategic merge patches are not simulated");
    const copy = structuredClone(object);
    if (!contentType.startsWith("application/json-patch+json")) return mergePatch(copy, patch);
    for (const operation of patch as PatchOperation[]) applyOperation(copy, operation);
    return copy;
}

function mergePatch(target: unknown, patch: unknown): unknown {
    if (!isObject(patch)) return patch;
    const result = isObject(target) ? target : {};
    for (const [key, value] of Object.entries(patch)) {
        if (value === null) Reflect.deleteProperty(result, key);
        else result[key] = mergePatch(result[key], value);
    }
    return result;
}

function applyOperation(target: unknown, { op, path, value = null }: PatchOperation): void {
    const [, ...keys] = path.split("/").map((segment) => segment.replaceAll("~1", "/").replaceAll("~0", "~"));
    const parent = valueAt(target, keys.slice(0, -1));
    const key = keys.at(-1) ?? "";
    const missingPath = `the path ${path} does not exist`;
    if (op === "test") {
        if (!isObject(parent) && !Array.isArray(parent)) throw new Error(missingPath);
        const actual = valueAt(target, keys) ?? null;
        if (JSON.stringify(actual) !== JSON.stringify(value)) throw new Error(`test ${path} failed`);
    } else if (op === "add") {
        const index = key === "-" && Array.isArray(parent) ? parent.length : Number(key);
        if (isObject(parent)) parent[key] = value;
        else if (Array.isArray(parent) && index >= 0 && index <= parent.length) parent.splice(index, 0, value);
        else throw new Error(missingPath);
    } else if (op === "remove") {
        if (isObject(parent) && key in parent) Reflect.deleteProperty(parent, key);
        else if (Array.isArray(parent) && key in parent) parent.splice(Number(key), 1);
        else throw new Error(missingPath);
    } else throw new Error(`the operation ${op} is not simulated`);
}

function isObject(value: unknown): value is Record<string, unknown> {
    return typeof value === "object" && value !== null && !Array.isArray(value);
}
