import Module from "node:module";

/** What the SDK turns a program's functions into text with: TypeScript, and npm's view of `node_modules`. */
const FOR_CLOSURES = new Set([
    "@npmcli/arborist",
    "../../typescript-shim",
    "./closure/serializeClosure",
    "./closure/codePaths",
]);

type Load = (request: string, ...more: readonly unknown[]) => unknown;

if (process.argv[1]?.includes("cmd/dynamic-provider")) {
    const loader = Module as unknown as { _load: Load };
    const load = loader._load;
    loader._load = function (request, ...more) {
        return FOR_CLOSURES.has(request) ? {} : load.call(this, request, ...more);
    };
}

/** Preloaded by an engine's `fastStart`. Each provider process would spend 0.8 s of CPU on these modules, and never use them. */
export const LIGHT_SDK = __filename;
