/** Runs the real Pulumi engine on a temporary stack, through the Automation API. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import type {
    Deployment,
    DestroyOptions,
    EngineEvent,
    OutputMap,
    PulumiFn,
    Stack,
    UpOptions,
} from "@pulumi/pulumi/automation";
import { LocalWorkspace, PulumiCommand } from "@pulumi/pulumi/automation";
import * as runtime from "@pulumi/pulumi/runtime";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { currentTransport } from "../sim/servers/in-memory";
import {
    backendEnvironment,
    backendUrl,
    type ChangeCounts,
    lastChanges,
    PROJECT,
    readStateFile,
} from "./engine-backend";
import { killProcess, type EngineProcess, processesWithVariable } from "./engine-processes";
import { hostProviders } from "./fast-start/hosted-providers";
import { keyService } from "./key-service";
import { root } from "./root";

disableSharedGrpcPool();

export interface EngineOptions {
    /** The name of the stack. Default: `test`. */
    readonly name?: string;
    /** Receives the CLI's output as it is printed. */
    readonly show?: (text: string) => void;
    /** Receives each engine event. */
    readonly onEvent?: (event: EngineEvent) => void;
    /** Enables all logs of the engine and its plugins, and records each gRPC message (see `grpcLog`). */
    readonly verbose?: boolean;
    /** Interrupts the running command, as Ctrl-C does, and prevents further commands. */
    readonly signal?: AbortSignal;
    /** Additional environment variables for the CLI and the provider. */
    readonly env?: Readonly<Record<string, string>>;
    /** Files that Node.js loads first in each provider process. */
    readonly preload?: readonly string[];
    /**
     * Starts the CLI and the provider with less CPU time (see fast-start/ and key-service.ts). Benchmarks, the demo and
     * tests on real k0s leave this option off, to run Pulumi as users do.
     */
    readonly fastStart?: boolean;
}

/**
 * Makes the CLI collect garbage less often, and keeps Node.js from reading extra CA certificates at every start.
 * Simulated clusters have their own CAs.
 */
export const FAST_START_ENV = { GOGC: "400", NODE_EXTRA_CA_CERTS: "" } as const;

const HIGHEST_VERBOSITY = { debug: true, logVerbosity: 11, logFlow: true, logToStdErr: true };
const GRPC_LOG = "grpc.log";

export interface UpSummary {
    readonly changes: ChangeCounts;
}

/** A Pulumi stack with its own file backend, which `close` deletes. */
export class Engine {
    /** The output of the engine and the provider, for tests that search it for secrets or progress messages. */
    readonly output: string[] = [];
    /** The CLI's stderr in `verbose` mode. It is kept apart because stdout's progress dots would prefix its lines. */
    readonly verboseLog: string[] = [];
    private exported: { readonly fileText: string; readonly state: Deployment } | undefined;

    private constructor(
        private readonly pulumi: string,
        private readonly stack: Stack,
        private readonly folder: string,
        private readonly options: EngineOptions,
    ) {}

    /** Creates the stack. `pulumi` is the path of the CLI. */
    static async start(pulumi: string, options: EngineOptions = {}): Promise<Engine> {
        const folder = await mkdtemp(join(tmpdir(), "pulumi-mke-"));
        try {
            return new Engine(pulumi, await createStack(pulumi, folder, options), folder, options);
        } catch (error) {
            await rm(folder, { recursive: true, force: true });
            throw error;
        }
    }

    /** The version of the Pulumi CLI. */
    get version(): string {
        return this.stack.workspace.pulumiVersion;
    }

    /** Runs `pulumi config set --path` for each value. */
    async configure(values: Readonly<Record<string, string>>): Promise<void> {
        const config = Object.fromEntries(Object.entries(values).map(([key, value]) => [key, { value }]));
        await this.stack.setAllConfig(config, true);
    }

    async up(
        program: PulumiFn,
        options: Pick<
            UpOptions,
            "continueOnError" | "exclude" | "parallel" | "refresh" | "replace" | "signal" | "target"
        > = {},
    ): Promise<UpSummary> {
        await this.withProgram(program, () => this.stack.up({ ...this.runOptions(), ...options }));
        return { changes: await lastChanges(this.folder, this.stack.name) };
    }

    /** Returns the stack outputs. */
    outputs(): Promise<OutputMap> {
        return this.stack.workspace.stackOutputs(this.stack.name);
    }

    async preview(program: PulumiFn, options: { expectNoChanges?: boolean } = {}): Promise<ChangeCounts> {
        const preview = () => this.stack.preview({ ...this.runOptions(), ...options });
        return (await this.withProgram(program, preview)).changeSummary;
    }

    async refresh(options: { clearPendingCreates?: boolean } = {}): Promise<ChangeCounts> {
        await this.stack.refresh({ ...this.runOptions(), ...options });
        return lastChanges(this.folder, this.stack.name);
    }

