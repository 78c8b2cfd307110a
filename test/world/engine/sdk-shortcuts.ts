/** Skips work of the Pulumi SDK whose result only the real engine reads. */
import Module from "node:module";

type Load = (request: string, ...rest: readonly unknown[]) => unknown;

/** The name by which `pulumi.dynamic` loads the serializer. */
const SERIALIZER = "../runtime/closure/serializeClosure";

/**
 * Gives each dynamic resource a placeholder as its `__provider`, so this process can no longer use the real engine.
 * The serializer loads TypeScript, starts the debugger and enables `node:domain`, which slows down every later callback.
 */
export function skipProviderSerialization(): void {
    const serializeFunction = () => Promise.resolve({ text: "// not serialized", containsSecrets: false });
    const loader = Module as unknown as { _load: Load };
    const load = loader._load;
    loader._load = function (request, ...rest) {
        return request === SERIALIZER ? { serializeFunction } : load.call(this, request, ...rest);
    };
}

/** The SDK formats a stack trace for each output of each resource. */
export function withoutStackTraces(action: () => void): void {
    const { stackTraceLimit } = Error;
    if (process.env["SCENE_TRACE"] === undefined) Error.stackTraceLimit = 0;
    try {
        action();
    } finally {
        Error.stackTraceLimit = stackTraceLimit;
    }
}
