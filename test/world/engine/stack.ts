/** Simulates the Pulumi engine: the same provider calls in the same order, and the state that the engine stores. */
import { includesDrift } from "../../../provider/model/drift";
import { parseStoredDrift } from "../../../provider/model/drift-sentences";
import { nodeKindOf } from "../../../provider/model/inputs";
import { objectOrEmpty, type RawObject, stringify, UNKNOWN } from "../../../provider/model/raw-object";
import { withField } from "../../../provider/model/settings/config-fields";
import type { NodeProvider } from "../../../provider/node-provider";
import type { Bastion } from "../sim/servers/bastion";
import { withoutSecretMarks } from "../support/stored-failure";
import { Announcements } from "./announcements";
import { auditOf } from "./audit";
import { CallOrder } from "./call-order";
import { Command, type Outcome, type UpOptions } from "./command";
import type { Patch } from "./simulated-process";
import { printStackExport, type ResourceOptions } from "./stack-export";

export type { Outcome, UpOptions };

/** A resource in the state of a stack. */
interface StoredResource {
    readonly id: string;
    readonly inputs: RawObject;
    readonly outs: RawObject;
    readonly dependsOn: readonly string[];
    /** The last create or update failed, so `up` updates the resource even without a diff. A refresh clears this. */
    readonly isUnfinished: boolean;
    /** A delete-first replacement has deleted the resource. The next `up` always replaces it, and a refresh skips it. */
    readonly isPendingReplacement?: boolean;
}

type NamedResource = [name: string, stored: StoredResource];

/** The inputs of each resource that a Pulumi program declares, by resource name. */
export type Program = ReadonlyMap<string, RawObject>;

/** What the engine has decided for a registered resource. */
interface Plan {
    /** What the engine stores for the resource, apart from the provider's ID and outputs. */
    readonly goal: Pick<StoredResource, "inputs" | "dependsOn" | "isUnfinished">;
    readonly action: "none" | "update" | "create" | "delete and create";
}

/** A call of the provider that may change the state. */
interface Step extends Pick<Outcome, "node" | "method"> {
    /** The resource's state before the step. */
    readonly before?: StoredResource;
    readonly goal?: Plan["goal"];
}

export class Stack {
    readonly state = new Map<string, StoredResource>();
    /** Replaced resources whose delete is pending, with their names. They stay in the state across runs. */
    readonly replaced = new Map<StoredResource, string>();
    /** The creates that are running or were killed. As in Pulumi, they stay until `--clear-pending-creates`. */
    readonly pendingCreates = new Set<Step>();
    /** Resources of other providers, as `pulumi stack export` prints them. No command changes them. */
    readonly otherResources: RawObject[] = [];
    /** Options that only the export shows, by resource name, as after a transform or `pulumi state unprotect`. */
    readonly storedOptions = new Map<string, ResourceOptions>();
    /** The inputs that the program passes as secrets. The export encrypts them, and the outputs of the same name. */
    readonly secretInputs: string[] = [];
    /** The latest command was an `up` of the whole program, and exited 0. */
    isUpToDate = false;
    private command: Command | undefined;
    private order: CallOrder | undefined;

    constructor(
        readonly name: string,
        /** The stack reaches all hosts through this bastion. */
        readonly bastion: Bastion,
        /** The bugs to plant in the stack's provider. */
        /** Each command loads the provider again, with the patches that are set then. */
        public patches: readonly Patch[],
    ) {}

    /** From now on, independent calls come in a random order that the seed selects, not in that of the program. */
    shuffleCalls(seed: number): void {
        this.order = new CallOrder(seed);
    }

