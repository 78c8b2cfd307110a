/** The driver of every soak mode. A trial is one simulated cluster and the commands and faults that one seed selects. */
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../../provider/basics/errors";
import { auditOf } from "../engine/audit";
import { atNth, isStep, type Listener, type Matcher, subscribe } from "../engine/events";
import { withSimulation } from "../engine/setup";
import type { Outcome, Stack, UpOptions } from "../engine/stack";
import type { Simulation } from "../sim";
import type { SimulationOptions } from "../sim/simulation";
import { Checker } from "./checker";
import { RETRY_SECONDS } from "./invariants/recovery";
import type { PlantedFault } from "./planted-faults";
import { TrialRandom } from "./random";

/** Every command must finish in this time, whatever it waits for. */
const COMMAND_LIMIT_SECONDS = 4 * 3600;
/** Passes a scene's log to standard output, which the soak searches for secrets. */
export const SCANNED_OUTPUT: UpOptions = { onOutput: (text) => void process.stdout.write(text) };

export interface TrialOptions {
    readonly seed: number;
    /** Selects the simulated subnet. Concurrent trials must have different subnets. */
    readonly subnet: number;
    /** Counts the provider operations of all trials in a soak. */
    readonly totals: { operations: number };
    /** The numbers of the random steps to skip (see `TrialRandom.step`). */
    readonly skipped?: ReadonlySet<number>;
    /**
     * Limits the k0s versions by how etcd members leave (`--eras`). An empty list allows all versions. In "A", the
     * leader removes a leaving member immediately. In "B", the member is shut down first. In "C", members join as
     * learners and remove themselves.
     */
    readonly membershipProtocols?: readonly string[];
    /** Used only by `--mode days`: a regular expression that selects cells by title. */
    readonly only?: string | undefined;
    /** A deliberate bug in the provider, which the invariants must detect. */
    readonly planted?: PlantedFault;
}

export interface Report extends Pick<Trial, "trace" | "testedCases" | "adviceFollowed"> {
    readonly violations: readonly string[];
    /** The number of random steps. */
    readonly steps: number;
}

export type Mode = (options: TrialOptions) => Promise<Report>;

/**
 * Returns whether a trial interrupts its edits, in the modes that otherwise would rarely or never do so. The seed decides,
 * so that the other seeds draw the same cases with and without this part.
 */
export function forcesInterruptions({ seed, planted }: TrialOptions): boolean {
    return planted === undefined ? seed % 2 === 1 : planted.focus.forcesInterruptions === true;
}

/** Runs a scenario in a new simulation. A scenario that makes choices before the simulation starts passes its `random`. */
export function runTrial(
    options: TrialOptions,
    scenario: (trial: Trial) => Promise<void>,
    { random = new TrialRandom(options), ...simulation }: SimulationOptions & { readonly random?: TrialRandom } = {},
): Promise<Report> {
    const { seed, planted } = options;
    return withSimulation({ ...simulation, seed, patches: planted?.patches }, async (sim, stack) => {
        const trial = new Trial(sim, stack, random, options);
        const { checker, trace, testedCases, adviceFollowed } = trial;
        try {
            await scenario(trial);
            if (checker.isClean) checker.notify((invariant) => invariant.atEnd?.());
        } catch (error) {
            // A crash of the harness must not count as the detection of a planted fault.
            if (planted !== undefined) throw error;
            checker.report(messageOf(error));
        }
        return { violations: checker.violations, trace, testedCases, adviceFollowed, steps: random.steps };
    });
}

export class Trial {
    readonly checker: Checker;
    /** The history that is printed with a violation. */
    readonly trace: string[] = [];
    /** The titles of the edits and faults that occurred, which the soak's summary counts. */
    readonly testedCases: string[] = [];
    /** The runbook sections and override variables that the simulated user has used because an error advised them. */
    readonly adviceFollowed: string[] = [];

    constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
        readonly random: TrialRandom,
        readonly options: TrialOptions,
    ) {
        this.checker = new Checker(sim);
        auditOf(sim.world).report = (violations) => this.checker.report(...violations);
        subscribe(sim, (event) => this.checker.notify((invariant) => invariant.onEvent?.(event)));
    }

    /** Adds a line to the trace. */
    note(text: string): void {
        this.trace.push(`${this.sim.now.toFixed(0)} s: ${text.replace(/\s*\n\s*/g, " | ")}`);
    }

    recordTestedCase(title: string, detail = ""): void {
        this.testedCases.push(title);
        this.note(title + detail);
    }

    /** Starts a random step that selects a test case with this probability. Records the case if it is selected. */
    drawTestCase(probability: number, title: string): boolean {
        const isChosen = this.random.step(probability);
        if (isChosen) this.recordTestedCase(title);
        return isChosen;
    }

    /** Runs a command under the time limit, records its outcomes, and checks the invariants. */
    async runCommand(title: string, run: () => Promise<readonly Outcome[]>): Promise<readonly Outcome[]> {
        const { checker } = this;
        const disruptionsBefore = checker.faults.disruptions;
        this.note(title);
        // A command such as `restore` does not go through the stack.
        this.stack.isUpToDate = false;
        checker.notify((invariant) => invariant.beforeCommand?.());
        const outcomes = await this.withinLimit(run());
        if (outcomes === undefined) return [];
        this.options.totals.operations += outcomes.length;
        for (const { node, method, error } of outcomes) this.note(`  ${method} ${node}: ${error?.message ?? "done"}`);
        const isUndisturbed = checker.faults.disruptions === disruptionsBefore;
        checker.notify((invariant) => invariant.afterCommand?.(outcomes, isUndisturbed));
        return outcomes;
    }

    /** Reports a command that exceeds the time limit, and returns undefined for it. */
    async withinLimit<T>(command: Promise<T>): Promise<T | undefined> {
        const result = await Promise.race([command, sleep(COMMAND_LIMIT_SECONDS * 1000, undefined, { ref: false })]);
        this.checker.require(result !== undefined, `a command has not finished after ${COMMAND_LIMIT_SECONDS} s`);
        return result;
    }

    wait(seconds: number): Promise<void> {
        return sleep(seconds * 1000);
    }

    /** Waits, and then checks the invariants that hold only in a settled cluster. */
    async settle(seconds: number): Promise<void> {
        if (seconds > 0) await this.wait(seconds);
        this.checker.notify((invariant) => invariant.afterSettling?.());
    }

    /** Runs the action at the nth matching event from now. Returns a function that cancels the action. */
    atNthEvent(count: number, matches: Matcher, action: Listener): () => void {
        return subscribe(this.sim, atNth(count, matches, action));
    }

    /** Kills the running command. Returns a function that resumes the orphaned provider. */
    kill(stack = this.stack): () => void {
        this.note(`${stack.name} is killed`);
        this.checker.faults.kills += 1;
        this.checker.faults.interruptions += 1;
        return stack.kill();
    }

    /** Kills the command at one of its first `limit` steps. Returns false if the command has ended before that step. */
    async killDuring(limit: number, command: () => Promise<unknown>): Promise<boolean> {
        const { faults } = this.checker;
        const { kills } = faults;
        const disarm = this.atNthEvent(1 + this.random.below(limit), isStep, ({ detail, host = "" }) => {
            this.recordTestedCase("a kill", ` at ${detail} on ${host}`);
            this.kill();
        });
        await command();
        disarm();
        if (faults.kills > kills) await this.wait(RETRY_SECONDS);
        return faults.kills > kills;
    }
}

export async function runConcurrently(copies: number, loop: () => Promise<void>): Promise<void> {
    await Promise.all(Array.from({ length: copies }, loop));
}
