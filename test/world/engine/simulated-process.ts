import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, sep } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { Script } from "node:vm";
import type * as Ssh2 from "ssh2";
import { root } from "../support/root";
import { LocalStorage } from "./local-storage";
import type { Edit } from "../soak/planted-faults";

export const PROVIDER = join(root, "dist", "provider") + sep;
const SDK = join(root, "dist", "sdk") + sep;
/** What a module is given: what Node gives it, and the environment and timers of its process. */
const GIVEN = "exports, require, module, __filename, __dirname, importOf, process, console, setTimeout, setInterval";

type Loaded = (...given: readonly unknown[]) => void;
type Callback = (...args: readonly unknown[]) => void;

const compiled = new Map<string, Loaded>();
/** Every run loads the provider again, and resolving its imports would take longer than running its modules. */
const resolved = new Map<string, string>();

interface Options {
    /** Faults to plant. */
    readonly edits?: readonly Edit[];
    /** Replaces properties of `process`. */
    readonly process: object;
    readonly console?: Console;
    /** Replaces modules, by the name in `require`. */
    readonly modules?: Readonly<Record<string, unknown>>;
    /** Milliseconds. Shorter sleeps are extended to this. */
    readonly shortestSleep?: number;
}

/** Loads this package as a separate process would: its modules share no state with another run's, and it can be suspended. */
export class SimulatedProcess {
    private readonly modules = new Map<string, { exports: unknown }>();
    /** What waits for it to go on; undefined: it runs. */
    private held: (() => void)[] | undefined;
    private readonly process: NodeJS.Process;

    constructor(private readonly options: Options) {
        this.process = new Proxy(process, {
            get: (real, key): unknown => Reflect.get(key in options.process ? options.process : real, key),
        });
    }

    /** As SIGSTOP: none of its timers fires. Its connections are held by the bastion. */
    suspend(): void {
        this.held ??= [];
    }

    resume(): void {
        const { held = [] } = this;
        this.held = undefined;
        for (const action of held) action();
    }

    moduleAt(path: string): unknown {
        const known = this.modules.get(path);
        if (known !== undefined) return known.exports;
        const loading: { exports: unknown } = { exports: {} };
        this.modules.set(path, loading);
        const importOf = (id: string): Promise<unknown> =>
            import(id.startsWith(".") ? pathToFileURL(join(dirname(path), id)).href : id);
        const timers = [this.later("setTimeout"), this.later("setInterval")];
        codeOf(path, this.options.edits ?? [])(
            loading.exports,
            this.requireFor(path),
            loading,
            path,
            dirname(path),
            importOf,
            this.process,
            this.options.console ?? console,
            ...timers,
        );
        return loading.exports;
    }

    requireFor(path: string): (id: string) => unknown {
        const real = createRequire(path);
        const load = (id: string): unknown => {
            if (this.options.modules?.[id] !== undefined) return this.options.modules[id];
            if (id === "node:timers/promises") return { setTimeout: this.sleep };
            if (id === "node:async_hooks") return { AsyncLocalStorage: LocalStorage };
            if (id === "ssh2") return this.suspendable(real(id) as typeof Ssh2);
            const key = `${path} ${id}`;
            const found = resolved.get(key) ?? real.resolve(id);
            resolved.set(key, found);
            return (found.startsWith(PROVIDER) || found.startsWith(SDK)) && found.endsWith(".js")
                ? this.moduleAt(found)
                : (real(found) as unknown);
        };
        return Object.assign(load, { resolve: real.resolve });
    }

    /** ssh2's keepalive timers still fire during a suspension, so the provider reconnects. Such a connection must not pass the bastion. */
    private suspendable(ssh2: typeof Ssh2): typeof Ssh2 {
        const whenAwake = this.whenAwake.bind(this);
        class Client extends ssh2.Client {
            override emit(event: string | symbol, ...args: unknown[]): boolean {
                if (event !== "ready") return super.emit(event, ...args);
                whenAwake(() => super.emit(event, ...args));
                return true;
            }
        }
        return { ...ssh2, Client };
    }

    private readonly sleep = async (milliseconds = 0, ...rest: readonly unknown[]): Promise<unknown> => {
        const value = await (sleep as (...args: readonly unknown[]) => Promise<unknown>)(
            Math.max(milliseconds, this.options.shortestSleep ?? 0),
            ...rest,
        );
        await new Promise<void>((resolve) => this.whenAwake(resolve));
        return value;
    };

    private later(named: "setTimeout" | "setInterval") {
        return (callback: Callback, milliseconds?: number, ...args: readonly unknown[]) =>
            // Those of the moment: time is not always the real one.
            globalThis[named](() => this.whenAwake(() => callback(...args)), milliseconds).unref();
    }

    private whenAwake(action: () => void): void {
        if (this.held === undefined) action();
        else this.held.push(action);
    }
}

function codeOf(path: string, edits: readonly Edit[]): Loaded {
    const key = JSON.stringify([path, ...editsOf(path, edits).map(({ from, to }) => [String(from), to])]);
    const known = compiled.get(key);
    if (known !== undefined) return known;
    const text = withEdits(path, edits).replace(/\bimport\(/g, "importOf(");
    const code = new Script(`(function (${GIVEN}) {${text}\n})`, { filename: path }).runInThisContext() as Loaded;
    compiled.set(key, code);
    return code;
}

/** The code of a compiled file, with the edits that concern it. */
export function withEdits(path: string, edits: readonly Edit[]): string {
    return editsOf(path, edits).reduce(edited, readFileSync(path, "utf8"));
}

function editsOf(path: string, edits: readonly Edit[]): Edit[] {
    return edits.filter(({ file }) => path === join(PROVIDER, `${file}.js`));
}

/** Fails where the provider has no such text any more. */
export function requireEdits(edits: readonly Edit[]): void {
    for (const { file } of edits) codeOf(join(PROVIDER, `${file}.js`), edits);
}

function edited(text: string, { file, from, to }: Edit): string {
    const after = text.replace(from, to);
    if (after === text) throw new Error(`${file} has no ${String(from)}`);
    return after;
}
