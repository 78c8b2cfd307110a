/** Makes every property of T that may be undefined optional instead. */
export type Defined<T> = { [K in keyof T as undefined extends T[K] ? never : K]: T[K] } & {
    [K in keyof T as undefined extends T[K] ? K : never]?: Exclude<T[K], undefined>;
};

/** Drops undefined properties, for objects in which a property must be absent rather than undefined. */
export function omitUndefined<T extends object>(properties: T): Defined<T> {
    return Object.fromEntries(Object.entries(properties).filter(([, value]) => value !== undefined)) as Defined<T>;
}

export function undefinedIfEmpty<T extends object>(collection: T): T | undefined {
    return Object.keys(collection).length === 0 ? undefined : collection;
}
