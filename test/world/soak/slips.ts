import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, newCluster } from "./cluster";
import { differences } from "../engine/convergence";
import { Dice, diceOf } from "./dice";
import { Incident, type IncidentKind } from "./incident";
import { Judge } from "./judge";
import type { LifeReport, Lives, Lot } from "./life";
import { tryRegister } from "../engine/sdk-program";
import { type Attempt, type Slip, SLIPS } from "./slip-catalogue";
import { SlipInvariants } from "./slip-invariants";
import { type ComponentText, declare, describeProgram, entriesOf, type Kind, type ProgramText } from "./slip-program";
import { Stack, type UpOptions } from "../engine/stack";

const ROUNDS = 3;
const MOST_NODES = 3;
/** Simulated seconds after which new Nodes are stable and the cluster has noticed a removal. */
const SETTLE_SECONDS = 90;
/** The runs of one slip: whether each has `--continue-on-error`. */
const RUNS = [[false], [true], [true], [false, true]] as const;

interface Result {
    readonly errors: readonly string[];
    readonly operations: number;
}

/**
 * A random cluster whose owner makes mistakes in the program, runs `up`, and then reverts or corrects them. No run may destroy more than
 * its program asks for, and one `up` of a correct program must converge. Finally the cluster is destroyed with the opt-in.
 */
export class SlipLife {
    private readonly trace: string[] = [];
    private readonly struck: string[] = [];
    private readonly judge: Judge;
    private readonly invariants: SlipInvariants;
    private readonly unused: Record<Kind, string[]>;
    /** The last program that converged. */
    private text: ProgramText;
    private incident: Incident | undefined;

    private constructor(
        private readonly cluster: Cluster,
        private readonly stack: Stack,
        private readonly dice: Dice,
        private readonly lives: Lives,
        private readonly catalogue: readonly Slip[],
    ) {
        const { sim, controllers, workers, running, about } = cluster;
        const isBlank = (name: string): boolean => !running.includes(name);
        this.unused = { plane: controllers.filter(isBlank), pool: workers.filter(isBlank) };
        this.text = { ...firstProgram(cluster, dice), ...lives.planted?.in.program };
        this.judge = new Judge(sim);
        this.invariants = new SlipInvariants(sim, this.text, this.judge.violations);
        this.trace.push(about);
        sim.onEvent((event) => {
            this.judge.saw(event);
            this.invariants.saw(event);
            this.incident?.saw(event);
        });
    }

    static async live(
        { seed, place, without = new Set(), eras = [] }: Lot,
        lives: Lives,
        catalogue = SLIPS,
    ): Promise<LifeReport> {
        const dice = new Dice(seed, without);
        const size = { controllers: dice.pick([1, 1, 2, MOST_NODES, MOST_NODES]), workers: dice.pick([1, 2, 2, 3]) };
        const given = { seed, place, eras, ...size, spare: ROUNDS * MOST_NODES, ...lives.planted?.in };
        const cluster = await newCluster(diceOf(seed, -1), given);
        try {
            const stack = new Stack(`slips${seed}`, await cluster.sim.anotherBastion(), lives.planted?.edits ?? []);
            return await new SlipLife(cluster, stack, dice, lives, catalogue).run(seed);
        } finally {
            cluster.sim.onEvent(undefined);
            await cluster.sim.close();
        }
    }

    private get isSound(): boolean {
        return this.judge.violations.length === 0;
    }

    private async run(seed: number): Promise<LifeReport> {
        const { dice, judge, trace, struck } = this;
        const slips = this.catalogue.filter(({ title }) => this.lives.planted?.in.slips?.test(title) ?? true);
        await this.converge("the first program", this.text);
        for (let round = 0; round < ROUNDS && this.isSound; round += 1) {
            // Consecutive seeds walk through the catalogue, so that a short run covers it.
            const first = (seed * ROUNDS + round) % slips.length;
            if (dice.act()) await this.playFirstOf([...slips.slice(first), ...slips.slice(0, first)]);
        }
        if (this.isSound && dice.act(0.6)) await this.destroy();
        return { violations: judge.violations, trace, struck, held: [], acts: dice.acts };
    }

    private async playFirstOf(slips: readonly Slip[]): Promise<void> {
        const means = { dice: this.dice, spare: (kind: Kind) => this.unused[kind].shift() ?? "" };
        for (const { title, make } of slips) {
            const attempt = make(this.text, means);
            if (attempt === undefined) continue;
            this.struck.push(title);
            return this.play(title, attempt);
        }
    }

