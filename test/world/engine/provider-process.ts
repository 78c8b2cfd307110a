/** The provider process of one command. It runs on virtual time, and is called directly instead of over gRPC. */
import crypto from "node:crypto";
import { join } from "node:path";
import type * as Roster from "../../../provider/decide/inventory/roster";
import type { NodeKind } from "../../../provider/model/inputs";
import { parseStackExport, type StackState, type UnreadableState } from "../../../provider/model/program/stack-state";
import type { NodeProvider } from "../../../provider/node-provider";
import type { restore } from "../../../provider/restore";
import type { Run } from "../../../provider/run/run";
import { parseCertificate } from "../sim/servers/in-memory/certificates";
import { type Patch, PROVIDER, SimulatedProcess } from "./simulated-process";

/** Virtual time is free, but each poll costs CPU time. */
const SHORTEST_POLL_MS = 2000;
/** Every probe of a controller parses the same certificates, which are immutable. */
const X509Certificate = new Proxy(crypto.X509Certificate, {
    construct: (Original, [data]: [string | Buffer]) =>
        String(data).startsWith("-----BEGIN") ? parseCertificate(String(data)) : new Original(data),
});
const MODULES = { "node:crypto": { ...crypto, X509Certificate } };

export class ProviderProcess extends SimulatedProcess {
    /** The provider's memory of the current command, which its resources share. */
    readonly run: Run;
    readonly providers: Readonly<Record<NodeKind, NodeProvider>>;

    /** `variables` are added to the environment of the process. */
    constructor(
        patches: readonly Patch[],
        variables: NodeJS.ProcessEnv = {},
        onOutput?: (text: string) => void,
        private readonly release?: string,
    ) {
        const env = { ...process.env, ...variables };
        const stdout = onOutput ? { write: onOutput, on: () => undefined } : process.stdout;
        super({ patches, process: { env, stdout }, modules: MODULES, shortestSleepMs: SHORTEST_POLL_MS, release });
        const { createNodeProvider } = this.load("node-provider") as typeof import("../../../provider/node-provider");
        const { Run } = this.load("run/run") as typeof import("../../../provider/run/run");
        this.run = new Run();
        this.providers = {
            controller: createNodeProvider("controller", this.run),
            worker: createNodeProvider("worker", this.run),
        };
    }

    /** Sets what the provider finds on the command line of its parent process. */
    setEngineArguments(args: readonly string[]): void {
        // Older releases lack this adapter.
        if (this.release !== undefined) return;
        Object.assign(this.load("adapters/local/engine-arguments") as object, { readEngineArguments: () => args });
    }

    /** From now on, passes on the rows of each roster that the provider takes. */
    watchRosters(onRows: (rows: readonly Roster.Row[]) => void): void {
        if (this.release !== undefined) return;
        const roster = this.load("decide/inventory/roster") as typeof Roster;
        for (const name of ["controllerRoster", "workerRoster", "rosterOf"] as const) {
            const original = roster[name] as (...args: unknown[]) => Roster.Row[];
            const watched = (...args: unknown[]): Roster.Row[] => {
                const rows = original(...args);
                onRows(rows);
                return rows;
            };
            Object.assign(roster, { [name]: watched });
        }
    }

    get bootstrap(): NodeProvider {
        const loaded = this.load("bootstrap-provider") as typeof import("../../../provider/bootstrap-provider");
        // Older releases export the provider itself.
        const { bootstrapProvider } = loaded as { bootstrapProvider?: NodeProvider };
        return bootstrapProvider ?? loaded.createBootstrapProvider(this.run);
    }

    get joinToken(): NodeProvider {
        const loaded = this.load("join-token-provider") as typeof import("../../../provider/join-token-provider");
        return loaded.createJoinTokenProvider(this.run);
    }

    get restore(): typeof restore {
        return (this.load("restore/index") as { restore: typeof restore }).restore;
    }

    /** Sets what `pulumi stack export` prints. Undefined makes that command fail. */
    serveStackExport(print: () => string | undefined): void {
        const read = (): StackState | UnreadableState => {
            const text = print();
            return text === undefined ? { unreadable: "`pulumi` is not on PATH" } : parseStackExport(text);
        };
        Object.assign(this.load("adapters/local/stack-state") as object, {
            exportStack: () => Promise.resolve(read()),
            // The adapter of releases up to 0.11.0.
            readStackResources: () => Promise.resolve((read() as Partial<StackState>).resources),
        });
    }

    private load(name: string): unknown {
        const directory = this.release === undefined ? PROVIDER : join(this.release, "dist", "provider");
        return this.moduleAt(join(directory, `${name}.js`));
    }
}