    /** Runs `pulumi destroy --run-program`. */
    async destroyWithProgram(program: PulumiFn): Promise<void> {
        await this.withProgram(program, () => this.stack.destroy({ ...this.runOptions(), runProgram: true }));
    }

    async destroy(
        options: Pick<DestroyOptions, "parallel" | "target" | "exclude" | "excludeProtected"> = {},
    ): Promise<void> {
        await this.stack.destroy({ ...this.runOptions(), ...options });
    }

    /** Runs `pulumi cancel`, which releases the stack lock that a killed CLI left behind. */
    async cancel(): Promise<void> {
        await this.stack.cancel();
    }

    /** Sends a signal to the CLI. The default is like a single Ctrl-C. */
    interrupt(signal: NodeJS.Signals = "SIGINT"): void {
        for (const { pid } of this.processes().filter(({ kind }) => kind === "cli")) process.kill(pid, signal);
    }

    /** Returns the running CLI of this stack, and the processes that this CLI or an earlier CLI started. */
    processes(): EngineProcess[] {
        return processesWithVariable(`PULUMI_BACKEND_URL=${backendUrl(this.folder)}`);
    }

    /** Runs `pulumi stack export --show-secrets`. The result is cached until the state file changes. */
    async state(): Promise<Deployment> {
        const fileText = await readStateFile(this.folder, this.stack.name);
        if (fileText !== this.exported?.fileText) this.exported = { fileText, state: await this.stack.exportStack() };
        return structuredClone(this.exported.state);
    }

    /** Runs `pulumi stack export`, which leaves secrets encrypted. */
    async encryptedState(): Promise<Deployment> {
        const { status, stdout } = await this.shell("pulumi stack export");
        if (status !== 0) throw new Error("the stack cannot be exported");
        return JSON.parse(stdout) as Deployment;
    }

    /** Runs a CLI command that needs no program, such as `state taint URN`, and returns its output. */
    async command(...args: readonly string[]): Promise<string> {
        const { stdout } = await promisify(execFile)(this.pulumi, args, this.shellOptions());
        return stdout;
    }

    /** Runs shell commands in the program's directory, with the stack selected. */
    shell(commands: string): Promise<{ readonly status: number; readonly stdout: string }> {
        const options = { ...this.shellOptions(), maxBuffer: 64 * 1024 * 1024 };
        return new Promise((resolve) => {
            const child = execFile("sh", ["-c", commands], options, (_error, stdout) =>
                resolve({ status: child.exitCode ?? -1, stdout }),
            );
            child.stderr?.on("data", (text: string) => this.recordOutput(text));
        });
    }

    /** Saves a JavaScript program for commands in `shell`. Running it requires `pulumi-language-nodejs`. */
    async saveProgram(source: string): Promise<void> {
        const path = (name: string): string => join(this.stack.workspace.workDir, name);
        await writeFile(path("Pulumi.yaml"), `name: ${PROJECT}\nruntime: nodejs\n`);
        await writeFile(path("index.js"), source);
        await rm(path("node_modules"), { force: true });
        await symlink(join(root, "node_modules"), path("node_modules"));
    }

    /** Returns the directory and environment of a shell in which this stack is selected. */
    private shellOptions(): { cwd: string; env: NodeJS.ProcessEnv } {
        const { envVars, pulumiHome, workDir } = this.stack.workspace;
        const PATH = `${dirname(this.pulumi)}${delimiter}${envVars["PATH"] ?? ""}`;
        const env = { ...process.env, ...envVars, PATH, PULUMI_HOME: pulumiHome, PULUMI_STACK: this.stack.name };
        return { cwd: workDir, env };
    }

    /** Runs `pulumi stack import`, which replaces the current state. */
    async importState(state: Deployment): Promise<void> {
        await this.stack.importStack(state);
    }

    /** Returns the gRPC messages between the engine and its plugins. Requires the `verbose` option. */
    grpcLog(): Promise<string> {
        return readFile(join(this.folder, GRPC_LOG), "utf8");
    }

    /** Returns the contents of the backend's files, for tests that search them for leaked secrets. */
    async stateFiles(): Promise<string> {
        const files = await readdir(this.folder, { recursive: true, withFileTypes: true });
        const json = files.filter((file) => file.isFile() && file.name.includes(".json"));
        const texts = await Promise.all(json.map((file) => readFile(join(file.parentPath, file.name), "utf8")));
        return texts.join("\n");
    }

    /** Returns the stored outputs of the resource with this name. */
    async outputsOf(name: string): Promise<Record<string, unknown>> {
        return (await this.resource(name))?.outputs ?? {};
    }

    /** Returns the URN of the resource with this name, for options such as `target`. */
    async urnOf(name: string): Promise<string> {
        return (await this.resource(name))?.urn ?? "";
    }