    /** Creates and updates in dependency order, then deletes in reverse order. Independent steps run in parallel. */
    up(program: Program, options: UpOptions = {}): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            command.showArguments(program.size === 0 ? "destroy" : "up");
            if (options.refresh) await this.refreshEach(command);
            this.announceSteps(command, program);
            const snapshot = this.resources();
            await this.planEach(command, program, (name, plan) => this.apply(command, name, plan));
            // The hidden input `intent` carries the manifest, the list of all nodes that the program declares. If nodes
            // are skipped, the SDK delivers the manifest through an extra resource, which this loop stands in for.
            for (const name of options.withoutMachine ?? [])
                command.process.run.program.recordManifest(objectOrEmpty(program.get(name)?.["intent"]));
            if (options.programError === undefined) await this.deleteObsolete(command, program, snapshot);
            const { programError, targets, excludes, withoutMachine } = options;
            const isComplete = (programError ?? targets ?? excludes ?? withoutMachine) === undefined;
            if (isComplete && !command.isAborted && command.failures.length === 0) this.isUpToDate = true;
        }, options);
    }

    /**
     * Calls only `check` and `diff`, because a dynamic provider cannot preview a step, and stores nothing. The outcomes
     * are the planned steps. The program must have run in the phase "preview".
     */
    preview(program: Program, options: UpOptions = {}): Promise<readonly Outcome[]> {
        const listSteps = async (command: Command): Promise<void> => {
            command.showArguments("preview");
            if (options.refresh) await this.refreshEach(command);
            const list = (node: string, method: Outcome["method"]): void =>
                void command.outcomes.push({ node, method, error: undefined });
            await this.planEach(command, withUnknownInputs(program, options), (name, { action }) => {
                if (action === "none") return true;
                list(name, action === "update" ? "update" : "create");
                if (action !== "update" && this.state.has(name)) list(name, "delete");
                return true;
            });
            if (command.isAborted || options.programError !== undefined) return;
            for (const [name] of this.obsoleteResources(program)) if (command.isTargeted(name)) list(name, "delete");
        };
        return this.run((command) => this.withoutSaving(() => listSteps(command)), options);
    }

    /**
     * Simulates the start of an `up` that replaces this node's VM delete-first. The engine diffs the node with an
     * unknown `host` and deletes it, before the program has registered the node.
     */
    deleteForMachineReplacement(name: string, options: UpOptions = {}): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            const stored = this.state.get(name);
            if (stored === undefined) throw new Error(`the stack has no resource ${name}`);
            const { id, outs, inputs } = stored;
            await providerOf(command, name, outs).diff(id, outs, { ...inputs, host: UNKNOWN });
            if (await this.deleteResource(command, name, stored))
                this.state.set(name, { ...stored, isPendingReplacement: true });
        }, options);
    }

    refresh(options: UpOptions = {}): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            command.showArguments("refresh");
            if (options.previewOnly) await this.withoutSaving(() => this.refreshEach(command));
            else await this.refreshEach(command);
        }, options);
    }

    /** Freezes the provider process and its connections, like SIGSTOP. Returns a function that resumes both. */
    suspend(): () => void {
        const process = this.command?.process;
        process?.suspend();
        const release = this.bastion.pauseConnections();
        return () => {
            process?.resume();
            release();
        };
    }

    /** Simulates Ctrl-C: the engine notifies the provider, starts no further step, and waits for the running steps. */
    cancel(): void {
        if (this.command === undefined) return;
        this.command.isCancelled = true;
        this.command.process.run.isCancelled = true;
    }

    /** Kills the engine and freezes the provider. Returns a function that resumes the orphaned provider. */
    kill(): () => void {
        const resume = this.suspend();
        const { command } = this;
        command?.kill();
        return () => {
            if (command !== undefined) auditOf(this.bastion.world).addOrphan(command);
            resume();
        };
    }

    private async run(action: (command: Command) => Promise<void>, options: UpOptions = {}) {
        const { world } = this.bastion;
        const command = new Command(this.patches, options, new Announcements(world));
        this.command = command;
        this.isUpToDate = false;
        command.process.serveStackExport(() => (options.failsExport ? undefined : this.export()));
        auditOf(world).begin(command);
        await Promise.race([action(command), command.killed]).finally(() =>
            auditOf(world).end(command, this.listSurvivors(command)),
        );
        if (options.expectNoChanges) command.failIfChanged();
        return command.outcomes;
    }

    /** The outputs that outlast a successful command. Pulumi would fail if it could not delete a target, so those do not count. */
    private listSurvivors({ isAborted, failures, options }: Command): RawObject[] {
        if (isAborted || failures.length > 0) return [];
        const isUndeletable = (name: string): boolean =>
            options.targets?.includes(name) === true &&
            this.resources().some(([, { dependsOn }]) => dependsOn.includes(name));
        return this.resources().flatMap(([name, { outs }]) => (isUndeletable(name) ? [] : [outs]));
    }

    /** Pulumi deletes last, but its plan shows the deletes and replacements before the first step. */
    private announceSteps(command: Command, program: Program): void {
        const { announcements } = command;
        for (const [name, stored] of this.resources()) {
            const { host } = stored.outs;
            const declared = command.isTargeted(name) ? program.get(name)?.["host"] : host;
            if (!this.replaced.has(stored)) announcements.addStored(name, host, declared);
            else if (command.isTargeted(name)) announcements.addDelete(stored.outs);
        }
    }

    /** Each `read` is followed by a `diff` with the stored inputs and no `check`. Only that `diff` makes it a change. */
    private async refreshEach(command: Command): Promise<void> {
        const read = ([node, stored]: NamedResource): Promise<boolean> =>
            this.runStep(command, { node, method: "read", before: stored }, async () => {
                const provider = providerOf(command, node, stored.outs);
                const { id, props } = await provider.read(stored.id, stored.outs);
                const isGone = id === undefined || props === undefined;
                if (isGone || (await provider.diff(id, props, stored.inputs)).changes) command.drifted.push(node);
                return isGone ? undefined : { ...stored, id, outs: props, isUnfinished: false };
            });
        const existing = this.resources().filter(
            ([name, stored]) => stored.isPendingReplacement !== true && command.isTargeted(name),
        );
        await Promise.all(this.inCallOrder(existing).map(read));
    }

    private async withoutSaving(action: () => Promise<void>): Promise<void> {
        const [state, replaced] = [[...this.state], [...this.replaced]];
        await action();
        this.state.clear();
        this.replaced.clear();
        for (const [name, stored] of state) this.state.set(name, stored);
        for (const [stored, name] of replaced) this.replaced.set(stored, name);
    }

    private export(): string {
        return printStackExport(
            this.resources().map(([name, stored]) => ({
                ...stored,
                name,
                options: this.storedOptions.get(name),
                isPendingDelete: this.replaced.has(stored),
            })),
            [...this.pendingCreates].map(({ node, goal }) => ({ name: node, ...goal })),
            this.otherResources,
            this.secretInputs,
        );
    }

    private inCallOrder(resources: NamedResource[]): NamedResource[] {
        return this.order?.shuffled(resources) ?? resources;
    }

    private resources(): NamedResource[] {
        return [...this.state, ...[...this.replaced].map(([stored, name]): NamedResource => [name, stored])];
    }

    private obsoleteResources(program: Program): NamedResource[] {
        return this.resources().filter(([name, stored]) => !program.has(name) || this.replaced.has(stored));
    }

    /** Plans each resource once `carryOut` has succeeded for its dependencies. */
    private async planEach(
        command: Command,
        program: Program,
        carryOut: (name: string, plan: Plan) => Promise<boolean> | boolean,
    ): Promise<void> {
        const { options } = command;
        /** Each promise resolves to whether the resource's step has succeeded. */
        const steps = new Map<string, Promise<boolean>>();
        for (const [name, args] of program) {
            if (!command.isTargeted(name)) continue;
            const dependsOn = options.dependencies?.get(name) ?? [];
            const prerequisites = Promise.all(dependsOn.flatMap((dependency) => steps.get(dependency) ?? []));
            const step = prerequisites.then(async (successes) => {
                if (options.withoutMachine?.includes(name) === true || successes.includes(false)) return false;
                if (this.order !== undefined) await this.order.arrival();
                const plan = await command.queuePlanning(() =>
                    this.plan(command, name, this.withTicket(args), dependsOn),
                );
                return plan !== undefined && !command.isAborted && carryOut(name, plan);
            });
            steps.set(name, step);
        }
        await Promise.all(steps.values());
    }

    /**
     * Fills in the ticket: the ID of the bootstrap resource, which permits creating a cluster. The program ran against
     * mocks, which return a resource's name as its ID, so the real ID is read from the state.
     */
    private withTicket(args: RawObject): RawObject {
        const intent = objectOrEmpty(args["intent"]);
        const { id, urn } = objectOrEmpty(intent["ticket"]);
        if (id === undefined) return args;
        const pendingId = intent["phase"] === "preview" ? UNKNOWN : undefined;
        const ticket = { id: this.state.get(stringify(id))?.id ?? pendingId, urn };
        return { ...args, intent: { ...intent, ticket } };
    }

    /** Calls `check` and `diff`. Returns undefined if one of them fails, which aborts the run. */
    private async plan(
        command: Command,
        node: string,
        args: RawObject,
        dependsOn: readonly string[],
    ): Promise<Plan | undefined> {
        const provider = providerOf(command, node, args);
        const stored = this.state.get(node);
        let method: Outcome["method"] = "check";
        const check = async (olds: RawObject): Promise<Plan["goal"]> => {
            method = "check";
            const { inputs, failures } = await provider.check(olds, args);
            if (failures.length === 0) return { inputs, dependsOn, isUnfinished: false };
            throw new Error(failures.map(({ property, reason }) => `${property}: ${reason}`).join("\n"));
        };
        try {
            const goal = await check(stored?.inputs ?? {});
            if (stored === undefined) return { goal, action: "create" };
            // The engine does not call `diff` for a forced replacement.
            if (command.options.replaces?.includes(node) === true) return { goal: await check({}), action: "create" };
            method = "diff";
            const { changes, replaces, deleteBeforeReplace } = await provider.diff(stored.id, stored.outs, goal.inputs);
            if (!changes && !stored.isUnfinished) command.seenOutputs.push([node, stored.outs]);
            if (replaces.length === 0 && stored.isPendingReplacement !== true)
                return { goal, action: changes || stored.isUnfinished ? "update" : "none" };
            // The engine checks a replacement again, without the old inputs.
            return { goal: await check({}), action: deleteBeforeReplace ? "delete and create" : "create" };
        } catch (error) {
            command.outcomes.push({ node, method, error: error as Error });
            return undefined;
        }
    }

    /** Carries out a plan, and returns whether it succeeded. */
    private async apply(command: Command, node: string, { goal, action }: Plan): Promise<boolean> {
        const provider = providerOf(command, node, goal.inputs);
        const stored = this.state.get(node);
        const create = async (): Promise<StoredResource> => ({ ...goal, ...(await provider.create(goal.inputs)) });
        if (stored === undefined || action === "create")
            return this.runStep(command, { node, method: "create", goal }, create);
        if (action === "delete and create") {
            if (stored.isPendingReplacement !== true && !(await this.deleteResource(command, node, stored)))
                return false;
            const before = { ...stored, isPendingReplacement: true };
            this.state.set(node, before);
            return !command.isAborted && this.runStep(command, { node, method: "create", before, goal }, create);
        }
        if (action === "none") {
            this.state.set(node, { ...stored, ...goal });
            return true;
        }
        return this.runStep(command, { node, method: "update", before: stored, goal }, async () => {
            const { outs } = await provider.update(stored.id, stored.outs, goal.inputs);
            return { ...goal, id: stored.id, outs: withoutSecretMarks(outs) };
        });
    }

    /** Deletes in batches, each resource after its dependents. `snapshot` is the state before the run. */
    private async deleteObsolete(command: Command, program: Program, snapshot: NamedResource[]): Promise<void> {
        const failed = new Set(command.failures.map(({ node }) => node));
        /** The resources whose delete has been tried, or that a failed resource depends on. */
        const skipped = new Set<StoredResource>();
        const skipDependencies = ({ dependsOn }: StoredResource): void => {
            for (const [name, stored] of snapshot) {
                if (!dependsOn.includes(name) || skipped.has(stored)) continue;
                skipped.add(stored);
                skipDependencies(stored);
            }
        };
        for (const [name, stored] of snapshot) if (failed.has(name)) skipDependencies(stored);
        if (this.obsoleteResources(program).length > 0) command.process.watchRosters(command.oracle.record);
        while (!command.isAborted) {
            const obsolete = this.obsoleteResources(program);
            const stillNeeded = new Set(obsolete.flatMap(([, { dependsOn }]) => dependsOn));
            const deletable = obsolete.filter(([name, stored]) => !stillNeeded.has(name) && !skipped.has(stored));
            const batch = this.inCallOrder(deletable.filter(([name]) => command.isTargeted(name)));
            if (batch.length === 0) return;
            for (const [, stored] of batch) skipped.add(stored);
            await Promise.all(batch.map(([name, stored]) => this.deleteResource(command, name, stored)));
        }
    }

    private async deleteResource(command: Command, node: string, before: StoredResource): Promise<boolean> {
        if (before.isPendingReplacement === true && !this.replaced.has(before)) return this.state.delete(node);
        return this.runStep(command, { node, method: "delete", before }, async () => {
            await providerOf(command, node, before.outs).delete(before.id, before.outs);
            command.oracle.deleted.push(before.outs);
            return undefined;
        });
    }

    /** Returns whether the action succeeded. Stores its result, or the partial state that its error carries. */
    private async runStep(command: Command, step: Step, action: () => Promise<StoredResource | undefined>) {
        const { node, method, before, goal } = step;
        let error: Error | undefined;
        let after = before;
        try {
            after = await command.runStep(() => {
                if (method === "create") this.pendingCreates.add(step);
                if (method === "create") command.announcements.addCreate(goal?.inputs["host"]);
                if (method === "delete") command.announcements.addDelete(before?.outs);
                return action();
            });
        } catch (thrown) {
            error = thrown as Error;
            const { id, properties } = thrown as { readonly id?: string; readonly properties?: RawObject };
            if (goal !== undefined && id !== undefined && properties !== undefined) {
                // A failed update keeps its previous inputs, whatever its outputs are.
                const { inputs } = method === "update" && before !== undefined ? before : goal;
                after = { ...goal, inputs, id, outs: withoutSecretMarks(properties), isUnfinished: true };
            }
        }
        // A provider that outlives its engine cannot store a result, and receives no further call.
        if (command.isKilled) return new Promise<boolean>(() => undefined);
        this.pendingCreates.delete(step);
        if (after !== before) this.store(step, after);
        if (error === undefined && after !== undefined) command.seenOutputs.push([node, after.outs]);
        const isStoredOnly = method === "update" && this.state.get(node)?.outs["status"] === "unreachable";
        const defersNewDrift = command.announcements.isRepairDeferred(node) && hasNewDrift(before?.outs, after?.outs);
        command.outcomes.push({ node, method, error, isStoredOnly, defersNewDrift });
        if (error !== undefined) command.options.onFailure?.();
        return error === undefined;
    }

    /** Writes a step's result to the state. A create moves the resource that it replaces to `replaced`. */
    private store({ node, method, before }: Step, after: StoredResource | undefined): void {
        if (before !== undefined && this.replaced.delete(before)) {
            if (after !== undefined) this.replaced.set(after, node);
            return;
        }
        const current = this.state.get(node);
        if (method === "create" && current !== undefined && current !== before) this.replaced.set(current, node);
        if (after === undefined) this.state.delete(node);
        else this.state.set(node, after);
    }
}

function providerOf({ process }: Command, name: string, { role }: RawObject): NodeProvider {
    if (name === "token") return process.joinToken;
    return name.endsWith("-bootstrap") ? process.bootstrap : process.providers[nodeKindOf(role)];
}

/** Pulumi's mocks do not pass an unknown value on as the engine does, so it is inserted after the registration. */
function withUnknownInputs(program: Program, { unknownInputs = {} }: UpOptions): Program {
    const hide = (args: RawObject, path: string): RawObject => withField(args, path.split("."), UNKNOWN);
    return new Map([...program].map(([name, args]) => [name, (unknownInputs[name] ?? []).reduce(hide, args)]));
}

/** The note that an update was deferred does not count as drift of the node. */
function hasNewDrift(before: RawObject = {}, after: RawObject = {}): boolean {
    const known = parseStoredDrift(before);
    return parseStoredDrift(after).some((entry) => entry.kind !== "update-deferred" && !includesDrift(known, entry));
}
