import { setTimeout as sleep } from "node:timers/promises";
import { RESOURCES, type SimEvent, type Simulation } from "../sim";
import { type Cluster, newCluster } from "./cluster";
import { Dice, diceOf } from "./dice";
import { heal } from "./faults";
import { Judge, PUT_BACK } from "./judge";
import { Mishaps } from "./mishaps";
import type { Focus, Planted } from "./planted-faults";
import { CHANGES, Programs } from "./programs";
import { Reader } from "../engine/runbook-follower";
import { type Outcome, type Program, Stack, type UpOptions } from "../engine/stack";

/** What one cluster went through. */
export interface LifeReport {
    readonly violations: readonly string[];
    /** What was done and what came of it, a line each. */
    readonly trace: readonly string[];
    /** Faults that struck, by their titles. */
    readonly struck: readonly string[];
    /** Sections of the runbook that somebody had to follow. */
    readonly held: readonly string[];
    /** So many things chance had to decide on. */
    readonly acts: number;
}

/** What many lives have in common. */
export interface Lives {
    /** What is broken in the provider, and in which situations that shows. */
    readonly planted?: Planted;
    /** Of all of them so far. */
    operations: number;
}

/** Which life it is. */
export interface Lot {
    readonly seed: number;
    /** Which network it has; no two that live at a time have the same. */
    readonly place: number;
    /** Acts that are left out. */
    readonly without?: ReadonlySet<number>;
    /** Of its k0s: A, B or C; default: any. */
    readonly eras?: readonly string[];
    /** For `--mode operator`: the policy of `drain.protection`. Default: either. */
    readonly protection?: "strict" | "standard" | undefined;
}

const COMMANDS = 5;
/** Simulated seconds in which everything comes to rest that moves by itself. */
const REST = 120;
/** So often a person runs `pulumi up` again before reading the runbook. */
const PATIENCE = 4;
/** So often everything may succeed, or fail, and yet leave something to do. */
const ROUNDS = 12;
/** So many sections of it, one after the other, must be enough. */
const SECTIONS = 4;
/** Simulated seconds after which a command must have ended, whatever its operations wait for. */
const ENDLESS = 4 * 3600;

/** One random cluster with one or two stacks, from its first `up` until all faults are over and the programs are reached again. */
export class Life {
    private readonly sim: Simulation;
    private readonly trace: string[] = [];
    private readonly held: string[] = [];
    /** Nodes come up in no certain order, so what is decided then is no part of any act. */
    private readonly ofPods = diceOf(0, 1);
    private readonly judge: Judge;
    private readonly programs: Programs;
    private readonly mishaps: Mishaps;

    private constructor(
        cluster: Cluster,
        private readonly stacks: readonly Stack[],
        private readonly dice: Dice,
        private readonly lives: Lives,
    ) {
        this.sim = cluster.sim;
        this.judge = new Judge(this.sim);
        // In a quarter of all lives nothing goes wrong by itself, so that nothing excuses a failure.
        const mayStrike = this.focus === undefined ? dice.chance(0.75) : this.focus.faults !== undefined;
        const { sim, judge, focus } = this;
        this.mishaps = new Mishaps({ sim, stacks, judge, focus }, dice, (what) => this.tell(what), mayStrike);
        this.programs = new Programs(cluster, stacks, dice);
        this.trace.push(`${cluster.about}; ${stacks.length} stacks${mayStrike ? "" : "; without faults"}`);
        for (const name of cluster.running) this.populate(sim.find(name).hostName);
        sim.onEvent((event) => this.saw(event));
    }

    static async live({ seed, place, without = new Set(), eras = [] }: Lot, lives: Lives): Promise<LifeReport> {
        const random = diceOf(seed, 0);
        const cluster = await newCluster(random, { seed, place, eras, ...lives.planted?.in });
        const { sim } = cluster;
        try {
            const names = ["one", "two", "three"].slice(0, lives.planted?.in.stacks ?? stacksFor(random.next()));
            const stacks = await Promise.all(
                names.map(
                    async (name) => new Stack(`${name}${seed}`, await sim.anotherBastion(), lives.planted?.edits ?? []),
                ),
            );
            return await new Life(cluster, stacks, new Dice(seed, without), lives).run();
        } finally {
            sim.onEvent(undefined);
            await sim.close();
        }
    }

    private get focus(): Focus | undefined {
        return this.lives.planted?.in;
    }

    private async run(): Promise<LifeReport> {
        const { dice, mishaps, judge, focus } = this;
        const isInTheMidst = focus?.moments !== undefined && focus.kills !== true;
        const atOnce = focus?.faults === undefined ? 0.35 : isInTheMidst ? 0 : 0.8;
        await this.up(this.stacks);
        for (let count = 0; count < COMMANDS && judge.violations.length === 0; count += 1) {
            if (dice.act(atOnce)) mishaps.strike();
            if (dice.act()) this.changeProgram();
            if (dice.act(0.4)) await this.rest();
            if (dice.act(0.25)) await this.refresh(dice.pick(this.stacks));
            if (dice.act(0.85)) mishaps.lieInWait();
            if (dice.act()) await this.up(dice.chance(0.5) ? this.stacks : [dice.pick(this.stacks)]);
        }
        // What comes after a violation may only be its consequence.
        const isOver = judge.violations.length > 0 || focus?.kills === false;
        if (!isOver) await this.recover();
        const { trace, held } = this;
        return { violations: judge.violations, trace, struck: mishaps.struck, held, acts: dice.acts };
    }

    private changeProgram(): void {
        const { dice, mishaps, focus } = this;
        const isFocused = focus?.change !== undefined && dice.chance(0.8);
        const change = isFocused ? focus.change : dice.pick(CHANGES);
        mishaps.recent = this.programs.change(change, mishaps.recent) ?? mishaps.recent;
    }

