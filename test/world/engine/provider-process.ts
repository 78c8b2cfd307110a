import { join } from "node:path";
import type { NodeProvider, createNodeProvider } from "../../../provider/node-provider";
import type { NodeKind } from "../../../provider/model/inputs";
import type { restore } from "../../../provider/restore";
import type { Run } from "../../../provider/run/run";
import type { Edit } from "../soak/planted-faults";
import { PROVIDER, SimulatedProcess } from "./simulated-process";

/** Milliseconds between two looks at what is waited for: time costs nothing here, and each look does. */
const SHORTEST = 2000;

/** The provider of one run on virtual time, called without an engine. */
export class ProviderProcess extends SimulatedProcess {
    readonly run: Run;
    private readonly ofKind: (kind: NodeKind) => NodeProvider;

    /** `edits`: what is broken in it. `variables`: added to its environment. */
    constructor(edits: readonly Edit[], variables: NodeJS.ProcessEnv = {}, onOutput?: (text: string) => void) {
        const env = { ...process.env, ...variables };
        const stdout = onOutput ? { write: onOutput, on: () => undefined } : process.stdout;
        super({ edits, process: { env, stdout }, shortestSleep: SHORTEST });
        const { createNodeProvider: make } = this.load("node-provider") as {
            createNodeProvider: typeof createNodeProvider;
        };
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

    private load(name: string): unknown {
        return this.moduleAt(join(PROVIDER, `${name}.js`));
    }
}
