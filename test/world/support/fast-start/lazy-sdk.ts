/** Defers the loading of the slowest modules of the Pulumi SDK. */
import Module from "node:module";

type Exports = Record<string | symbol, (...args: readonly unknown[]) => unknown>;
type Load = (request: string, ...more: readonly unknown[]) => Exports;

/**
 * The modules of the SDK's closure serializer, which load npm's libraries and enable the debugger. The SDK re-exports
 * their functions at load time, so reading an export must not load the module; only calling it does.
 */
const CLOSURES = new Set(["./closure/serializeClosure", "./closure/codePaths"]);
const TYPESCRIPT = "../../typescript-shim";

/** Loads the SDK's closure serializer on first use. It costs each process 0.8 s of CPU time, and few processes need it. */
export function loadSdkLazily(): void {
    const loader = Module as unknown as { _load: Load };
    const eager = loader._load;
    loader._load = function (request, ...more) {
        const load = (): Exports => eager.call(this, request, ...more);
        if (request === TYPESCRIPT) return new Proxy({}, { get: (_, name) => load()[name] });
        if (!CLOSURES.has(request)) return load();
        return new Proxy(
            {},
            {
                get:
                    (_, name): Exports[string] =>
                    (...args) =>
                        load()[name]?.(...args),
            },
        );
    };
}