    /** Returns the sorted names of the stored resources whose type ends with `type`, such as `mke:WorkerNode`. */
    async resourceNames(type: string): Promise<string[]> {
        const urns = (await this.resources()).map(({ urn }) => urn.split("::"));
        // A URN has the form "urn:pulumi:STACK::PROJECT::TYPE::NAME".
        return urns.flatMap(([, , fullType = "", name = ""]) => (fullType.endsWith(type) ? [name] : [])).sort();
    }

    async close(): Promise<void> {
        // A provider that has not received a call does not monitor the engine, so it outlives a killed CLI.
        this.processes().forEach(killProcess);
        // Retry, because a process that was just killed may still be writing to the folder.
        await rm(this.folder, { recursive: true, force: true, maxRetries: 10 });
    }

    private async resource(name: string) {
        return (await this.resources()).find((resource) => resource.urn.endsWith(`::${name}`));
    }

    private async resources(): Promise<{ urn: string; outputs?: Record<string, unknown> }[]> {
        const deployment = (await this.state()).deployment as { resources?: { urn: string }[] };
        return deployment.resources ?? [];
    }

    /**
     * Runs `action` and asserts that the program ran. If the SDK's first call to the engine is UNAVAILABLE, the SDK
     * reports a program without resources, and the engine deletes all resources without an error.
     */
    private async withProgram<T>(program: PulumiFn, action: () => Promise<T>): Promise<T> {
        let hasRun = false;
        this.stack.workspace.program = () => {
            hasRun = true;
            return program();
        };
        const result = await action();
        assert(hasRun, "the Pulumi program did not run: the SDK could not reach the engine and reported no resources");
        return result;
    }

    private runOptions() {
        const { onEvent, signal, verbose = false } = this.options;
        signal?.throwIfAborted();
        return {
            onOutput: (text: string) => this.recordOutput(text),
            ...(verbose && { ...HIGHEST_VERBOSITY, onError: (text: string) => this.verboseLog.push(text) }),
            ...omitUndefined({ onEvent, signal }),
        };
    }

    private recordOutput(text: string): void {
        this.output.push(text);
        this.options.show?.(text);
    }
}

async function createStack(pulumi: string, folder: string, options: EngineOptions): Promise<Stack> {
    const { name = "test", verbose = false, preload = [], fastStart = false } = options;
    const vault = fastStart ? await keyService() : undefined;
    const envVars: Record<string, string> = { ...vault?.envVars, ...backendEnvironment(folder), ...options.env };
    if (fastStart) Object.assign(envVars, FAST_START_ENV);
    const preloadedFiles = fastStart ? [join(__dirname, "fast-start/preload.js"), ...preload] : preload;
    if (preloadedFiles.length > 0)
        envVars["NODE_OPTIONS"] = preloadedFiles.map((file) => `--require=${file}`).join(" ");
    if (verbose) envVars["PULUMI_DEBUG_GRPC"] = join(folder, GRPC_LOG);
    // A simulation without sockets is reachable only from this process, so the provider must run here.
    if (currentTransport() === "memory" && preload.length === 0) Object.assign(envVars, await hostProviders());
    const workDir = join(folder, "work");
    await mkdir(workDir);
    const stack = await LocalWorkspace.createStack(
        { stackName: name, projectName: PROJECT, program: () => Promise.resolve() },
        {
            workDir,
            envVars,
            pulumiCommand: await pulumiCommandAt(pulumi),
            pulumiHome: join(folder, "home"),
            ...(vault && { secretsProvider: vault.secretsProvider }),
        },
    );
    // After each run, the Automation API starts the CLI three more times to fetch the outputs and the run's summary.
    // That costs a second of CPU time, and few tests need the results.
    stack.outputs = () => Promise.resolve({});
    stack.info = () => Promise.resolve(undefined);
    return stack;
}

/**
 * Disables gRPC's process-wide connection pool. Connections to a killed engine are retried for minutes, so a later
 * engine on the same port would be UNAVAILABLE. The SDK has no public API for its client options.
 */
function disableSharedGrpcPool(): void {
    const { grpcClientOptions } = runtime as { grpcClientOptions?: Record<string, unknown> };
    assert(grpcClientOptions, "the Pulumi SDK no longer exports grpcClientOptions");
    grpcClientOptions["grpc.use_local_subchannel_pool"] = 1;
}

const commands = new Map<string, Promise<PulumiCommand>>();

/** The Automation API needs the folder above `bin/pulumi`, or else uses PATH. Each uncached lookup runs the CLI. */
function pulumiCommandAt(pulumi: string): Promise<PulumiCommand> {
    const folder = dirname(pulumi);
    const root = basename(folder) === "bin" ? { root: dirname(folder) } : {};
    const command = commands.get(pulumi) ?? PulumiCommand.get({ ...root, skipVersionCheck: true });
    commands.set(pulumi, command);
    return command;
}