    private async play(title: string, { text, fault, incident, correction, isDeliberate }: Attempt): Promise<void> {
        const { dice, text: original } = this;
        const runs = dice.pick(RUNS);
        const next = correction !== undefined && dice.chance(0.5) ? correction : original;
        if (isDeliberate === true) {
            await this.converge(title, text, runs[0]);
        } else if (incident !== undefined) {
            await this.goWrong(title, text, incident, runs[0]);
        } else {
            const repair = this.inject(fault);
            for (const continueOnError of runs) if (this.isSound) await this.up(title, text, continueOnError);
            repair();
        }
        if (this.isSound) await this.converge(next === original ? "reverted" : "corrected", next);
    }

    private async goWrong(
        title: string,
        after: ProgramText,
        kind: IncidentKind,
        continueOnError: boolean,
    ): Promise<void> {
        const { stack, dice, text: before } = this;
        const incident = (this.incident = new Incident(kind, { ...this.cluster, stack, dice, before, after }));
        await this.up(title, after, continueOnError, incident.options);
        this.incident = undefined;
        incident.repair();
        if (incident.hasStruck) this.struck.push(`${kind}${continueOnError ? " under --continue-on-error" : ""}`);
        this.judge.violations.push(...incident.violations);
        // As the error of a failed delete advises.
        await stack.refresh();
    }

    /** Returns the repair. */
    private inject(fault: Attempt["fault"]): () => void {
        if (fault === undefined) return () => undefined;
        const host = this.cluster.sim.find(fault.machine);
        this.trace.push(`${fault.machine} ${fault.how}`);
        if (fault.how === "is off") {
            host.powerOff();
            return () => host.powerOn();
        }
        host.failing.set("install-service", "no space left on device");
        return () => host.failing.clear();
    }

    private async converge(title: string, text: ProgramText, continueOnError = false): Promise<void> {
        const { violations } = this.judge;
        const { errors } = await this.up(title, text, continueOnError);
        violations.push(...errors.map((error) => `${title}: up failed: ${error}`));
        if (!this.isSound) return;
        const machines = entriesOf(text).map(({ machine }) => machine);
        violations.push(...differences(this.cluster.sim, machines).map((what) => `${title}: after one up, ${what}`));
        if ((await this.up("again", text)).operations > 0) violations.push(`${title}: a second up had work to do`);
        this.text = text;
    }

    private async destroy(): Promise<void> {
        const text = { ...this.text, onDestroy: "reset" } as const;
        if (this.text.onDestroy !== "reset") await this.converge("opt-in", text);
        if (!this.isSound) return;
        this.struck.push("destroyed with the opt-in");
        const { errors } = await this.up("destroy", { ...text, isDeleted: true });
        const left = this.cluster.sim.hosts.filter(({ units }) => units.installed !== undefined);
        this.judge.violations.push(
            ...errors.map((error) => `destroy failed: ${error}`),
            ...left.map(({ name }) => `destroy left k0s on ${name}`),
        );
    }

    private async up(title: string, text: ProgramText, continueOnError = false, more: UpOptions = {}): Promise<Result> {
        const { stack, invariants, trace } = this;
        const { program, ...options } = await tryRegister(stack.name, () => declare(text, this.cluster));
        trace.push(`${title}: up${continueOnError ? " --continue-on-error" : ""} of ${describeProgram(text)}`);
        invariants.beforeRun(text);
        const outcomes = await stack.up(program, { ...options, ...more, continueOnError });
        if (outcomes.length > 0) await sleep(SETTLE_SECONDS * 1000);
        invariants.afterRun();
        this.lives.operations += outcomes.length;
        const steps = [
            ...outcomes.map(({ node, what, error }) => ({ step: `${what} ${node}`, error })),
            ...(options.programError === undefined ? [] : [{ step: "program", error: options.programError }]),
        ].map(({ step, error }) => ({ error, line: `${step}: ${error?.message.replaceAll("\n", " | ") ?? "done"}` }));
        trace.push(...steps.map(({ line }) => `  ${line}`));
        const errors = steps.filter(({ error }) => error !== undefined).map(({ line }) => line);
        return { errors, operations: outcomes.length };
    }
}

function firstProgram({ controllers, workers, running }: Cluster, dice: Dice): ProgramText {
    const componentOf = (name: Kind, machines: readonly string[]): ComponentText => ({
        name,
        isKeyed: dice.chance(0.5),
        hosts: machines.filter((one) => running.includes(one)).map((machine, at) => [`n${at + 1}`, machine]),
        installation: {},
        ...(dice.chance(0.35) && { strategy: "in-place" }),
    });
    const plane = componentOf("plane", controllers);
    const { length } = plane.hosts;
    return {
        plane,
        pool: componentOf("pool", workers),
        onDestroy: dice.chance(0.65) ? "reset" : "fail",
        minControllers: dice.pick([undefined, undefined, length, Math.max(length - 1, 1)]),
        maxUnavailable: dice.pick([undefined, 1, 1, 2]),
    };
}
