/** Defers the loading of the slowest modules of the Pulumi SDK. */
import Module from "node:module";

type Exports = Record<string | symbol, (...args: readonly unknown[]) => unknown>;
type Load = (request: string, ...rest: readonly unknown[]) => Exports;

/**
 * The modules of the SDK's closure serializer, which load npm's libraries and enable the debugger. The SDK re-exports
 * their functions at load time, so reading an export must not load the module; only calling it does.
 */
const CLOSURE_MODULES = new Set(["./closure/serializeClosure", "./closure/codePaths"]);
const TYPESCRIPT_MODULE = "../../typescript-shim";

/** Loads the SDK's closure serializer on first use. Loading costs 0.8 s of CPU time, and few processes serialize. */
export function loadSdkLazily(): void {
    const loader = Module as unknown as { _load: Load };
    const originalLoad = loader._load;
    loader._load = function (request, ...rest) {
        const load = (): Exports => originalLoad.call(this, request, ...rest);
        if (request === TYPESCRIPT_MODULE) return new Proxy({}, { get: (_, name) => load()[name] });
        if (!CLOSURE_MODULES.has(request)) return load();
        const lazyFunction = (name: string | symbol): Exports[string] => {
            return (...args) => load()[name]?.(...args);
        };
        return new Proxy({}, { get: (_, name) => lazyFunction(name) });
    };
}
