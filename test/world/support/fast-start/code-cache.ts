/** Keeps V8's compiled code between processes. Node.js 22.8 and later offer this as `module.enableCompileCache`. */
import { hash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import Module, { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import { root } from "../root";

type Compile = (this: Module, source: string, file: string, format?: string) => unknown;

const FOLDER = join(root, "dist", ".code-cache");
/** V8 compiles functions when they are first called, so a delay adds the functions that have run by then. */
const SAVE_DELAY_MS = 1500;
/** A cached script can have no shebang, no dynamic import and no ES module syntax. */
const UNCACHEABLE = /^(#!|import |export )|\bimport\(/m;

/** Captured early, because some tests replace the global timers with virtual ones. */
const { setTimeout: realTimeout } = globalThis;

export function cacheCompiledCode(): void {
    const prototype = Module.prototype as unknown as { _compile: Compile };
    const compile = prototype._compile;
    mkdirSync(FOLDER, { recursive: true });
    prototype._compile = function (source, file, format) {
        // Only Node's own compilation registers a source map.
        const needsMap = process.sourceMapsEnabled && !file.includes("node_modules");
        const isEvaluated = !isAbsolute(file);
        if (needsMap || isEvaluated || format === "module" || UNCACHEABLE.test(source))
            return compile.call(this, source, file, format);
        const run = compileWithCache(source, file).runInThisContext() as (...args: readonly unknown[]) => unknown;
        return run.call(this.exports, this.exports, requireOf(this, file), this, file, dirname(file));
    };
}

function compileWithCache(source: string, filename: string): Script {
    const entry = join(FOLDER, hash("sha1", `${cachedDataVersionTag()} ${filename} ${source}`));
    const cachedData = existsSync(entry) ? readFileSync(entry) : undefined;
    const script = new Script(Module.wrap(source), { filename, cachedData });
    if (cachedData === undefined || script.cachedDataRejected === true)
        realTimeout(() => save(entry, script), SAVE_DELAY_MS).unref();
    return script;
}

/** Writes atomically, because other processes may be reading the entry. */
function save(entry: string, script: Script): void {
    const partial = `${entry}.${process.pid}`;
    writeFileSync(partial, script.createCachedData());
    renameSync(partial, entry);
}

/** Returns the module's `require`. Its properties, such as `resolve`, are slow to create and so are created on use. */
function requireOf(module: Module, file: string): unknown {
    const load = (id: string): unknown => module.require(id);
    return new Proxy(load, { get: (_, name): unknown => Reflect.get(createRequire(file), name) });
}
