import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, sep } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { Script } from "node:vm";
import type * as Ssh2 from "ssh2";
import type { NodeProvider, nodeProvider } from "../../../provider/node-provider";
import type { NodeKind } from "../../../provider/model/inputs";
import type { restore } from "../../../provider/restore";
import type { Run } from "../../../provider/run/run";
import { root } from "../support/root";
import { LocalStorage } from "./local-storage";
import type { Edit } from "./planted-faults";

const PROVIDER = join(root, "dist", "provider") + sep;
/** What a module is given: what Node gives it, and the environment and timers of its process. */
const GIVEN = "exports, require, module, __filename, __dirname, importOf, process, setTimeout, setInterval";

/** Milliseconds between two looks at what is waited for: time costs nothing here, and each look does. */
const SHORTEST = 2000;

type Loaded = (...given: readonly unknown[]) => void;
type Callback = (...args: readonly unknown[]) => void;

const compiled = new Map<string, Loaded>();
/** Every run loads the provider again, and resolving its imports would take longer than running its modules. */
const resolved = new Map<string, string>();

/**
 * The provider as a process of its own has it: its modules share nothing with those of another one, as no two runs of `pulumi up` do, and
 * it can be suspended.
 */
export class ProviderProcess {
    readonly run: Run;
    private readonly modules = new Map<string, { exports: unknown }>();
    /** What waits for it to go on; undefined: it runs. */
    private held: (() => void)[] | undefined;
    private readonly process: NodeJS.Process;
    private readonly ofKind: (kind: NodeKind) => NodeProvider;

    /** `edits`: what is broken in it. `variables`: added to its environment. */
    constructor(
        private readonly edits: readonly Edit[],
        variables: NodeJS.ProcessEnv = {},
        onOutput?: (text: string) => void,
    ) {
        const env = { ...process.env, ...variables };
        const stdout = onOutput ? { write: onOutput, on: () => undefined } : process.stdout;
        this.process = new Proxy(process, {
            get: (real, key): unknown => (key === "env" ? env : key === "stdout" ? stdout : Reflect.get(real, key)),
        });
        const { nodeProvider: make } = this.load("node-provider") as { nodeProvider: typeof nodeProvider };
        const { Run: OneRun } = this.load("run/run") as { Run: new () => Run };
        const run = (this.run = new OneRun());
        const made = { controller: make("controller", run), worker: make("worker", run) };
        this.ofKind = (kind) => made[kind];
    }

    provider(kind: NodeKind): NodeProvider {
        return this.ofKind(kind);
    }

    get bootstrap(): NodeProvider {
        return (this.load("bootstrap-provider") as { bootstrapProvider: NodeProvider }).bootstrapProvider;
    }

    get restore(): typeof restore {
        return (this.load("restore/index") as { restore: typeof restore }).restore;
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

    private load(name: string): unknown {
        return this.moduleAt(join(PROVIDER, `${name}.js`));
    }

    private moduleAt(path: string): unknown {
        const known = this.modules.get(path);
        if (known !== undefined) return known.exports;
        const loading: { exports: unknown } = { exports: {} };
        this.modules.set(path, loading);
        const importOf = (id: string): Promise<unknown> =>
            import(id.startsWith(".") ? pathToFileURL(join(dirname(path), id)).href : id);
        const timers = [this.later("setTimeout"), this.later("setInterval")];
        codeOf(path, this.edits)(
            loading.exports,
            this.requireFor(path),
            loading,
            path,
            dirname(path),
            importOf,
            this.process,
            ...timers,
        );
        return loading.exports;
    }

    private requireFor(path: string): (id: string) => unknown {
        const real = createRequire(path);
        return (id) => {
            if (id === "node:timers/promises") return { setTimeout: this.sleep };
            if (id === "node:async_hooks") return { AsyncLocalStorage: LocalStorage };
            if (id === "ssh2") return this.suspendable(real(id) as typeof Ssh2);
            const key = `${path} ${id}`;
            const found = resolved.get(key) ?? real.resolve(id);
            resolved.set(key, found);
            return found.startsWith(PROVIDER) && found.endsWith(".js")
                ? this.moduleAt(found)
                : (real(found) as unknown);
        };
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
            Math.max(milliseconds, SHORTEST),
            ...rest,
        );
        await new Promise<void>((resolve) => this.whenAwake(resolve));
        return value;
    };

    private later(named: "setTimeout" | "setInterval") {
        return (callback: Callback, milliseconds?: number, ...args: readonly unknown[]) =>
            // Those of the moment: time is not always the real one.
            globalThis[named](() => this.whenAwake(() => callback(...args)), milliseconds);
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
