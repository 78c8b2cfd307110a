import { type RawObject, objectOrEmpty, stringify, UNKNOWN } from "../../../provider/model/raw-object";
import { nodeKindOf } from "../../../provider/model/inputs";
import type { NodeProvider } from "../../../provider/node-provider";
import type { Bastion } from "../sim/servers/bastion";
import { withoutSecretMarks } from "../support/stored-failure";
import { Command, type Outcome, type UpOptions } from "./command";
import type { Edit } from "../soak/planted-faults";

export type { Outcome, UpOptions };

/** A node in the state of a stack. */
interface Kept {
    readonly id: string;
    readonly inputs: RawObject;
    readonly outs: RawObject;
    readonly dependsOn: readonly string[];
    /** Its last create or update came to an end with an error: the next `up` updates it without any difference. */
    readonly isUnfinished: boolean;
    /** A delete-first replacement has deleted it. The next `up` replaces it whatever `diff` returns, and a refresh skips it. */
    readonly isPendingReplacement?: boolean;
}

type Resource = [name: string, kept: Kept];

/** Of a program, by the names of the nodes. */
export type Program = ReadonlyMap<string, RawObject>;

/** What the engine has decided for a registered resource. */
interface Plan {
    readonly goal: Pick<Kept, "inputs" | "dependsOn" | "isUnfinished">;
    readonly action: "none" | "update" | "create" | "delete and create";
}

/** What Pulumi's engine does around the provider: the same calls in the same order, and the state that it keeps. */
export class Stack {
    readonly state = new Map<string, Kept>();
    /** Replaced resources whose delete is pending, with their names. They stay in the state across runs. */
    readonly replaced = new Map<Kept, string>();
    private command: Command | undefined;

    constructor(
        readonly name: string,
        /** Through which it reaches all machines. */
        readonly way: Bastion,
        /** What is broken in its provider. */
        private readonly edits: readonly Edit[],
    ) {}

