/**
 * Limits on what a program puts into a node's inputs. The SDK applies them to plain values, because Pulumi never finishes
 * serialising a cycle. `check` applies them to resolved Outputs and to hosts files. No other code applies them, so stored
 * state of any size can be refreshed and deleted.
 */
import { asString, isObject, objectOrEmpty } from "../model/raw-object";

const MAX_DEPTH = 100;
const MAX_INLINE_FILES = 1000;
const MAX_INLINE_MIB = 32;
const MAX_CONFIG_VALUES = 100_000;
const MAX_CONFIG_MIB = 4;

const TOO_DEEP = `is nested beyond the limit of ${MAX_DEPTH} levels, or contains itself`;
const USE_SOURCE = "use source, which has no limit";
const USE_FILES = "put large manifests into files";

/** Returns an error message if the input `name` exceeds a limit. It quotes nothing, because the value may be secret. */
export function describeExcess(name: string, value: unknown): string | undefined {
    const size = { values: 0, bytes: 0 };
    const visit = (key: string, item: unknown, depth: number): string | undefined => {
        if (name === "k0sConfig") {
            size.values += 1;
            size.bytes += Buffer.byteLength(key) + Buffer.byteLength(asString(item) ?? "");
            if (size.values > MAX_CONFIG_VALUES)
                return `exceeds the limit of ${MAX_CONFIG_VALUES} values; ${USE_FILES}`;
            if (size.bytes > MAX_CONFIG_MIB * 2 ** 20)
                return `exceeds the limit of ${MAX_CONFIG_MIB} MiB; ${USE_FILES}`;
        }
        if (depth > MAX_DEPTH) return TOO_DEEP;
        for (const [childKey, child] of childrenOf(item)) {
            const excess = visit(childKey, child, depth + 1);
            if (excess !== undefined) return excess;
        }
        return undefined;
    };
    return (name === "files" ? describeInlineExcess(value) : undefined) ?? visit("", value, 0);
}

function describeInlineExcess(files: unknown): string | undefined {
    const contents = childrenOf(files).flatMap(([, file]) => asString(objectOrEmpty(file)["content"]) ?? []);
    if (contents.length > MAX_INLINE_FILES)
        return `exceeds the limit of ${MAX_INLINE_FILES} files with inline content; ${USE_SOURCE}`;
    const bytes = contents.reduce((sum, content) => sum + Buffer.byteLength(content), 0);
    return bytes > MAX_INLINE_MIB * 2 ** 20
        ? `exceeds the limit of ${MAX_INLINE_MIB} MiB of inline content; ${USE_SOURCE}`
        : undefined;
}

/** Instances of classes have no children here. An Output has no value yet, and a resource refers to its parent. */
function childrenOf(value: unknown): [key: string, child: unknown][] {
    if (Array.isArray(value)) return Object.values<unknown>(value).map((child) => ["", child]);
    const isPlain = isObject(value) && (Object.getPrototypeOf(value) ?? Object.prototype) === Object.prototype;
    return isPlain ? Object.entries(value) : [];
}
