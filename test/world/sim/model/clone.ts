/** Copies plain objects and arrays, several times faster than `structuredClone`. */
export function clone<T>(value: T): T {
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map(clone) as T;
    const copy = { ...value };
    for (const key in copy) if (typeof copy[key] === "object") copy[key] = clone(copy[key]);
    return copy;
}
