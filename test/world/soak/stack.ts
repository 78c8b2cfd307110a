import assert from "node:assert/strict";
import { type Bag, bagOf, textOf } from "../../../provider/model/bag";
import { kindOf } from "../../../provider/model/inputs";
import type { NodeProvider } from "../../../provider/node-provider";
import type { Bastion } from "../sim/servers/bastion";
import type { Edit } from "./planted-faults";
import { ProviderProcess } from "./process";

/** A node in the state of a stack. */
interface Kept {
    readonly id: string;
    readonly inputs: Bag;
    readonly outs: Bag;
    readonly dependsOn: readonly string[];
    /** Its last create or update came to an end with an error: the next `up` updates it without any difference. */
    readonly isUnfinished: boolean;
}

/** What a command did with one node. */
export interface Outcome {
    readonly node: string;
    readonly what: "create" | "read" | "update" | "delete";
    readonly error: Error | undefined;
}

/** Of a program, by the names of the nodes. */
export type Program = ReadonlyMap<string, Bag>;

export interface UpOptions {
    /** The resources that each one depends on, by name. They must precede it in the program. */
    readonly dependencies?: ReadonlyMap<string, readonly string[]>;
    /** As `--continue-on-error`: a failure skips only the steps that depend on it. */
    readonly continueOnError?: boolean;
    /** As `--target`: the provider receives no call for other resources. */
    readonly targets?: readonly string[];
    readonly env?: NodeJS.ProcessEnv;
}

/** `pulumi up` or `pulumi refresh`, in a process of its own, which remembers nothing. */
class Command {
    readonly process: ProviderProcess;
    readonly outcomes: Outcome[] = [];
    readonly end: Promise<void>;
    stop: () => void = () => undefined;
    isKilled = false;

    constructor(
        edits: readonly Edit[],
        readonly options: UpOptions,
    ) {
        this.process = new ProviderProcess(edits, options.env);
        this.end = new Promise((resolve) => (this.stop = resolve));
    }

    isTargeted(name: string): boolean {
        return this.options.targets?.includes(name) ?? true;
    }

    /** After a failure the engine lets running steps finish and starts no new ones. */
    get isAborted(): boolean {
        return this.options.continueOnError !== true && this.outcomes.some(({ error }) => error !== undefined);
    }
}

/** What Pulumi's engine does around the provider: the same calls in the same order, and the state that it keeps. */
export class Stack {
    readonly state = new Map<string, Kept>();
    /** Replaced resources whose delete is pending, with their names. They stay in the state across runs. */
    private readonly replaced = new Map<Kept, string>();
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
            const steps = new Map<string, Promise<boolean>>();
            for (const [name, args] of program) {
                if (!command.isTargeted(name)) continue;
                const dependsOn = options.dependencies?.get(name) ?? [];
                const step = Promise.all(dependsOn.flatMap((other) => steps.get(other) ?? [])).then(
                    (results) =>
                        results.every(Boolean) &&
                        !command.isAborted &&
                        this.apply(command, name, this.withTicket(args), dependsOn),
                );
                steps.set(name, step);
            }
            await Promise.all(steps.values());
            await this.removeAll(command, program);
        }, options);
    }

    refresh(): Promise<readonly Outcome[]> {
        return this.run(async (command) => {
            const readOne = ([node, kept]: [string, Kept]): Promise<boolean> =>
                this.step(command, { node, what: "read", before: kept }, async () => {
                    const { id, props } = await providerOf(command, node, kept.outs).read(kept.id, kept.outs);
                    return id === undefined || props === undefined ? undefined : { ...kept, id, outs: props };
                });
            await Promise.all(this.resources().map(readOne));
        });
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

    private resources(): [string, Kept][] {
        return [...this.state, ...[...this.replaced].map(([kept, name]): [string, Kept] => [name, kept])];
    }

    /** The program ran against mocks, which use the name of the bootstrap resource as its ID. */
    private withTicket(args: Bag): Bag {
        const intent = bagOf(args["intent"]);
        const { id, urn } = bagOf(intent["ticket"]);
        return id === undefined
            ? args
            : { ...args, intent: { ...intent, ticket: { id: this.state.get(textOf(id))?.id, urn } } };
    }

    private async apply(command: Command, node: string, args: Bag, dependsOn: readonly string[]): Promise<boolean> {
        const provider = providerOf(command, node, args);
        const kept = this.state.get(node);
        const { inputs, failures } = await provider.check(kept?.inputs ?? {}, args);
        assert.deepEqual(failures, [], "the program is one that the provider takes");
        const goal = { inputs, dependsOn, isUnfinished: false };
        const create = (): Promise<boolean> =>
            this.step(command, { node, what: "create", goal }, async () => ({
                ...goal,
                ...(await provider.create(inputs)),
            }));
        if (kept === undefined) return create();

        const { changes, replaces, deleteBeforeReplace } = await provider.diff(kept.id, kept.outs, inputs);
        if (replaces.length > 0) {
            // The engine checks a replacement again, without the old inputs.
            await provider.check({}, args);
            if (deleteBeforeReplace && (!(await this.remove(command, node, kept)) || command.isAborted)) return false;
            return create();
        }
        if (!changes && !kept.isUnfinished) {
            this.state.set(node, { ...kept, ...goal });
            return true;
        }
        return this.step(command, { node, what: "update", before: kept, goal }, async () => {
            const { outs } = await provider.update(kept.id, kept.outs, inputs);
            return { ...goal, id: kept.id, outs };
        });
    }

    /** In batches: a resource is deleted once no other deleted resource depends on it. */
    private async removeAll(command: Command, program: Program): Promise<void> {
        const attempted = new Set<Kept>();
        while (!command.isAborted) {
            const left = this.resources().filter(([name, kept]) => !program.has(name) || this.replaced.has(kept));
            const needed = new Set(left.flatMap(([, { dependsOn }]) => dependsOn));
            const batch = left.filter(
                ([name, kept]) => command.isTargeted(name) && !needed.has(name) && !attempted.has(kept),
            );
            if (batch.length === 0) return;
            for (const [, kept] of batch) attempted.add(kept);
            await Promise.all(batch.map(([name, kept]) => this.remove(command, name, kept)));
        }
    }

    private remove(command: Command, node: string, before: Kept): Promise<boolean> {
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
            const { id, properties } = thrown as { readonly id?: string; readonly properties?: Bag };
            if (goal !== undefined && id !== undefined && properties !== undefined)
                after = { ...goal, id, outs: properties, isUnfinished: true };
        }
        // Whoever wakes up after its engine was killed tells nobody, and begins nothing new.
        if (command.isKilled) return new Promise<boolean>(() => undefined);
        if (after !== before) this.store(step, after);
        command.outcomes.push({ node, what, error });
        return error === undefined;
    }

    private store({ node, what, before }: Step, after: Kept | undefined): void {
        if (before !== undefined && this.replaced.delete(before)) {
            if (after !== undefined) this.replaced.set(after, node);
            return;
        }
        const current = this.state.get(node);
        if (what === "create" && current !== undefined) this.replaced.set(current, node);
        if (after === undefined) this.state.delete(node);
        else this.state.set(node, after);
    }
}

interface Step extends Omit<Outcome, "error"> {
    readonly before?: Kept;
    readonly goal?: Pick<Kept, "inputs" | "dependsOn">;
}

function providerOf({ process }: Command, name: string, { role }: Bag): NodeProvider {
    return name.endsWith("-bootstrap") ? process.bootstrap : process.provider(kindOf(role));
}
