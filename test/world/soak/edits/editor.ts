/** Runs successive versions of a program on one cluster, and checks that a valid version converges in one `up`. */
import assert from "node:assert/strict";
import { tryRegister } from "../../engine/sdk-program";
import { connectionVia } from "../../engine/setup";
import type { Outcome, Stack, UpOptions } from "../../engine/stack";
import type { Cluster } from "../cluster";
import { forcesInterruptions, type Trial } from "../driver";
import { Membership } from "../invariants/membership";
import { recoveryViolations } from "../invariants/recovery";
import { type ComponentKind, declare, describeProgram, machinesOf, type ProgramSpec } from "./program";

/** After this time, new Nodes are stable and the cluster has noticed a removal. */
const SETTLE_SECONDS = 90;
/** The replacement of one node has about this many steps. */
const KILL_WITHIN_STEPS = 40;

export class Editor {
    /** The blank machines that no program has listed yet. */
    readonly spares: Readonly<Record<ComponentKind, string[]>>;
    readonly killsRuns: boolean;

    /** `program` is the version that the next `up` runs. */
    constructor(
        readonly trial: Trial,
        readonly cluster: Cluster,
        public program: ProgramSpec,
    ) {
        this.killsRuns = forcesInterruptions(trial.options);
        trial.checker.add(new Membership(trial.sim, trial.stack, trial.checker));
        const isBlank = (name: string): boolean => !cluster.running.includes(name);
        this.spares = { controlPlane: cluster.controllers.filter(isBlank), pool: cluster.workers.filter(isBlank) };
    }

    readonly takeSpare = (kind: ComponentKind): string =>
        this.spares[kind].shift() ?? assert.fail(`no spare machine for ${kind}`);

    /** Runs `up` and lets the cluster settle. An error that the program throws is returned as a failed `check`. */
    async up(title: string, options: UpOptions = {}): Promise<readonly Outcome[]> {
        const { trial, cluster, program } = this;
        const { sim, stack } = trial;
        const connection = connectionVia(sim, stack.bastion);
        const { program: resources, ...registered } = await tryRegister(stack.name, () =>
            declare(program, cluster, connection),
        );
        followAliases(stack, program.aliasPrefix ?? "", [...resources.keys()]);
        const description = `${title}: up ${JSON.stringify(options)} of ${describeProgram(program)}`;
        const outcomes = await trial.runCommand(description, () => stack.up(resources, { ...registered, ...options }));
        await trial.settle(outcomes.length > 0 ? SETTLE_SECONDS : 0);
        const error = registered.programError;
        if (error === undefined) return outcomes;
        trial.note(`  the program threw: ${error.message}`);
        return [...outcomes, { node: "the program", method: "check", error }];
    }

    /** If the trial kills runs, starts an `up` and kills it. An `up` that ends before the kill must succeed. */
    async startAndKill(title: string, options?: UpOptions): Promise<void> {
        if (!this.killsRuns) return;
        await this.trial.killDuring(KILL_WITHIN_STEPS, async () =>
            this.trial.checker.requireSuccess(await this.up(title, options)),
        );
    }

    /** Requires that one `up` succeeds, and that the cluster then matches the program. */
    async converge(title: string, options?: UpOptions): Promise<void> {
        this.trial.checker.requireSuccess(await this.up(title, options));
        await this.requireConverged();
    }

    /** Requires that the cluster consists of the program's machines, and that another `up` has nothing to do. */
    async requireConverged(): Promise<void> {
        const { checker, sim } = this.trial;
        if (!checker.isClean) return;
        checker.report(...recoveryViolations(sim, machinesOf(this.program)));
        checker.requireNoWork(await this.up("again"));
    }
}

/** Renames resources in the state as a component's alias does: only the children that are still declared. */
function followAliases({ state }: Stack, prefix: string, declared: readonly string[]): void {
    const renamed = (name: string): string => (declared.includes(prefix + name) ? prefix + name : name);
    const entries = [...state];
    state.clear();
    for (const [name, stored] of entries)
        state.set(renamed(name), { ...stored, dependsOn: stored.dependsOn.map(renamed) });
}