    /** Once no fault lasts, `up` reaches the program, if need be after somebody did what the runbook says. */
    private async recover(): Promise<void> {
        this.judge.excuse(() => heal(this.sim, this.judge));
        this.mishaps.end();
        this.trace.push("all faults are over");
        const reader = new Reader(this.sim, this.judge, (what) => this.tell(what));
        let last: readonly Outcome[] = [];
        let refusals = 0;
        for (let count = 0; count < ROUNDS && refusals < PATIENCE + SECTIONS; count += 1) {
            await this.rest();
            // Faults and people took the majority of its disks: only a backup helps.
            if (!this.sim.cluster.etcd.works) return;
            for (const stack of this.stacks) await this.refresh(stack);
            // As the runbook advises after a refusal: a pending delete may be what unblocks the refused step.
            last = await this.up(this.stacks, { continueOnError: refusals > 0 });
            if (last.length === 0 && !this.programs.takeAwayAgain()) return;
            if (last.every(({ error }) => error === undefined)) continue;
            const unknown = last.filter(({ what, error }) => what === "delete" && PUT_BACK.test(error?.message ?? ""));
            for (const { node } of unknown) this.programs.putBack(node);
            if (unknown.length > 0) continue;
            refusals += 1;
            if (refusals < PATIENCE) continue;
            // What no fault of that kind left behind, the provider has to mend, but for workers that the program let strand.
            const isStranded = last.some(({ error }) => /#stranded-workers$/.test(error?.message ?? ""));
            const topics = this.mishaps.needsPerson || isStranded ? reader.follow(last) : [];
            if (topics.length === 0) break;
            this.held.push(...topics);
        }
        for (const { node, what, error } of last) {
            this.judge.violations.push(`${what} of ${node} never ends: ${error?.message ?? "it succeeds each time"}`);
        }
    }

    private async up(stacks: readonly Stack[], options: UpOptions = {}): Promise<readonly Outcome[]> {
        return this.command(
            stacks.map((stack) => {
                const program = this.programs.of(stack);
                this.forgetAdopted(stack, program);
                return {
                    title: `up of ${stack.name}: ${[...program.keys()].sort().join(" ")}`,
                    run: () => stack.up(program, options),
                };
            }),
        );
    }

    /** Somebody's node of this cluster is one to adopt for a program that has it anew. */
    private forgetAdopted({ state }: Stack, program: Program): void {
        for (const name of program.keys()) {
            const host = this.sim.find(name);
            const stranger = this.judge.strangers.get(host);
            // A join that never came to its end is begun anew, too.
            const isNew = (state.get(name)?.outs["status"] ?? "joining") === "joining";
            if (isNew && stranger?.isHere === true) stranger.mayBeAdopted = true;
        }
    }

    private refresh(stack: Stack): Promise<readonly Outcome[]> {
        return this.command([{ title: `refresh of ${stack.name}`, run: () => stack.refresh() }]);
    }

    private async command(
        all: readonly { readonly title: string; readonly run: () => Promise<readonly Outcome[]> }[],
    ): Promise<readonly Outcome[]> {
        const { strikes } = this.judge;
        const { kills } = this.mishaps;
        for (const { title } of all) this.tell(title);
        const work = Promise.all(all.map(({ run }) => run())).then((outcomes) => outcomes.flat());
        const isEndless = sleep(ENDLESS * 1000, undefined, { ref: false });
        const outcomes = await Promise.race([work, isEndless]);
        if (outcomes === undefined) {
            this.judge.violations.push(`a command has not ended after ${ENDLESS} s`);
            return [];
        }
        this.lives.operations += outcomes.length;
        for (const { node, what, error } of outcomes) {
            this.trace.push(
                `  ${what} ${node}: ${error === undefined ? "done" : error.message.replaceAll("\n", " | ")}`,
            );
        }
        this.judge.judge(outcomes, kills === this.mishaps.kills && strikes === this.judge.strikes);
        if (strikes === 0 && this.mishaps.kills === 0 && this.judge.strikes === 0)
            this.judge.judgeUntroubled(outcomes, this.stacks.length > 1);
        if (kills !== this.mishaps.kills) await this.rest();
        return outcomes;
    }

    private saw(event: SimEvent): void {
        this.judge.saw(event);
        const [, ready] = event.kind === "node" ? (/^(\S+) Ready$/.exec(event.what) ?? []) : [];
        if (ready !== undefined) this.sim.world.clock.after(0, () => this.populate(ready));
        this.mishaps.saw(event);
    }

    /** What runs on every node: a pod that takes its time to end, and one of a DaemonSet. */
    private populate(node: string): void {
        const { store } = this.sim.cluster;
        if (store.get(RESOURCES.nodes, node) === undefined) return;
        if (store.get(RESOURCES.pods, `app-${node}`, "default") !== undefined) return;
        const terminationSeconds = this.ofPods.next() < 0.3 ? 60 : 1 + Math.floor(this.ofPods.next() * 20);
        this.sim.addPod(node, { name: `app-${node}`, terminationSeconds });
        if (store.get(RESOURCES.pods, `agent-${node}`, "default") === undefined)
            this.sim.addPod(node, { name: `agent-${node}`, ownerKind: "DaemonSet" });
    }

    private tell(what: string): void {
        this.trace.push(`${this.sim.now.toFixed(0)} s: ${what}`);
    }

    private async rest(): Promise<void> {
        await sleep(REST * 1000);
        this.judge.judgeRest();
    }
}

/** Most often one. */
function stacksFor(chance: number): number {
    return chance < 0.12 ? 3 : chance < 0.4 ? 2 : 1;
}
