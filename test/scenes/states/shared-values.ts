/** Stores the values that recordings repeat only once. Each is replaced by `{ "$shared": HASH }`. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";

/** By hash. A shared value may refer to others. */
export type SharedValues = Record<string, unknown>;

/** A shorter value is not worth a reference. */
const MIN_LENGTH = 80;

const hashOf = (value: unknown): string => hash("sha256", JSON.stringify(value)).slice(0, 12);

export function shareRepeats(documents: readonly unknown[]): { texts: string[]; shared: SharedValues } {
    const [seen, repeated] = [new Set<string>(), new Set<string>()];
    // Walks the documents, without entering a value for a second time.
    JSON.stringify(documents, (_, value: unknown) => {
        if (JSON.stringify(value).length < MIN_LENGTH) return undefined;
        const key = hashOf(value);
        (seen.has(key) ? repeated : seen).add(key);
        return repeated.has(key) ? undefined : value;
    });
    const shared: SharedValues = {};
    const encode = (document: unknown): string =>
        JSON.stringify(document, (_, value: unknown) => {
            const key = hashOf(value);
            if (value === document || !repeated.has(key)) return value;
            shared[key] ??= JSON.parse(encode(value));
            return { $shared: key };
        });
    return { texts: documents.map(encode), shared };
}

/** The hash also proves that nobody has edited a shared value. */
export function parseWithShared(text: string, shared: SharedValues): unknown {
    return JSON.parse(text, (_, value: { $shared?: string } | null) => {
        const key = value?.$shared;
        if (key === undefined) return value;
        const expanded = parseWithShared(JSON.stringify(shared[key] ?? null), shared);
        assert.equal(hashOf(expanded), key, `the shared value ${key} is missing or has changed`);
        return expanded;
    });
}
