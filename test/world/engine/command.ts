/** One preview, update or refresh. Each command has a new provider process, which remembers nothing of earlier commands. */
import { Queue } from "../../../provider/basics/queue";
import type { RawObject } from "../../../provider/model/raw-object";
import type { Announcements } from "./announcements";
import { ProviderProcess } from "./provider-process";
import { RosterOracle } from "./roster-oracle";
import type { Patch } from "./simulated-process";

/** The result of one step. A `check` or `diff` is listed only if it failed. */
export interface Outcome {
    /** The name of the resource. */
    readonly node: string;
    readonly method: "check" | "diff" | "create" | "read" | "update" | "delete";
    readonly error: Error | undefined;
    /** The update only stored its inputs, and its outputs report the host as unreachable. */
    readonly isStoredOnly?: boolean;
    /** The update found drift that the state lacked, and warned that it leaves the repair to the next run (safety.md 42). */
    readonly defersNewDrift?: boolean;
}

export interface UpOptions {
    /** The dependencies of each resource, by name. A dependency must precede its dependents in the program. */
    readonly dependencies?: ReadonlyMap<string, readonly string[]>;
    /** The error that the program threw after registering its resources. Their steps run, but no final delete does. */
    readonly programError?: Error;
    /** As `--continue-on-error`: a failed step skips only the steps that depend on it. */
    readonly continueOnError?: boolean;
    /** As `--target`: the provider receives no call for other resources. */
    readonly targets?: readonly string[];
    /** As `--exclude`. */
    readonly excludes?: readonly string[];
    /** As `--refresh`: the same provider process first refreshes the state. */
    readonly refresh?: true;
    /** As `refresh --preview-only`. */
    readonly previewOnly?: true;
    /** By resource: the paths of the inputs that a preview does not know, such as `k0sConfig.spec`. */
    readonly unknownInputs?: Readonly<Record<string, readonly string[]>>;
    /** As `--expect-no-changes`. The error names the changed resources. */
    readonly expectNoChanges?: true;
    /** As `--replace`. */
    readonly replaces?: readonly string[];
    /** The provider cannot read the CLI's arguments, as on Windows. */
    readonly hidesArguments?: boolean;
    /** The flags that the provider finds, in place of those for `targets` and `excludes`. */
    readonly flags?: readonly string[];
    /** As `--parallel`: the maximum number of steps that run at once. Default: unlimited. */
    readonly parallel?: number;
    /** Resources whose machine fails to be created. The engine skips them without a `check`. */
    readonly withoutMachine?: readonly string[];
    /** `pulumi stack export` fails, as it does if the CLI is not on PATH. */
    readonly failsExport?: true;
    /** Called when a step has failed. */
    readonly onFailure?: () => void;
    /** Receives the provider's standard output. */
    readonly onOutput?: (text: string) => void;
    readonly env?: NodeJS.ProcessEnv;
    /** The absolute path of another built version of this package, whose provider then runs the command. */
    readonly release?: string | undefined;
}

export class Command {
    readonly process: ProviderProcess;
    readonly outcomes: Outcome[] = [];
    /** The resources that a refresh shows as updated or deleted. */
    readonly drifted: string[] = [];
    /** The outputs that a successful step has returned, or that `diff` has left in the state, by resource name. */
    readonly seenOutputs: [name: string, outs: RawObject][] = [];
    readonly oracle = new RosterOracle();
    /** Resolves when the command is killed. */
    readonly killed: Promise<void>;
    isKilled = false;
    isCancelled = false;
    openSteps = 0;
    private readonly stepQueue: Queue | undefined;
    private resolveKilled: () => void = () => undefined;
    private latestPlanning: Promise<unknown> = Promise.resolve();

    constructor(
        patches: readonly Patch[],
        readonly options: UpOptions,
        readonly announcements: Announcements,
    ) {
        const onOutput = (text: string): void => {
            announcements.addLine(text.trimEnd());
            if (options.onOutput === undefined) process.stdout.write(text);
            else options.onOutput(text);
        };
        this.process = new ProviderProcess(patches, options.env, onOutput, options.release);
        this.stepQueue = options.parallel === undefined ? undefined : new Queue(options.parallel);
        this.killed = new Promise((resolve) => (this.resolveKilled = resolve));
    }

    /** Runs a create, read, update or delete within the limit of `parallel`. */
    runStep<T>(action: () => Promise<T>): Promise<T> {
        this.openSteps += 1;
        return (this.stepQueue?.run(action) ?? action()).finally(() => (this.openSteps -= 1));
    }

    kill(): void {
        this.isKilled = true;
        this.resolveKilled();
    }

    isTargeted(name: string): boolean {
        const { targets, excludes = [] } = this.options;
        return targets?.includes(name) ?? !excludes.includes(name);
    }

    showArguments(subcommand: "up" | "preview" | "refresh" | "destroy"): void {
        const { targets = [], excludes = [], hidesArguments = false } = this.options;
        const flags = this.options.flags ?? [
            ...targets.map((name) => `--target=**::${name}`),
            ...excludes.map((name) => `--exclude=**::${name}`),
            ...(this.options.refresh ? ["--refresh"] : []),
            ...(this.options.previewOnly ? ["--preview-only"] : []),
            ...(this.options.expectNoChanges ? ["--expect-no-changes"] : []),
        ];
        if (!hidesArguments) this.process.setEngineArguments([subcommand, ...flags]);
    }

    /**
     * Queues a resource's `check` and `diff`, which the engine runs for one resource at a time while the steps of
     * others run. Returns undefined once the run is aborted.
     */
    queuePlanning<T>(plan: () => Promise<T>): Promise<T | undefined> {
        const result = this.latestPlanning.then(() => (this.isAborted ? undefined : plan()));
        this.latestPlanning = result;
        return result;
    }

    /** Under `--refresh`, Pulumi counts only the steps that follow the refresh. */
    failIfChanged(): void {
        const steps = this.outcomes.filter(({ method }) => method !== "read").map(({ node }) => node);
        const changed = [...new Set(this.options.refresh ? steps : [...steps, ...this.drifted])].sort();
        if (changed.length === 0 || this.failures.length > 0) return;
        const error = new Error(`no changes were expected: ${changed.join(", ")}`);
        this.outcomes.push({ node: "pulumi", method: "diff", error });
    }

    get failures(): Outcome[] {
        return this.outcomes.filter(({ error }) => error !== undefined);
    }

    /** The engine lets running steps finish and starts no new ones. `--continue-on-error` does not cover `check` and `diff`. */
    get isAborted(): boolean {
        const { continueOnError = false, withoutMachine = [] } = this.options;
        if (this.isCancelled || (withoutMachine.length > 0 && !continueOnError)) return true;
        const abortsRun = ({ method }: Outcome): boolean => !continueOnError || method === "check" || method === "diff";
        return this.isKilled || this.failures.some(abortsRun);
    }
}
