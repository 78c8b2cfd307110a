/** Speeds up the resolution of relative imports. */
import { existsSync } from "node:fs";
import Module from "node:module";
import { join } from "node:path";

type Resolve = (request: string, parent?: Module, ...rest: readonly unknown[]) => string;

/** Resolves `./name` to an existing `name.js` without Node's search through package files and symbolic links. */
export function shortenResolution(): void {
    const loader = Module as unknown as { _resolveFilename: Resolve };
    const resolve = loader._resolveFilename;
    loader._resolveFilename = function (request, parent, ...rest) {
        if (parent?.filename && /^\.\.?\/.*\w$/.test(request)) {
            const file = join(parent.path, request.endsWith(".js") ? request : `${request}.js`);
            if (file in require.cache || existsSync(file)) return file;
        }
        return resolve.call(this, request, parent, ...rest);
    };
}