    /** Creates and updates in dependency order, then deletes in reverse order. Independent steps run in parallel. */
    up(program: Program, options: UpOptions = {}): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            const snapshot = this.resources();
            const steps = new Map<string, Promise<boolean>>();
            for (const [name, args] of program) {
                if (!command.isTargeted(name)) continue;
                const dependsOn = options.dependencies?.get(name) ?? [];
                const step = Promise.all(dependsOn.flatMap((other) => steps.get(other) ?? [])).then(async (results) => {
                    if (options.withoutMachine?.includes(name) === true || !results.every(Boolean)) return false;
                    const plan = await command.inTurn(() => this.plan(command, name, this.withTicket(args), dependsOn));
                    return plan !== undefined && !command.isAborted && this.apply(command, name, plan);
                });
                steps.set(name, step);
            }
            await Promise.all(steps.values());
            // As the SDK does if every node that carries the manifest was skipped.
            for (const name of options.withoutMachine ?? [])
                command.process.run.program.recordManifest(objectOrEmpty(program.get(name)?.["intent"]));
            if (options.programError === undefined) await this.removeAll(command, program, snapshot);
        }, options);
    }

    /** The start of an `up` that deletes this node's machine first. The program has not declared the node yet. */
    cascade(name: string): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            const kept = this.state.get(name);
            if (kept === undefined) throw new Error(`the stack has no resource ${name}`);
            await providerOf(command, name, kept.outs).diff(kept.id, kept.outs, { ...kept.inputs, host: UNKNOWN });
            if (await this.remove(command, name, kept)) this.state.set(name, { ...kept, isPendingReplacement: true });
        });
    }

    refresh(options?: UpOptions): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            const readOne = ([node, kept]: Resource): Promise<boolean> =>
                this.step(command, { node, what: "read", before: kept }, async () => {
                    const { id, props } = await providerOf(command, node, kept.outs).read(kept.id, kept.outs);
                    return id === undefined || props === undefined ? undefined : { ...kept, id, outs: props };
                });
            const existing = this.resources().filter(([, kept]) => kept.isPendingReplacement !== true);
            await Promise.all(existing.map(readOne));
        }, options);
    }

    /** Nothing of it runs any more. Answers how it goes on, if it was only suspended. */
    suspend(): () => void {
        const process = this.command?.process;
        process?.suspend();
        const letGo = this.way.hold();
        return () => {
            process?.resume();
            letGo();
        };
    }

    /** As Ctrl-C: the engine tells the provider, starts no further step, and waits for the running ones. */
    cancel(): void {
        if (this.command === undefined) return;
        this.command.isCancelled = this.command.process.run.isCancelled = true;
    }

    /** The engine ends, and what the provider still does is never heard of. */
    kill(): void {
        if (this.command === undefined) return;
        this.command.isKilled = true;
        this.command.stop();
    }

    private async run(
        action: (command: Command) => Promise<void>,
        options: UpOptions = {},
    ): Promise<readonly Outcome[]> {
        const command = new Command(this.edits, options);
        this.command = command;
        await Promise.race([action(command), command.end]);
        return command.outcomes;
    }

    private resources(): Resource[] {
        return [...this.state, ...[...this.replaced].map(([kept, name]): Resource => [name, kept])];
    }

    /** The program ran against mocks, which use the name of the bootstrap resource as its ID. */
    private withTicket(args: RawObject): RawObject {
        const intent = objectOrEmpty(args["intent"]);
        const { id, urn } = objectOrEmpty(intent["ticket"]);
        return id === undefined
            ? args
            : { ...args, intent: { ...intent, ticket: { id: this.state.get(stringify(id))?.id, urn } } };
    }

    /** Calls `check` and `diff`. Returns undefined if one of them fails, which aborts the run. */
    private async plan(
        command: Command,
        node: string,
        args: RawObject,
        dependsOn: readonly string[],
    ): Promise<Plan | undefined> {
        const provider = providerOf(command, node, args);
        const kept = this.state.get(node);
        let what: Outcome["what"] = "check";
        const check = async (olds: RawObject): Promise<Plan["goal"]> => {
            what = "check";
            const { inputs, failures } = await provider.check(olds, args);
            if (failures.length === 0) return { inputs, dependsOn, isUnfinished: false };
            throw new Error(failures.map(({ property, reason }) => `${property}: ${reason}`).join("\n"));
        };
        try {
            const goal = await check(kept?.inputs ?? {});
            if (kept === undefined) return { goal, action: "create" };
            what = "diff";
            const { changes, replaces, deleteBeforeReplace } = await provider.diff(kept.id, kept.outs, goal.inputs);
            if (replaces.length === 0 && kept.isPendingReplacement !== true)
                return { goal, action: changes || kept.isUnfinished ? "update" : "none" };
            // The engine checks a replacement again, without the old inputs.
            return { goal: await check({}), action: deleteBeforeReplace ? "delete and create" : "create" };
        } catch (error) {
            command.outcomes.push({ node, what, error: error as Error });
            return undefined;
        }
    }

    private async apply(command: Command, node: string, { goal, action }: Plan): Promise<boolean> {
        const provider = providerOf(command, node, goal.inputs);
        const kept = this.state.get(node);
        const create = async (): Promise<Kept> => ({ ...goal, ...(await provider.create(goal.inputs)) });
        if (kept === undefined || action === "create")
            return this.step(command, { node, what: "create", goal }, create);
        if (action === "delete and create") {
            if (kept.isPendingReplacement !== true && !(await this.remove(command, node, kept))) return false;
            const before = { ...kept, isPendingReplacement: true };
            this.state.set(node, before);
            return !command.isAborted && this.step(command, { node, what: "create", before, goal }, create);
        }
        if (action === "none") {
            this.state.set(node, { ...kept, ...goal });
            return true;
        }
        return this.step(command, { node, what: "update", before: kept, goal }, async () => {
            const { outs } = await provider.update(kept.id, kept.outs, goal.inputs);
            return { ...goal, id: kept.id, outs: withoutSecretMarks(outs) };
        });
    }

    /** In batches: a resource is deleted once no other deleted resource depends on it. `snapshot`: the state before the run. */
    private async removeAll(command: Command, program: Program, snapshot: readonly Resource[]): Promise<void> {
        const failed = new Set(command.failures.map(({ node }) => node));
        const skipped = new Set<Kept>();
        const skipDependencies = ({ dependsOn }: Kept): void => {
            for (const [name, kept] of snapshot) {
                if (!dependsOn.includes(name) || skipped.has(kept)) continue;
                skipped.add(kept);
                skipDependencies(kept);
            }
        };
        for (const [name, kept] of snapshot) if (failed.has(name)) skipDependencies(kept);
        while (!command.isAborted) {
            const left = this.resources().filter(([name, kept]) => !program.has(name) || this.replaced.has(kept));
            const needed = new Set(left.flatMap(([, { dependsOn }]) => dependsOn));
            const batch = left.filter(
                ([name, kept]) => command.isTargeted(name) && !needed.has(name) && !skipped.has(kept),
            );
            if (batch.length === 0) return;
            for (const [, kept] of batch) skipped.add(kept);
            await Promise.all(batch.map(([name, kept]) => this.remove(command, name, kept)));
        }
    }

    private async remove(command: Command, node: string, before: Kept): Promise<boolean> {
        if (before.isPendingReplacement === true && !this.replaced.has(before)) return this.state.delete(node);
        return this.step(command, { node, what: "delete", before }, async () => {
            await providerOf(command, node, before.outs).delete(before.id, before.outs);
            return undefined;
        });
    }

    /** Returns whether the action succeeded. Stores its result, or the partial state that its error carries. */
    private async step(command: Command, step: Step, action: () => Promise<Kept | undefined>): Promise<boolean> {
        const { node, what, before, goal } = step;
        let error: Error | undefined;
        let after = before;
        try {
            after = await action();
        } catch (thrown) {
            error = thrown as Error;
            const { id, properties } = thrown as { readonly id?: string; readonly properties?: RawObject };
            if (goal !== undefined && id !== undefined && properties !== undefined)
                after = { ...goal, id, outs: withoutSecretMarks(properties), isUnfinished: true };
        }
        // Whoever wakes up after its engine was killed tells nobody, and begins nothing new.
        if (command.isKilled) return new Promise<boolean>(() => undefined);
        if (after !== before) this.store(step, after);
        const isStoredOnly = what === "update" && this.state.get(node)?.outs["status"] === "unreachable";
        command.outcomes.push({ node, what, error, isStoredOnly });
        if (error !== undefined) command.options.onFailure?.();
        return error === undefined;
    }

    private store({ node, what, before }: Step, after: Kept | undefined): void {
        if (before !== undefined && this.replaced.delete(before)) {
            if (after !== undefined) this.replaced.set(after, node);
            return;
        }
        const current = this.state.get(node);
        if (what === "create" && current !== undefined && current !== before) this.replaced.set(current, node);
        if (after === undefined) this.state.delete(node);
        else this.state.set(node, after);
    }
}

interface Step extends Omit<Outcome, "error"> {
    readonly before?: Kept;
    readonly goal?: Plan["goal"];
}

function providerOf({ process }: Command, name: string, { role }: RawObject): NodeProvider {
    return name.endsWith("-bootstrap") ? process.bootstrap : process.provider(nodeKindOf(role));
}
